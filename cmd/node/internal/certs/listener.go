package certs

import (
	"crypto/tls"
	"io"
	"net"

	"holdfast/internal/starttls"
)

// Source returns the current TLS configurations. A nil Source means that the operator has given the node no certificate.
type Source func() Configs

// Port says which kinds of connection a listener accepts.
type Port struct {
	// TLS returns the configuration with the operator's certificate. Each connection calls it, so that new certificates take
	// effect at once. It is nil if the port has no such certificate.
	TLS func() *tls.Config

	// SelfMade is the result of starttls.NewServerConfig, or nil if the port refuses plaintext. It serves the clients that
	// send the request of Protocol, and without the field TLS also those that begin with a handshake.
	SelfMade *tls.Config
	Protocol starttls.Protocol
}

// Select returns a function for Port.TLS that applies choose to the current configurations. A nil Source returns nil.
func (c Source) Select(choose func(Configs) *tls.Config) func() *tls.Config {
	if c == nil {
		return nil
	}
	return func() *tls.Config { return choose(c()) }
}

// Wrap returns a listener that accepts the connections of l as the port describes.
func (p Port) Wrap(l net.Listener) net.Listener { return &tlsListener{l, p} }

type tlsListener struct {
	net.Listener
	port Port
}

// Accept returns the next connection without waiting for its TLS handshake, which runs on the first Read or when
// Handshake is called.
func (l *tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	below := &redirectConn{Conn: nc, reader: nc, writer: nc}
	if l.port.SelfMade == nil {
		return tls.Server(below, l.port.TLS()), nil
	}
	return &optionalTLSConn{rereadConn: rereadConn{Conn: below}, port: &l.port}, nil
}

// redirectConn is the raw connection underneath TLS, with reads and writes that can be redirected. That lets package
// resp limit the handshakes, and queue the encrypted replies of a client that is not reading.
type redirectConn struct {
	net.Conn
	reader io.Reader
	writer io.Writer

	offered []string // the application protocols in the client's handshake: see noteOffer
}

// noteOffer is a function for tls.Config.GetConfigForClient that changes nothing. It records the application protocols that
// the client offers, by which package resp recognizes an agent whose handshake fails.
func noteOffer(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	conn := hello.Conn
	if reread, ok := conn.(*rereadConn); ok {
		conn = reread.Conn
	}
	if below, ok := conn.(*redirectConn); ok && len(hello.SupportedProtos) == 1 { // an agent offers only one
		below.offered = hello.SupportedProtos
	}
	return nil, nil
}

// OfferedProtocols returns what noteOffer has recorded. It must not run concurrently with the handshake.
func (c *redirectConn) OfferedProtocols() []string { return c.offered }

func (c *redirectConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *redirectConn) NetConn() net.Conn { return c.Conn }

// RedirectReads takes all later reads from r. It must not run concurrently with Read.
func (c *redirectConn) RedirectReads(r io.Reader) { c.reader = r }

func (c *redirectConn) Write(p []byte) (int, error) { return c.writer.Write(p) }

// RedirectWrites sends all later writes to w, and returns the underlying connection that they were meant for. It must
// be called before the TLS handshake.
func (c *redirectConn) RedirectWrites(w io.Writer) net.Conn {
	c.writer = w
	return c.Conn
}
