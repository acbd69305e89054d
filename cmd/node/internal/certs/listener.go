package certs

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Source returns the present configurations for TLS. It is nil without TLS.
type Source func() Configs

// Wrap makes a listener accept TLS. With plain, or if there are no certificates, it also accepts connections without TLS.
func (c Source) Wrap(l net.Listener, choose func(Configs) *tls.Config, plain bool) net.Listener {
	if c == nil {
		return l
	}
	return tlsListener{l, func() *tls.Config { return choose(c()) }, plain}
}

// tlsListener accepts connections with TLS. With plain, it accepts others as well. Each connection
// uses the configuration that holds when it begins, so that new certificates are used at once.
type tlsListener struct {
	net.Listener
	config func() *tls.Config
	plain  bool
}

// Accept does not wait for the handshake. It begins with the first Read, or when Handshake is
// called.
func (l tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	below := &redirectConn{Conn: nc, writer: nc}
	if !l.plain {
		return tls.Server(below, l.config()), nil
	}
	return &eitherConn{rereadConn: rereadConn{Conn: below}, config: l.config}, nil
}

// redirectConn is the connection below TLS. It lets package resp queue the encrypted replies of a client that is not reading.
type redirectConn struct {
	net.Conn
	writer io.Writer
}

func (c *redirectConn) Write(p []byte) (int, error) { return c.writer.Write(p) }

// RedirectWrites sends all writes to w, and returns the connection that they were meant for. It has to precede the handshake.
func (c *redirectConn) RedirectWrites(w io.Writer) net.Conn {
	c.writer = w
	return c.Conn
}

// eitherConn is a connection with or without TLS, as the client likes. The first byte tells:
// handshakes of TLS begin with 0x16. Neither commands of Redis nor requests of HTTP do.
type eitherConn struct {
	rereadConn
	config func() *tls.Config
	begun  bool                     // the first byte has been read
	tls    atomic.Pointer[tls.Conn] // nil without TLS
}

const (
	tlsHandshakeByte = 0x16

	// tlsHandshakeTimeout is for clients that begin a handshake and do not finish it.
	tlsHandshakeTimeout = 5 * time.Second
)

// Handshake waits for the first byte from the client, and does the handshake if there is one. It
// must not run at the same time as Read.
func (c *eitherConn) Handshake() error {
	if c.begun {
		return nil
	}
	first := make([]byte, 1)
	if _, err := c.Conn.Read(first); err != nil {
		return err
	}
	c.begun = true
	c.again = first
	if first[0] != tlsHandshakeByte {
		return nil
	}
	secure := tls.Server(&c.rereadConn, c.config())
	c.tls.Store(secure)
	ctx, cancel := context.WithTimeout(context.Background(), tlsHandshakeTimeout)
	defer cancel()
	return secure.HandshakeContext(ctx)
}

func (c *eitherConn) Read(p []byte) (int, error) {
	if !c.begun {
		if err := c.Handshake(); err != nil {
			return 0, err
		}
	}
	if secure := c.tls.Load(); secure != nil {
		return secure.Read(p)
	}
	return c.rereadConn.Read(p)
}

func (c *eitherConn) Write(p []byte) (int, error) {
	if secure := c.tls.Load(); secure != nil {
		return secure.Write(p)
	}
	return c.Conn.Write(p)
}

func (c *eitherConn) Close() error {
	if secure := c.tls.Load(); secure != nil {
		return secure.Close()
	}
	return c.Conn.Close()
}

// ConnectionState is empty without TLS.
func (c *eitherConn) ConnectionState() tls.ConnectionState {
	if secure := c.tls.Load(); secure != nil {
		return secure.ConnectionState()
	}
	return tls.ConnectionState{}
}

// CloseWrite tells a client with TLS that nothing follows. NetConn().CloseWrite tells the others.
func (c *eitherConn) CloseWrite() error {
	if secure := c.tls.Load(); secure != nil {
		return secure.CloseWrite()
	}
	return nil
}

// NetConn returns the connection below TLS, as that of tls.Conn does.
func (c *eitherConn) NetConn() net.Conn { return c.Conn }

// rereadConn returns bytes again that have been read already.
type rereadConn struct {
	net.Conn
	again []byte
}

func (c *rereadConn) Read(p []byte) (int, error) {
	if len(c.again) > 0 {
		n := copy(p, c.again)
		c.again = c.again[n:]
		return n, nil
	}
	return c.Conn.Read(p)
}
