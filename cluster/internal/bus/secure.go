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

// Conn is a connection to another node: TLS on top of a queue, or only the queue if the node has
// no credentials.
type Conn struct {
	net.Conn
	joiner recordJoiner // between TLS and the queue
	queue  *queuedConn

	bus      *Bus
	side     bool // it belongs to SideLinks; set before the first frame
	began    time.Time
	accepted atomic.Pointer[peertls.Credentials] // the last ones that accepted the other node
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

// Expect replaces deadlines by a limit on how long the connection may stand still. It is not for links.
func (c *Conn) Expect(within time.Duration) { c.queue.watched.Expect(within) }

// verify ends the connection if this node has new credentials that do not accept the other node: its
// secret or its CA was removed. A certificate that has expired since the connection began does not
// end it.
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

// Close does not send the closing message of TLS, because that could block.
func (c *Conn) Close() error { return c.queue.Conn.Close() }

// secure does the handshake of TLS on a new connection. Its caller has set a deadline.
func (b *Bus) secure(raw net.Conn, accepted bool) (*Conn, error) {
	queue := newQueuedConn(raw)
	conn := &Conn{Conn: queue, joiner: recordJoiner{Conn: queue}, queue: queue, bus: b, began: time.Now()}
	credentials := b.credentials.Load()
	if credentials == nil {
		return conn, nil
	}
	secure, err := credentials.Handshake(&conn.joiner, accepted)
	conn.Conn = secure
	conn.accepted.Store(credentials)
	return conn, err
}

// hearOut reads the little that a refused node may have sent already. The kernel would reset the
// connection otherwise, and the other node would not learn why it is refused.
func hearOut(raw net.Conn) {
	if half, ok := raw.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		io.CopyN(io.Discard, raw, maxHelloBytes) // until the deadline of the greeting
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

// CertificateExpired returns errExpired, or nil if the other nodes accept this one's certificate.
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

// Encrypted reports whether connections begin with a handshake of TLS.
func (b *Bus) Encrypted() bool { return b.credentials.Load() != nil }
