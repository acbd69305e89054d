package bus

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"holdfast/cluster/peertls"
	"holdfast/cluster/tick"
)

// Conn is a connection to another node: TLS on top of a queuedConn, or only the queuedConn if this node has no
// credentials.
type Conn struct {
	net.Conn
	joiner recordJoiner // layer between TLS and the queue that joins TLS records
	queue  *queuedConn

	bus      *Bus
	side     bool // whether the connection is a side link (see SideLinks); set before the first frame
	began    time.Time
	accepted atomic.Pointer[peertls.Credentials] // the version of this node's credentials with which the other node was last verified
}

func (c *Conn) Read(b []byte) (int, error) {
	size, err := c.Conn.Read(b)
	if refused := c.verify(); refused != nil {
		return 0, refused
	}
	return size, err
}

func (c *Conn) Write(b []byte) (int, error) {
	if err := c.verify(); err != nil {
		return 0, err
	}
	if !c.side {
		c.bus.longest.Raise(uint64(len(b)))
	}
	return c.joiner.writeMessage(c.Conn, b)
}

// SetIdleTimeout replaces the connection's deadlines with a limit on how long it may make no progress. It must not be
// used on the connection of a Link.
func (c *Conn) SetIdleTimeout(within time.Duration) { c.queue.watched.SetIdleTimeout(within) }

// verify closes the connection if this node's credentials have been reloaded and no longer accept the other node,
// because its secret or CA was removed. A certificate that has expired since the connection began does not close it.
func (c *Conn) verify() error {
	present := c.bus.credentials.Load()
	if present == c.accepted.Load() {
		return nil
	}
	if err := present.Verify(c.Conn.(*tls.Conn).ConnectionState(), c.began); err != nil {
		c.bus.LimitedLog.Warn("cluster bus connection closed: peer credentials are no longer trusted", "with", c.RemoteAddr(), "error", err)
		c.Close()
		return err
	}
	c.accepted.Store(present)
	return nil
}

// Close closes the underlying connection. It does not send TLS's closing alert, because that could block.
func (c *Conn) Close() error { return c.queue.Conn.Close() }

// secure wraps a new connection, sets its deadline, and authenticates the other side: by a TLS handshake if this node
// has credentials, and otherwise with Deps.CheckPlain. accepted selects the server side.
func (b *Bus) secure(raw net.Conn, accepted bool, deadline time.Time) (*Conn, error) {
	raw.SetDeadline(deadline)
	queue := newQueuedConn(raw)
	conn := &Conn{Conn: queue, joiner: recordJoiner{Conn: queue}, queue: queue, bus: b, began: time.Now()}
	credentials := b.credentials.Load()
	switch {
	case credentials == nil && b.CheckPlain != nil:
		return conn, b.CheckPlain(raw, deadline)
	case credentials == nil:
		return conn, nil
	}
	secure, err := credentials.Handshake(&conn.joiner, accepted)
	conn.Conn = secure
	conn.accepted.Store(credentials)
	return conn, err
}

// drainRefused reads and discards what a refused node has already sent. Otherwise closing would make the kernel reset
// the connection, and the other node would not learn why it was refused.
func drainRefused(raw net.Conn) {
	if half, ok := raw.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		io.CopyN(io.Discard, raw, maxHelloBytes) // bounded by the handshake deadline that greet has set
	}
}

const credentialsInterval = 500 * time.Millisecond

// watchCredentials adopts reloaded credentials and warns of the certificate's expiry. If their files are on a
// disk that hangs, only this goroutine blocks.
func (b *Bus) watchCredentials() {
	unwarned := peertls.ExpiryWarner{Log: b.Log, Soon: "this node's cluster bus certificate expires soon: replace it", Expired: errExpired.Error()}
	warner := unwarned
	for {
		present := b.credentials.Load()
		warner.Check(present.Expires)
		select {
		case <-tick.Next(credentialsInterval):
		case <-b.Ctx.Done():
			return
		}
		if fresh := b.LoadCredentials(); fresh != present {
			b.credentials.Store(fresh)
			warner = unwarned
		}
	}
}

var errExpired = errors.New("this node's cluster bus certificate has expired: open connections continue, new ones are refused until it is replaced")

// CertificateExpired returns an error if this node's certificate has expired, so that other nodes refuse new
// connections with it.
func (b *Bus) CertificateExpired() error {
	if expires := b.CertificateExpires(); !expires.IsZero() && time.Now().After(expires) {
		return errExpired
	}
	return nil
}

// CertificateExpires returns when this node's certificate or its CA expires, or the zero time without one.
func (b *Bus) CertificateExpires() time.Time {
	if c := b.credentials.Load(); c != nil {
		return c.Expires
	}
	return time.Time{}
}

// Encrypted reports whether bus connections use TLS.
func (b *Bus) Encrypted() bool { return b.credentials.Load() != nil }
