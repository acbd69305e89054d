package cluster

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/peertls"
)

// busConn is a connection to another node: TLS on top of a queue, or only the queue if the node has
// no credentials.
type busConn struct {
	net.Conn
	joiner recordJoiner // between TLS and the queue
	queue  *queuedConn

	n        *Node
	began    time.Time
	accepted atomic.Pointer[peertls.Credentials] // the last ones that accepted the other node
}

func (c *busConn) Read(b []byte) (int, error) {
	size, err := c.Conn.Read(b)
	if refused := c.verify(); refused != nil {
		return 0, refused
	}
	return size, err
}

func (c *busConn) Write(b []byte) (int, error) {
	if err := c.verify(); err != nil {
		return 0, err
	}
	return c.joiner.writeMessage(c.Conn, b)
}

// verify ends the connection if this node has new credentials that do not accept the other node: its
// secret or its CA was removed. A certificate that has expired since the connection began does not
// end it.
func (c *busConn) verify() error {
	present := c.n.credentials.Load()
	if present == c.accepted.Load() {
		return nil
	}
	if err := present.Verify(c.Conn.(*tls.Conn).ConnectionState(), c.began); err != nil {
		c.n.bus.log.Warn("a connection between nodes was ended", "with", c.RemoteAddr(), "error", err)
		c.Close()
		return err
	}
	c.accepted.Store(present)
	return nil
}

// Close does not send the closing message of TLS, because that could block.
func (c *busConn) Close() error { return c.queue.Conn.Close() }

// secure does the handshake of TLS on a new connection. Its caller has set a deadline.
func (n *Node) secure(raw net.Conn, accepted bool) (*busConn, error) {
	queue := newQueuedConn(raw)
	conn := &busConn{Conn: queue, joiner: recordJoiner{Conn: queue}, queue: queue, n: n, began: time.Now()}
	credentials := n.credentials.Load()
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

const (
	credentialsInterval = 500 * time.Millisecond
	expiryNotice        = 30 * 24 * time.Hour
	expiryReminder      = 24 * time.Hour
)

// watchCredentials takes over new credentials, and says when the node's certificate expires. Only this
// goroutine waits if their files are on a disk that hangs.
func (n *Node) watchCredentials() {
	ticker := time.NewTicker(credentialsInterval)
	defer ticker.Stop()
	var said time.Time // when the expiry of the present credentials was last logged
	for {
		present := n.credentials.Load()
		if now := time.Now(); n.expiryIsDue(present.Expires, said, now) {
			said = now
		}
		select {
		case <-ticker.C:
		case <-n.closing:
			return
		}
		if fresh := n.config.Credentials(); fresh != present {
			n.credentials.Store(fresh)
			said = time.Time{}
		}
	}
}

// expiryIsDue logs when the certificate expires: every day from 30 days before, and when it does.
func (n *Node) expiryIsDue(expires, said, now time.Time) bool {
	expired := !now.Before(expires)
	switch {
	case expires.IsZero(), expires.Sub(now) > expiryNotice, now.Sub(said) < expiryReminder && expired == !said.Before(expires):
		return false
	case expired:
		n.log.Error(errExpired.Error(), "expired", expires)
	default:
		n.log.Warn("this node's certificate for the other nodes expires soon: replace it", "expires", expires, "days", int(expires.Sub(now).Hours()/24))
	}
	return true
}

var errExpired = errors.New("this node's certificate for the other nodes has expired: open connections go on, new ones are refused until it is replaced")

// certificateExpired returns errExpired, or nil if the other nodes accept this one's certificate.
func (n *Node) certificateExpired() error {
	if c := n.credentials.Load(); c != nil && !c.Expires.IsZero() && time.Now().After(c.Expires) {
		return errExpired
	}
	return nil
}

// maxUnauthenticated limits the connections that have not proven yet that they are from a node. If
// there is one more, the oldest is closed. So a node can always connect.
const maxUnauthenticated = 256

type unauthenticated struct {
	mu    sync.Mutex
	conns []net.Conn // from old to new
}

// add returns the function that removes the connection.
func (s *unauthenticated) add(conn net.Conn) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= maxUnauthenticated {
		s.conns[0].Close()
		s.conns = slices.Delete(s.conns, 0, 1)
	}
	s.conns = append(s.conns, conn)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if i := slices.Index(s.conns, conn); i >= 0 {
			s.conns = slices.Delete(s.conns, i, i+1)
		}
	}
}
