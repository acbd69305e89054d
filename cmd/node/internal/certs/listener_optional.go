package certs

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

// optionalTLSConn is a server connection that uses TLS or plaintext, whichever the client begins with. The first byte
// decides: a TLS handshake begins with 0x16, which neither Redis commands nor HTTP requests do. If the client begins with
// the request of package starttls, the connection answers that itself, and the next byte decides.
type optionalTLSConn struct {
	rereadConn
	port  *Port
	asked bool // whether the client has sent the request of package starttls
	begun bool // whether the client has chosen TLS or plaintext

	tls           atomic.Pointer[tls.Conn] // set once the client has begun a TLS handshake; nil for plaintext
	withOperators atomic.Bool              // whether that handshake uses the operator's certificate
}

const (
	tlsHandshakeByte = 0x16

	// openingBytes is the size of a connection's first read, which tells all ordinary commands from the request of package
	// starttls. It is less than any whole command, so that no pipeline is split, and less than a ClientHello, because
	// handshake.Limiter holds a handshake back when it reads the rest.
	openingBytes = 12

	// tlsHandshakeTimeout bounds a TLS handshake that Read has begun at a listener that also accepts plaintext, so that
	// a client cannot begin one and never finish it.
	tlsHandshakeTimeout = 5 * time.Second
)

// BeginsTLS waits for the client's first bytes, and reports whether it begins a TLS handshake. It must not run
// concurrently with Read.
func (c *optionalTLSConn) BeginsTLS() (bool, error) {
	for !c.begun {
		if err := c.readOpening(); err != nil {
			return false, err
		}
	}
	return c.tls.Load() != nil, nil
}

// readOpening takes one step towards the client's choice.
func (c *optionalTLSConn) readOpening() error {
	request := c.port.Protocol.Request
	switch opening := string(c.again); {
	case opening == "":
		return c.readAhead(openingBytes)
	case opening[0] == tlsHandshakeByte:
		c.beginTLS()
	case c.asked || !strings.HasPrefix(request, opening):
		c.begun = true
	case opening != request:
		return c.readAhead(len(request) - len(opening))
	default:
		c.asked = true
		c.again = nil
		_, err := io.WriteString(c.Conn, c.port.Protocol.Answer(c.RemoteAddr()))
		return err
	}
	return nil
}

func (c *optionalTLSConn) beginTLS() {
	config := c.port.SelfMade
	if c.port.TLS != nil && !c.asked {
		config = c.port.TLS()
		c.withOperators.Store(true)
	}
	c.tls.Store(tls.Server(&c.rereadConn, config))
	c.begun = true
}

// Handshake performs the TLS handshake if the client begins one. The caller has to limit its duration. It must not run
// concurrently with Read.
func (c *optionalTLSConn) Handshake() error {
	if isTLS, err := c.BeginsTLS(); !isTLS {
		return err
	}
	return c.tls.Load().Handshake()
}

// begin is Handshake with tlsHandshakeTimeout, which counts from the client's first byte.
func (c *optionalTLSConn) begin() error {
	if isTLS, err := c.BeginsTLS(); !isTLS {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), tlsHandshakeTimeout)
	defer cancel()
	return c.tls.Load().HandshakeContext(ctx)
}

func (c *optionalTLSConn) Read(p []byte) (int, error) {
	if !c.begun {
		if err := c.begin(); err != nil {
			return 0, err
		}
	}
	if secure := c.tls.Load(); secure != nil {
		return secure.Read(p)
	}
	return c.rereadConn.Read(p)
}

func (c *optionalTLSConn) Write(p []byte) (int, error) {
	if secure := c.tls.Load(); secure != nil {
		return secure.Write(p)
	}
	return c.Conn.Write(p)
}

func (c *optionalTLSConn) Close() error {
	if secure := c.tls.Load(); secure != nil {
		return secure.Close()
	}
	return c.Conn.Close()
}

// ConnectionState returns the TLS state, or the zero value unless the connection uses the operator's certificate. A
// self-made one proves nothing, so its clients get the addresses and the refusals of plaintext clients.
func (c *optionalTLSConn) ConnectionState() tls.ConnectionState {
	if secure := c.tls.Load(); secure != nil && c.withOperators.Load() {
		return secure.ConnectionState()
	}
	return tls.ConnectionState{}
}

// CloseWrite sends a TLS client the alert that no more data follows. It does nothing on a plaintext connection, which
// the caller half-closes through NetConn.
func (c *optionalTLSConn) CloseWrite() error {
	if secure := c.tls.Load(); secure != nil {
		return secure.CloseWrite()
	}
	return nil
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *optionalTLSConn) NetConn() net.Conn { return c.Conn }

// rereadConn is a connection whose Read first returns bytes that were already consumed from it, such as the byte that
// was read to detect TLS.
type rereadConn struct {
	net.Conn
	again []byte
}

// readAhead reads up to n more bytes, which Read will return.
func (c *rereadConn) readAhead(n int) error {
	more := make([]byte, n)
	n, err := c.Conn.Read(more)
	c.again = append(c.again, more[:n]...)
	return err
}

func (c *rereadConn) Read(p []byte) (int, error) {
	if len(c.again) > 0 {
		n := copy(p, c.again)
		c.again = c.again[n:]
		return n, nil
	}
	return c.Conn.Read(p)
}
