package resp

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testBacklog = 7 << 20 // so large backlogs may have 6 MiB

// backlogServer is a server in virtual time whose connections have no buffers, so a client's write blocks while nothing is read.
type backlogServer struct {
	*Server
	t        *testing.T
	listener *memoryListener
	logged   lockedBuffer
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

var (
	sessionValue = strings.Repeat("v", 500)
	getSession   = command("GET", strings.Repeat("k", 80))
	sessionReply = "$500\r\n" + sessionValue + "\r\n"
)

// withBacklogServer runs a test, and checks that its clients leave no backlog behind.
func withBacklogServer(t *testing.T, test func(s *backlogServer)) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.BacklogBytes = testBacklog
		s := &backlogServer{t: t, listener: newMemoryListener()}
		s.Server = New(cfg, newMemoryStore(), slog.New(slog.NewTextHandler(&s.logged, nil)))
		defer s.Close()
		go s.Serve(s.listener)
		s.dial().want("+OK\r\n", "SET", strings.Repeat("k", 80), sessionValue)
		test(s)
		s.Close()
		if used := s.backlogs.Used(); used != 0 {
			t.Errorf("%d bytes of backlog are left", used)
		}
	})
}

// unbufferedConn is one end of a pipe. The server's end is readable while the client is inside a write.
type unbufferedConn struct {
	net.Conn
	writing, peerWriting *atomic.Bool
}

func (c unbufferedConn) Write(p []byte) (int, error) {
	c.writing.Store(true)
	defer c.writing.Store(false)
	return c.Conn.Write(p)
}

func (c unbufferedConn) Readable() bool { return c.peerWriting.Load() }

func (s *backlogServer) dial() *testClient {
	near, far := net.Pipe()
	var client, server atomic.Bool
	s.listener.conns <- unbufferedConn{far, &server, &client}
	c := newTestClient(s.t, unbufferedConn{near, &client, &server})
	c.SetDeadline(time.Time{})
	return c
}

// gets returns a pipeline of GETs with so many bytes.
func gets(bytes int) string { return strings.Repeat(getSession, bytes/len(getSession)) }

// wantReplies reads a reply so many times.
func (c *testClient) wantReplies(reply string, times int) {
	c.t.Helper()
	got := make([]byte, len(reply))
	for i := range times {
		if _, err := io.ReadFull(c.r, got); err != nil || string(got) != reply {
			c.t.Errorf("reply %d of %d: got %.40q, %v", i, times, got, err)
			return
		}
	}
}

// sendForEver repeats input without reading, and returns how long it took until the server closed the connection.
func (c *testClient) sendForEver(input string) time.Duration {
	begun := time.Now()
	for {
		if _, err := io.WriteString(c, input); err != nil {
			return time.Since(begun)
		}
	}
}

// A pipeline fits if either its commands or its replies do, even if the other side is many times the limit.
func TestBacklogHoldsSmallerSide(t *testing.T) {
	set := command("SET", "other", strings.Repeat("v", 5000))
	const reads, writes = 50_000, 5000
	withBacklogServer(t, func(s *backlogServer) {
		c := s.dial()
		c.send(strings.Repeat(getSession, reads))
		c.wantReplies(sessionReply, reads)

		c.send(strings.Repeat(getSession, 200) + strings.Repeat(set, writes))
		c.wantReplies(sessionReply, 200)
		c.wantReplies("+OK\r\n", writes)

		c.send("MULTI\r\n" + strings.Repeat(set, writes) + "DISCARD\r\n")
		c.wantReplies("+OK\r\n", 1)
		c.wantReplies("+QUEUED\r\n", writes)
		c.wantReplies("+OK\r\n", 1)
	})
}

