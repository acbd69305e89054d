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

// Credentials hold the certificate that a node presents to its peers, and the rule for which peer certificates it
// accepts.
type Credentials struct {
	Expires time.Time // when the other nodes start to refuse this node's certificate; zero if it never expires

	certificate tls.Certificate
	// accepts verifies a peer's certificate chain, which begins with the peer's own certificate, as of the given time.
	accepts func(peer []*x509.Certificate, at time.Time) error
}

var errNoCertificate = errors.New("no certificate")

// config returns the TLS configuration for both the dialling and the accepting side of a connection.
func (c *Credentials) config() *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{c.certificate},

		// Always use full-size TLS records, so that a message is not split into several small writes.
		DynamicRecordSizingDisabled: true,

		ClientAuth: tls.RequireAnyClientCert,

		// The built-in verification of crypto/tls checks server names, which nodes do not use. VerifyConnection, which
		// both sides call in every handshake, replaces it.
		InsecureSkipVerify: true,
		VerifyConnection:   func(state tls.ConnectionState) error { return c.Verify(state, time.Now()) },

		// Without session tickets there is no resumption, so every connection has to authenticate with the current
		// credentials.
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

// Handshake performs the TLS handshake on a new connection, in which both nodes prove that they belong to the cluster.
// accepted is true if this node has accepted the connection, and false if it has dialled. The caller sets a deadline.
func (c *Credentials) Handshake(conn net.Conn, accepted bool) (*tls.Conn, error) {
	secure := tls.Client(conn, c.config())
	if accepted {
		secure = tls.Server(conn, c.config())
	}
	err := secure.Handshake()
	if accepted && errors.As(err, new(tls.RecordHeaderError)) {
		conn.Write([]byte{Alert, 3, 3, 0, 2, 2, 70}) // send the TLS alert protocol_version, so that a peer without TLS can tell why
	}
	return secure, Explain(err)
}

// Hello and Alert are the TLS record types that a node without TLS receives as the first byte from a node with TLS.
const (
	Hello = 22 // a handshake record, received if the node with TLS has dialled
	Alert = 21 // an alert record, received if the node without TLS has dialled
)

// Error explains why two nodes could not authenticate each other, and what the operator can do about it.
type Error struct {
	text string
	err  error
}

func (e *Error) Error() string { return e.text + " (" + e.err.Error() + ")" }
func (e *Error) Unwrap() error { return e.err }

// ErrPlain is the error at a node without TLS credentials whose peer uses TLS.
var ErrPlain = &Error{"the other node uses TLS, and this one does not: give it the cluster secret or a certificate", errNoCertificate}

// Explain turns a TLS authentication or protocol error into an *Error with advice, and returns other errors unchanged.
func Explain(err error) error {
	var alert *net.OpError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, new(*Error)):
		return err
	case errors.As(err, &alert) && alert.Op == "remote error": // a TLS alert from the peer; crypto/tls exports no type for it
		return &Error{"the other node does not accept this one: both need the same secret, or certificates of the same CA", err}
	case errors.As(err, &record):
		return &Error{"the peer does not use TLS: this is not its cluster bus port (--bus), or it lacks the cluster secret", err}
	}
	return err
}
