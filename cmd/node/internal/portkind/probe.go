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
	"holdfast/internal/starttls"
)

// request is the probe, which both HTTP and Redis servers answer. A client port takes it for the inline command GET
// with too many arguments, while a Sentinel does not know that command. It has no Host line, which Redis and Holdfast
// would log as an attack.
const request = "GET /healthz HTTP/1.0\r\n\r\n"

// probeTimeout bounds the identification of one port.
const probeTimeout = 5 * time.Second

// These are the first bytes with which a node's bus port (the port for other nodes) answers a client that uses
// plaintext where the port requires TLS, or the reverse.
const (
	busWithTLS = "\x15\x03\x03\x00\x02\x02\x46" // a TLS bus sends the TLS alert "protocol version"
	// A plaintext bus sends its preamble, whose first five bytes a TLS client reports as a bad record header.
	busWithoutTLS = "HOLDF"
)

// identify probes a port with and without TLS, and returns what it serves. If the port accepts both, prefersTLS decides
// whether the result has TLS set. The second result is false if the probes have revealed nothing.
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
	case secure.isTLS: // a TLS handshake without an answer to the probe: the server requires a client certificate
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

// reply is what one probe connection has received. It is zero if the server has sent nothing.
type reply struct {
	line   string // the first line of the server's answer to the probe
	isTLS  bool   // whether the server took part in a TLS handshake
	header string // the first bytes that the server sent instead of a TLS handshake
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
			InsecureSkipVerify: true, // safe, because the probe sends no secret and its result only selects a message
			VerifyConnection: func(state tls.ConnectionState) error {
				if starttls.IsSelfMade(state.PeerCertificates) {
					return errors.New("self-made certificate") // of no use to a client that verifies
				}
				r.isTLS = true
				return nil
			},
		})
	}
	_, err = io.WriteString(conn, request)
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		r.header = string(notTLS.RecordHeader[:])
	}
	line, _ := bufio.NewReader(conn).ReadSlice('\n') // ReadSlice stops at a full buffer, which bounds the read
	r.line = string(line)
	return r
}
