package resp

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/internal/agentproto"
	"holdfast/internal/workload"
	"holdfast/resp/internal/backlog"
)

// socket is the network connection of a client, and the lowest part of a conn. Code that has to identify a client or to
// close its connection holds the socket instead of the conn. It is safe for concurrent use, with one reader and one
// writer at a time.
type socket struct {
	env    *environment
	nc     net.Conn
	raw    net.Conn // the connection below TLS; the same as nc without TLS
	id     int64    // the client id, unique within this server
	fd     int      // the file descriptor, for CLIENT LIST; -1 if there is none
	remote string   // the client's address
	port   portKind
	since  time.Time
	ctx    context.Context // cancelled when the connection ends
	cancel context.CancelFunc

	readBy time.Time // the read deadline that setReadDeadline has last set on nc
	waker  waker

	account backlog.Account // counts the bytes of queued replies and of read-ahead input against the server's limit
	sender  backlog.Sender
	writer  io.Writer // where replies are written: sender, or nc if sender sits below TLS

	load atomic.Pointer[userCounters] // the counters of the connection's ACL user; never nil

	// The flags closing, lingering and killed are never cleared.
	closing   atomic.Bool // no further command runs, and the connection ends once the replies so far are written
	lingering atomic.Bool // the last reply has been written, and the connection only discards input: see input.linger
	killed    atomic.Bool // kill has closed the raw connection
}

func newSocket(ctx context.Context, env *environment, nc net.Conn, port portKind, id int64) *socket {
	s := &socket{env: env, nc: nc, raw: nc, port: port, id: id, since: time.Now()}
	if isUnix(nc) {
		s.remote = s.localAddress()
	} else {
		s.remote = nc.RemoteAddr().String()
	}
	s.ctx, s.cancel = context.WithCancel(workload.With(agentproto.WithClient(ctx, s.remote), s))
	s.load.Store(&env.stats.users.strangers)
	s.account.Pool = &env.backlogs
	s.sender = backlog.Sender{Conn: nc, Queue: backlog.Queue{Account: &s.account}, Timeout: env.cfg.OutputTimeout, Done: s.queueEnded}
	s.writer = &s.sender
	if secure, ok := nc.(tlsConn); ok {
		s.raw = secure.NetConn()
		s.sender.Uninterruptible = true
	}
	if below, ok := s.raw.(redirectable); ok {
		s.raw = below.RedirectWrites(&s.sender)
		s.sender.Conn, s.sender.Uninterruptible = s.raw, false
		s.writer = nc
	}
	s.fd = descriptor(s.raw)
	return s
}

// redirectable is a connection below TLS whose writes can be diverted. RedirectWrites sends them to w, and returns the
// connection that they were meant for. That lets a backlog.Sender sit below TLS, which cannot write without blocking:
// with the Sender above TLS, every reply would have to be passed to another goroutine.
type redirectable interface {
	RedirectWrites(w io.Writer) net.Conn
}

// tlsConn is a connection that may use TLS, such as *tls.Conn. Handshake has to work before the
// first Read. A connection without TLS returns an empty ConnectionState.
type tlsConn interface {
	net.Conn
	Handshake() error
	ConnectionState() tls.ConnectionState
	NetConn() net.Conn
}

// descriptor returns the file descriptor of a connection, or -1.
func descriptor(nc net.Conn) (number int) {
	number = -1
	if sc, ok := nc.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { number = int(fd) })
		}
	}
	return number
}

// keepAlive sets the period of TCP keepalives; 0 turns them off. A client on this host needs none, since the kernel knows
// when it is gone, and PHP would pay four system calls for them with each page.
func (s *socket) keepAlive(period time.Duration) {
	if tcp, ok := s.nc.RemoteAddr().(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return
	}
	type keepsAlive interface {
		SetKeepAliveConfig(net.KeepAliveConfig) error
	}
	if tcp, ok := s.raw.(keepsAlive); ok {
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: period > 0, Idle: period, Interval: max(period/3, time.Second), Count: 3})
	}
}

// isSecure reports whether the connection uses TLS.
func (s *socket) isSecure() bool {
	secure, ok := s.nc.(tlsConn)
	return ok && secure.ConnectionState().HandshakeComplete
}

func (s *socket) closeAfterReply() { s.closing.Store(true) }

func (s *socket) isClosing() bool { return s.closing.Load() }

// kill ends the connection from another goroutine. Running commands get no reply.
func (s *socket) kill() {
	s.killed.Store(true)
	s.cancel()
	s.raw.Close() // close the connection below TLS, because closing TLS could block while it sends its closing alert
}