func TestDeadlockedClientIsClosed(t *testing.T) {
	const large = "limit-bytes=6291456"
	for _, test := range []struct {
		name, first string
		clients     int
		limit       string
	}{
		{"alone", "", 1, large},
		{"among many", "", 100, "limit-bytes=7340032"},
		{"with tracking", "CLIENT TRACKING ON\r\n", 1, large},
		{"while blocked", "BLPOP jobs 0\r\n", 1, large},
		{"behind QUIT", gets(10_000) + "QUIT\r\n", 1, large},
		{"without a login", "CONFIG SET requirepass secret\r\nRESET\r\n", 1, "limit-bytes=8192"},
	} {
		t.Run(test.name, func(t *testing.T) {
			withBacklogServer(t, func(s *backlogServer) {
				var clients sync.WaitGroup
				for range test.clients {
					c := s.dial()
					clients.Go(func() {
						c.send(test.first + getSession)
						if took := c.sendForEver(gets(1 << 20)); took > 5*time.Second { // wall time: it runs in a bubble
							t.Errorf("closed after %v", took)
						}
					})
				}
				time.Sleep(2 * time.Second) // wall time: it runs in a bubble
				if used, most := s.backlogs.Used(), testBacklog+test.clients*(outputChunk+maxReadSize); used > most {
					t.Errorf("the backlogs have %d bytes, want at most %d", used, most)
				}
				clients.Wait()
				if !strings.Contains(s.logged.String(), test.limit) {
					t.Errorf("the log lacks %s:\n%s", test.limit, s.logged.String())
				}
			})
		})
	}
}

// Two pipelines that fit only one at a time cost one connection, and a short one beside them gets through.
func TestFullBacklogClosesLargestClient(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		var closed atomic.Int32
		var clients sync.WaitGroup
		for _, bytes := range []int{5 << 20, 5 << 20, 200 << 10} {
			c := s.dial()
			clients.Go(func() {
				if _, err := io.WriteString(c, gets(bytes)); err != nil {
					closed.Add(int32(bytes))
					return
				}
				c.wantReplies(sessionReply, bytes/len(getSession))
			})
		}
		clients.Wait()
		if closed.Load() != 5<<20 {
			t.Errorf("the closed pipelines have %d bytes", closed.Load())
		}
	})
}

// Clients that have filled the pool and do not read leave room for short pipelines, also behind a blocking command.
func TestLargeBacklogsLeaveRoom(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		for range 3 {
			go s.dial().sendForEver(gets(1 << 20))
		}
		time.Sleep(time.Second) // wall time: it runs in a bubble
		c, begun := s.dial(), time.Now()
		c.send("BLPOP none 6\r\n" + gets(300_000))
		if took := time.Since(begun); took > time.Second { // wall time: it runs in a bubble
			t.Errorf("the client had to wait for %v", took)
		}
		c.wantReplies("*-1\r\n", 1)
		c.wantReplies(sessionReply, 300_000/len(getSession))
	})
}

// To have been a slow reader does not protect a client's later pipelines.
func TestDeadlockAfterSlowReading(t *testing.T) {
	for _, first := range [][]string{{"SELECT", "0"}, {"CLIENT", "TRACKING", "ON"}} {
		withBacklogServer(t, func(s *backlogServer) {
			c := s.dial()
			c.want("+OK\r\n", first...)
			go io.WriteString(c, gets(7<<20))
			time.Sleep(3 * time.Second) // wall time: it runs in a bubble
			c.wantReplies(sessionReply, (7<<20)/len(getSession))
			synctest.Wait()
			if took := c.sendForEver(gets(1 << 20)); took > 5*time.Second { // wall time: it runs in a bubble
				t.Errorf("after %q: closed after %v", first, took)
			}
		})
	}
}

// A client has the output timeout if it has sent everything, or has shown at the limit that it reads.
func TestSlowReaderKeepsOutputTimeout(t *testing.T) {
	for name, bytes := range map[string]int{"below the limit": 5 << 20, "beyond it": 10 << 20} {
		t.Run(name, func(t *testing.T) {
			withBacklogServer(t, func(s *backlogServer) {
				c := s.dial()
				go io.WriteString(c, gets(bytes))
				left := bytes / len(getSession)
				for _, pause := range []time.Duration{3 * time.Second, 55 * time.Second, 55 * time.Second} {
					time.Sleep(pause) // wall time: it runs in a bubble
					c.wantReplies(sessionReply, 600)
					left -= 600
				}
				c.wantReplies(sessionReply, left)
			})
		})
	}
}

