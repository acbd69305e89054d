package resp

import (
	"crypto/tls"
	"errors"
	"io"
	"net"

	"holdfast/internal/audit"
	"holdfast/internal/handshake"
)

// backlogPerHandshake is how many bytes of Config.BacklogBytes allow one waiting TLS handshake. Each takes memory, so
// their queue shrinks with that limit on a node that has little.
const backlogPerHandshake = 24 << 10

func handshakeQueueLimit(backlogBytes int64) int {
	return min(handshake.MaxWaiting, 1+int(backlogBytes/backlogPerHandshake))
}

// optionalTLS is a connection at a port that accepts both TLS and plaintext. BeginsTLS waits for the client's first
// byte, and reports whether it begins a TLS handshake.
type optionalTLS interface {
	BeginsTLS() (bool, error)
}

// readRedirectable is a connection below TLS whose reads can be diverted. RedirectReads takes all later reads from r.
// Only handshakes on such a connection are limited, because a handshake.Limiter has to see when they wait for input.
type readRedirectable interface {
	RedirectReads(r io.Reader)
}

// handshake performs the TLS handshake if the client begins one, and notes the client's certificate if it has a
// verified one. Meanwhile the connection does not count against maxclients, and Config.AuthTimeout applies.
func (c *conn) handshake(secure tlsConn) error {
	if err := c.setReadDeadline(c.in.deadline(c.idleTimeout())); err != nil {
		return err
	}
	if optional, ok := secure.(optionalTLS); ok {
		if isTLS, err := optional.BeginsTLS(); !isTLS {
			return err
		}
	}
	if c.login.authenticated { // the connection needs no password, and might have chosen plaintext
		c.login.authenticated = false
		c.server.clients.beginHandshake(c.socket)
	}
	if err := c.limitedHandshake(secure); err != nil {
		c.logHandshake(err)
		c.noteFailedHandshake(secure)
		return err
	}
	state := secure.ConnectionState()
	if len(state.VerifiedChains) == 0 {
		return nil
	}
	c.login.certificate = state.PeerCertificates[0]
	return c.noteCertificates(state.PeerCertificates)
}

// limitedHandshake runs the TLS handshake under the server's handshake.Limiter. The handshake's writes bypass the
// limiter, because the socket's sender never blocks.
func (s *socket) limitedHandshake(secure tlsConn) error {
	below, ok := secure.NetConn().(readRedirectable)
	if !ok {
		return secure.Handshake()
	}
	defer below.RedirectReads(s.raw)
	return s.env.handshakes.Do(s.ctx, s.raw, func(limited net.Conn) error {
		below.RedirectReads(limited)
		return secure.Handshake()
	})
}

// logHandshake logs a failed TLS handshake. It leaves out port scans, connections that this server has closed, and
// those that the limiter has dropped, which Server.logThrottling sums up.
func (s *socket) logHandshake(err error) {
	for _, expected := range []error{io.EOF, net.ErrClosed, handshake.ErrAbandoned, handshake.ErrOverloaded} {
		if errors.Is(err, expected) {
			return
		}
	}
	if _, refused := errors.AsType[*tls.CertificateVerificationError](err); refused {
		s.env.audit.Record(audit.Event{Source: audit.FailedLogin, Action: "tls", User: audit.Unknown, Client: s.address(), Outcome: "DENIED"})
	}
	s.env.limitedLog.Info("TLS handshake", "client", s.nc.RemoteAddr().String(), "error", err)
}
