// Package portkind tells an operator that an address names the wrong kind of port, such as an HTTP port where a Redis
// port is needed.
//
// A client library that meets another protocol reports only whatever broke its parser. After such a failure, Explain
// probes the port to learn what it serves. A probe sends no credentials and changes nothing, and a connection that
// works is never probed.
package portkind

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// Kind is the protocol that a port serves. Its text completes the sentence "ADDRESS is ...".
type Kind string

// The kinds of port. Tools expect only Client or HTTP.
const (
	Client   Kind = "a client port"
	HTTP     Kind = "an HTTP port"
	sentinel Kind = "a Sentinel port"
	bus      Kind = "a bus port, which is only for other nodes"
	foreign  Kind = "a port that speaks neither the Redis protocol nor HTTP"
	unknown  Kind = ""
)

// Port describes the protocol at an address: either what a tool expects there, or what a probe has found.
type Port struct {
	Address string // HOST:PORT
	Kind    Kind
	TLS     bool
}

// Explain probes the ports that a tool has failed to use, and returns an error that says how they differ from what was
// expected. The ports are alternatives, so if one of them is as expected, or none answers, Explain returns failure
// unchanged.
func Explain(ctx context.Context, failure error, expected ...Port) error {
	if failure == nil || IsTimeout(failure) { // after a timeout, a probe would only time out too
		return failure
	}
	var faults []error
	for _, want := range expected {
		got, answers := identify(ctx, want.Address, want.TLS)
		if !answers {
			continue
		}
		fault := mismatch(got, want)
		if fault == nil {
			return failure
		}
		faults = append(faults, fault)
	}
	if faults == nil {
		return failure
	}
	return errors.Join(faults...)
}

// IsTimeout reports whether err was caused by the deadline of a connection or a context.
func IsTimeout(err error) bool {
	cause, ok := errors.AsType[net.Error](err)
	return ok && cause.Timeout()
}

// advice holds, for each kind of port that tools expect, the message fragments that say which setting opens such a
// port, and how to turn TLS on and off.
var advice = map[Kind]struct{ setting, withTLS, withoutTLS string }{
	Client: {
		"which a node sets with --listen (6379 by default)",
		"give --tls with --nodes, or write rediss:// in a URL",
		"leave out --tls, or write redis:// in a URL",
	},
	HTTP: {
		"which a node sets with --http; a client port goes into --nodes",
		"write https://HOST:PORT",
		"leave out --tls and https://",
	},
}

func mismatch(got, want Port) error {
	switch {
	case got.Kind != want.Kind && got.Kind != unknown:
		return fmt.Errorf("%s is %s, but this command needs %s, %s", want.Address, got.Kind, want.Kind, advice[want.Kind].setting)
	case got.TLS && !want.TLS:
		return fmt.Errorf("%s requires TLS: %s", want.Address, advice[want.Kind].withTLS)
	case !got.TLS && want.TLS:
		return fmt.Errorf("%s does not offer TLS with a certificate to verify: %s", want.Address, advice[want.Kind].withoutTLS)
	}
	return nil
}
