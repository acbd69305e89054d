package socket

import (
	"cmp"
	"context"
	"net"
	"time"
)

// LookupTimeout bounds a name lookup. It is long enough for the resolver to give up on a dead first name server (5 s by
// default), or to work through a search list with slow servers.
const LookupTimeout = 10 * time.Second

// Lookup returns the IP addresses of a host, within LookupTimeout. An IP address is returned as it is.
func Lookup(ctx context.Context, host string) ([]string, error) {
	return lookup(ctx, net.DefaultResolver.LookupHost, host)
}

// resolver looks up a host's IP addresses. It is net.Resolver.LookupHost, except in tests.
type resolver func(ctx context.Context, host string) ([]string, error)

func lookup(ctx context.Context, resolve resolver, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	return resolve(ctx, host)
}

// Dial connects to a TCP address, trying the host's IP addresses in turn. The timeout applies to each connection
// attempt, but not to the name lookup: callers size it for a round trip, so a slower name server would make every dial
// fail.
func Dial(address string, timeout time.Duration) (net.Conn, error) {
	return DialContext(context.Background(), address, timeout)
}

// DialContext is like Dial, but also gives up when ctx ends.
func DialContext(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	return dial(ctx, net.DefaultResolver.LookupHost, address, timeout)
}

func dial(ctx context.Context, resolve resolver, address string, timeout time.Duration) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	ips := []string{host}
	if host != "" {
		ips, err = lookup(ctx, resolve, host)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	dialer := net.Dialer{Timeout: timeout}
	for _, ip := range ips {
		c, failed := dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
		if failed == nil {
			return wrap(c), nil
		}
		err = cmp.Or(err, failed)
	}
	return nil, err
}