// The output timeout begins when the client has finished writing, and the idle timeout when it has read everything.
func TestTimeoutsSpareLongPipeline(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		c := s.dial()
		c.want("+OK\r\n", "CONFIG", "SET", "timeout", "5")
		for range 100 {
			c.send(command("SET", "other", sessionValue))
			time.Sleep(time.Second) // wall time: it runs in a bubble
		}
		time.Sleep(50 * time.Second) // wall time: it runs in a bubble
		c.wantReplies("+OK\r\n", 100)
		c.want("+PONG\r\n", "PING")

		c.send(gets(100_000))
		time.Sleep(62 * time.Second) // wall time: it runs in a bubble
		if rest := c.rest(); rest != "" || !strings.Contains(s.logged.String(), "client is not reading its replies") {
			t.Errorf("a client that never reads still got %d bytes; the log has %q", len(rest), s.logged.String())
		}
	})
}

// Reading ahead would take the pool from those who need it, and would defeat an agent's backpressure.
func TestClientThatReadsHoldsLittle(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		c := s.dial()
		go c.sendForEver(gets(1 << 20))
		for range 100 {
			time.Sleep(2 * time.Millisecond) // wall time: it runs in a bubble
			c.wantReplies(sessionReply, 200)
			if used := s.backlogs.Used(); used > 1<<20 {
				t.Fatalf("the backlog has %d bytes", used)
			}
		}
	})
}

// At a stop, a client that is still writing gets the reply to each command that has run.
func TestShutdownDeliversBacklog(t *testing.T) {
	for _, first := range []string{"SELECT 0\r\n", "CLIENT TRACKING ON\r\n"} {
		withBacklogServer(t, func(s *backlogServer) {
			c := s.dial()
			c.send(first + strings.Repeat("INCR count\r\n", 20_000))
			time.Sleep(time.Second) // wall time: it runs in a bubble
			count := s.dial().do("GET", "count")
			stopped := make(chan error)
			go func() { stopped <- s.Shutdown(context.Background()) }()
			time.Sleep(time.Second) // wall time: it runs in a bubble
			c.send(strings.Repeat("INCR count\r\n", 20_000))
			if replies := c.rest(); count != "$5\r\n20000\r\n" || !strings.HasSuffix(replies, ":20000\r\n") {
				t.Errorf("the count was %q, and the replies end with %q", count, replies[max(len(replies)-20, 0):])
			}
			if err := <-stopped; err != nil {
				t.Error(err)
			}
		})
	}
}

// A close with unread input would reset the connection, and the client would lose the replies that it has not read yet.
func TestShutdownLetsClientFinishWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		c := l.dial(t)
		c.send("INCR count\r\n")
		synctest.Wait()
		go s.Shutdown(context.Background())
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			c.send("INCR count\r\n")
		}
		if replies := c.rest(); replies != ":1\r\n" {
			t.Errorf("got %q", replies)
		}
	})
}

// Nor does a blocked client with unread replies hold up the others in a restart.
func TestDetachBesideBlockedBacklog(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		s.dial().send("SET k v\r\nBLPOP none 0\r\n")
		time.Sleep(time.Second) // wall time: it runs in a bubble
		paused := make(chan time.Time, 1)
		context.AfterFunc(s.draining, func() { paused <- time.Now() })
		_, err := s.Detach(10 * time.Second)
		if pause := time.Since(<-paused); err != nil || pause >= time.Second { // wall time: it runs in a bubble
			t.Errorf("the pause was %v, and the error %v", pause, err)
		}
	})
}

func TestClientListShowsBacklog(t *testing.T) {
	withBacklogServer(t, func(s *backlogServer) {
		s.dial().send("PING\r\n")
		time.Sleep(time.Second) // wall time: it runs in a bubble
		if list := s.dial().do("CLIENT", "LIST"); !strings.Contains(list, " omem=7 ") {
			t.Errorf("got %q", list)
		}
	})
}
