// Package peertls authenticates nodes to each other before either reads a byte of the other's messages. Every
// connection is mutual TLS 1.3, with certificates from one of two sources:
//
//   - a shared secret, from which every node derives the same key (secret.go);
//   - the operator's certificates and CA (certificate.go).
//
// A Credentials value is an immutable snapshot of those files. The node loads a new one when they change, so secrets
// and certificates rotate without a restart.
package peertls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"
)

// Credentials are what a node shows to the others, and what it accepts from them.
type Credentials struct {
	Expires time.Time // from then on the other nodes refuse this one; zero: never

	certificate tls.Certificate
	accepts     func(peer []*x509.Certificate, at time.Time) error // peer begins with the other node's own certificate
}

var errNoCertificate = errors.New("no certificate")

// config fits both sides of a connection.
func (c *Credentials) config() *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{c.certificate},

		// Each message is one write.
		DynamicRecordSizingDisabled: true,

		ClientAuth: tls.RequireAnyClientCert,

		// The checks of crypto/tls are for names of servers. VerifyConnection, which both sides
		// call in every handshake, takes their place.
		InsecureSkipVerify: true,
		VerifyConnection:   func(state tls.ConnectionState) error { return c.Verify(state, time.Now()) },

		// Without tickets every connection proves again that it may still come in.
		SessionTicketsDisabled: true,
	}
}

// Verify returns an error unless the node at the other end of a connection belongs to this cluster. Its
// certificate has to be valid at the given time.
func (c *Credentials) Verify(state tls.ConnectionState, at time.Time) error {
	err := errNoCertificate
	if len(state.PeerCertificates) > 0 {
		err = c.accepts(state.PeerCertificates, at)
	}
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return &Error{"the peer's certificate is expired or not yet valid: replace it, or check the clocks", err}
	case err != nil:
		return &Error{"the other node does not belong to this cluster: both need the same secret, or certificates of the same CA", err}
	}
	return nil
}

// Handshake does the handshake of TLS on a new connection, in which both nodes prove that they belong
// to the cluster. accepted is false if this node has dialled. The caller sets a deadline.
func (c *Credentials) Handshake(conn net.Conn, accepted bool) (*tls.Conn, error) {
	secure := tls.Client(conn, c.config())
	if accepted {
		secure = tls.Server(conn, c.config())
	}
	err := secure.Handshake()
	if accepted && errors.As(err, new(tls.RecordHeaderError)) {
		conn.Write([]byte{Alert, 3, 3, 0, 2, 2, 70}) // protocol version: a node without TLS can tell why
	}
	return secure, Explain(err)
}

// The first byte that a node without TLS gets from one with TLS.
const (
	Hello = 22 // if the other one has dialled
	Alert = 21 // if this one has
)

// Error is the reason why two nodes do not trust each other, and says what the operator can do.
type Error struct {
	text string
	err  error
}

func (e *Error) Error() string { return e.text + " (" + e.err.Error() + ")" }
func (e *Error) Unwrap() error { return e.err }

// ErrPlain is the error of a node without credentials when the other one has some.
var ErrPlain = &Error{"the other node uses TLS, and this one does not: give it the cluster secret or a certificate", errNoCertificate}

// Explain turns an error of TLS into an *Error, and returns other errors as they are.
func Explain(err error) error {
	var alert *net.OpError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, new(*Error)):
		return err
	case errors.As(err, &alert) && alert.Op == "remote error": // package tls exports no type for it
		return &Error{"the other node does not accept this one: both need the same secret, or certificates of the same CA", err}
	case errors.As(err, &record):
		return &Error{"the peer does not use TLS: this is not its cluster bus port (--bus), or it lacks the cluster secret", err}
	}
	return err
}
