package resp

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/internal/handshake"
)

// limitedListener accepts TLS connections whose handshakes a Server limits, as a node's listeners do. With optional,
// they look like those of a port that also accepts plaintext.
type limitedListener struct {
	net.Listener
	config   *tls.Config
	optional bool
}

func (l limitedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	secure := tls.Server(&belowTLS{nc, nc, nc}, l.config)
	if l.optional {
		return choseTLS{secure}, nil
	}
	return secure, nil
}

type choseTLS struct{ *tls.Conn }

func (choseTLS) BeginsTLS() (bool, error) { return true, nil }

// undecided is a connection at a port that also accepts plaintext, whose client has sent nothing.
type undecided struct{ *tls.Conn }

func (c undecided) BeginsTLS() (bool, error) {
	_, err := c.NetConn().Read(make([]byte, 1))
	return false, err
}

type belowTLS struct {
	net.Conn
	reader io.Reader
	writer io.Writer
}

func (c *belowTLS) Read(p []byte) (int, error)  { return c.reader.Read(p) }
func (c *belowTLS) Write(p []byte) (int, error) { return c.writer.Write(p) }
func (c *belowTLS) RedirectReads(r io.Reader)   { c.reader = r }

func (c *belowTLS) RedirectWrites(w io.Writer) net.Conn {
	c.writer = w
	return c.Conn
}

// serveBusy starts a server with limited TLS in memory, and holds the only slot for handshakes until the test ends.
// Before that it connects one client, which has completed its handshake but sent nothing.
func serveBusy(t *testing.T, cfg Config, optional bool) (*Server, *memoryListener, *testClient) {
	files, l := newTLSFiles(t), newMemoryListener()
	s := serveOn(t, limitedListener{l, files.serverConfig(t), optional}, cfg, newMemoryStore())
	synctest.Wait()
	limit := s.handshakes.QueueLimit()
	s.handshakes = handshake.NewLimiter(1)
	s.handshakes.SetQueueLimit(limit)
	early := files.handshake(t, l.dial(t), "")
	synctest.Wait()
	near, far := net.Pipe()
	go io.WriteString(near, "x")
	go s.handshakes.Do(t.Context(), far, func(conn net.Conn) error {
		conn.Read(make([]byte, 1))
		<-t.Context().Done()
		return nil
	})
	synctest.Wait()
	return s, l, early
}

// beginHandshakes opens connections that each send the first byte of a handshake.
func beginHandshakes(t *testing.T, l *memoryListener, count int) {
	for range count {
		io.WriteString(l.dial(t), "\x16")
		synctest.Wait()
	}
}

// A crowd of waiting handshakes evicts neither its own members nor a client that is about to log in, and does not count
// against maxclients. What exceeds the queue is refused, and Shutdown does not wait for the rest.
func TestWaitingHandshakesHoldNoPlaces(t *testing.T) {
	for _, password := range []string{"secret", ""} {
		synctest.Test(t, func(t *testing.T) {
			const queue = maxUnauthenticated + 10
			cfg := DefaultConfig()
			cfg.RequirePass, cfg.MaxClients, cfg.BacklogBytes = password, 2, (queue-1)*backlogPerHandshake
			s, l, early := serveBusy(t, cfg, password == "")
			beginHandshakes(t, l, queue+3)
			if got := s.Handshakes(); got.Waiting != queue || got.Refused != 3 || s.Traffic().RejectedConnections != 0 {
				t.Errorf("got %+v and %+v, want %d waiting, 3 refused and none rejected", got, s.Traffic(), queue)
			}
			if password != "" {
				early.want("+OK\r\n", "AUTH", password)
			}
			early.want("+PONG\r\n", "PING")
			began := time.Now()
			if err := s.Shutdown(t.Context()); err != nil || time.Since(began) > time.Second {
				t.Errorf("Shutdown returned %v after %v", err, time.Since(began))
			}
		})
	}
}

// Waiting handshakes stay within the clients' file descriptors, and do not cost an authenticated client its own.
func TestWaitingHandshakesKeepToDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxConnections = 20
		s, l, early := serveBusy(t, cfg, false)
		beginHandshakes(t, l, 50)
		if got := s.Handshakes().Waiting; got != 19 {
			t.Errorf("%d handshakes wait, want 19", got)
		}
		early.want("+PONG\r\n", "PING")
	})
}

// A client may open its whole pool before it sends the first handshake message on any connection.
func TestConnectionsBeforeTheirHandshakeAreNotEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.RequirePass = "secret"
		s, _ := serveInMemory(t, cfg, newMemoryStore())
		for range maxUnauthenticated + 10 {
			_, far := net.Pipe()
			s.accept(undecided{tls.Server(far, nil)}, clientPort, "", nil)
		}
		if got := s.Traffic().RejectedConnections; got != 0 {
			t.Errorf("%d connections were evicted, want none", got)
		}
	})
}
