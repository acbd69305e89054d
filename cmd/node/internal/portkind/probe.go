package portkind

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"time"

	"holdfast/cluster/socket"
)

// request is valid in both protocols. To a client port it is the inline command GET with too many arguments, and a Sentinel does not
// know that command. It has no Host line, which Redis and Holdfast would log as an attack.
const request = "GET /healthz HTTP/1.0\r\n\r\n"

// probeTimeout bounds the identification of one port.
const probeTimeout = 5 * time.Second

// A bus answers a connection in the other mode with one of these.
const (
	busWithTLS    = "\x15\x03\x03\x00\x02\x02\x46" // the TLS alert "protocol version"
	busWithoutTLS = "HOLDF"                        // as much of its preamble as fits the header of a TLS record
)

// identify probes a port with and without TLS. If the port takes both, the result has the preferred mode.
func identify(ctx context.Context, address string, prefersTLS bool) (p Port, answers bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	replies := map[bool]reply{}
	for _, secure := range []bool{prefersTLS, !prefersTLS} {
		replies[secure] = probe(ctx, address, secure)
		if kind := kindOf(replies[secure].line); kind != unknown {
			return Port{address, kind, secure}, true
		}
	}
	plain, secure := replies[false], replies[true]
	switch {
	case secure.header == busWithoutTLS, secure.isTLS && plain.line == busWithTLS:
		return Port{Address: address, Kind: bus}, true
	case secure.isTLS: // it wants a client certificate
		return Port{address, unknown, true}, true
	case plain.line != "" && plain.line[0] != busWithTLS[0]:
		return Port{Address: address, Kind: foreign}, true
	}
	return Port{}, false
}

func kindOf(line string) Kind {
	switch {
	case strings.HasPrefix(line, "HTTP/"):
		return HTTP
	case strings.HasPrefix(line, "-ERR unknown command"):
		return sentinel
	case strings.HasPrefix(line, "-"):
		return Client
	}
	return unknown
}

// reply is what one connection has shown. It is zero if the server has sent nothing.
type reply struct {
	line   string // the beginning of the answer to request
	isTLS  bool   // the server has begun a TLS handshake
	header string // what came in place of the handshake
}

func probe(ctx context.Context, address string, secure bool) (r reply) {
	raw, err := socket.DialContext(ctx, address, probeTimeout)
	if err != nil {
		return r
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := raw
	if secure {
		conn = tls.Client(raw, &tls.Config{
			InsecureSkipVerify: true, // the probe sends no secret, and its result only chooses a message
			VerifyConnection: func(tls.ConnectionState) error {
				r.isTLS = true
				return nil
			},
		})
	}
	_, err = io.WriteString(conn, request)
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		r.header = string(notTLS.RecordHeader[:])
	}
	line, _ := bufio.NewReader(conn).ReadSlice('\n') // at most one buffer
	r.line = string(line)
	return r
}