// abort kills a connection whose replies cannot be delivered. Commands that have arrived but not begun are not run.
func (s *socket) abort() {
	s.closeAfterReply()
	s.kill()
}

// isEndOfInput reports whether a read has failed because the client has closed its sending side, perhaps within a record of TLS.
func isEndOfInput(err error) bool { return err == io.EOF || err == io.ErrUnexpectedEOF }

// isBroken reports whether replies can no longer reach the client, as after a reset. It tries an empty write, because a
// read would reveal the error only after all pending input. Over TCP, a client that has closed its socket looks like
// one that still reads, until it is sent a reply.
func (s *socket) isBroken() (broken bool) {
	switch nc := s.raw.(type) {
	case interface{ Broken() bool }:
		return nc.Broken()
	case syscall.Conn:
		raw, err := nc.SyscallConn()
		if err != nil {
			return false
		}
		raw.Control(func(fd uintptr) {
			_, err := syscall.Write(int(fd), nil)
			broken = err == syscall.EPIPE || err == syscall.ECONNRESET
		})
	}
	return broken
}

// isReset reports whether a TCP connection is broken: see isBroken. It is always false for a Unix socket, because that
// looks broken even after the client has sent its command and closed in an orderly way.
func (s *socket) isReset() bool { return !isUnix(s.nc) && s.isBroken() }

var errStopping = errors.New("resp: server is stopping")

// setReadDeadline limits how long the next read waits for the client. The zero time sets no limit.
func (s *socket) setReadDeadline(deadline time.Time) error {
	if s.readBy != deadline { // set the socket's deadline only if it changes; usually there is none
		if err := s.nc.SetReadDeadline(deadline); err != nil {
			return err
		}
		s.readBy = deadline
	}
	// Server.Shutdown sets the flag stopping and then its own read deadline, which this function may have just
	// replaced. Checking the flag only afterwards ensures that the shutdown is not missed.
	if s.env.stopping.Load() {
		return errStopping
	}
	return nil
}

// interruptRead takes reading back from another goroutine: it interrupts that goroutine's read, waits for its signal on
// done, and clears the read deadline.
func (s *socket) interruptRead(done <-chan struct{}) {
	s.nc.SetReadDeadline(time.Unix(1, 0))
	<-done
	s.nc.SetReadDeadline(time.Time{})
	s.readBy = time.Time{}
}

// read reads from the client. Any input restarts the output timeout: see backlog.Sender.ClientSent.
func (s *socket) read(buf []byte) (int, error) {
	n, err := s.nc.Read(buf)
	if n > 0 {
		s.sender.ClientSent()
	}
	return n, err
}

// send writes a chunk of at most outputChunk bytes without blocking, and queues what the socket does not accept. After
// an error the connection is closed.
func (s *socket) send(chunk []byte) error {
	n, err := s.writer.Write(chunk)
	s.env.stats.output.Add(int64(n))
	s.load.Load().output.Add(int64(n))
	s.env.stats.writes.Add(1)
	if err != nil {
		s.abort()
	}
	return err
}

// write blocks until the kernel has accepted all of out. After an error the connection is closed.
func (s *socket) write(out []byte) error {
	for chunk := range slices.Chunk(out, outputChunk) {
		if err := s.send(chunk); err != nil {
			return err
		}
		if err := s.sender.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// queueEnded is the callback of the socket's sender: err is nil if all queued replies are written, and otherwise the
// connection is aborted.
func (s *socket) queueEnded(err error) {
	if err == nil {
		s.wake() // the client has caught up, so the connection has to start its idle timeout
		return
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && !s.killed.Load() {
		s.env.limitedLog.Warn("client is not reading its replies", "client", s.address(), "output-timeout", s.env.cfg.OutputTimeout)
	}
	s.abort()
}

// address returns the client's address for CLIENT LIST and CLIENT KILL. Clients of a Unix
// socket have no address of their own, so the socket's is used.
func (s *socket) address() string { return s.remote }

func (s *socket) localAddress() string {
	if isUnix(s.nc) {
		return s.nc.LocalAddr().String() + ":0"
	}
	return s.nc.LocalAddr().String()
}

// clientHost returns the client's IP address, or "" if it has none. places.find assigns clients to nodes by this
// address, because every node sees the same one.
func (s *socket) clientHost() string {
	ip := ipOf(s.nc.RemoteAddr())
	if !ip.IsValid() {
		return "" // the client of a Unix socket has no IP address
	}
	return ip.String()
}

func isUnix(nc net.Conn) bool { return nc.LocalAddr().Network() == "unix" }

// isLocal reports whether a client is on this machine.
func isLocal(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}
