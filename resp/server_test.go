package resp

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/wait"
)

// A panic ends only its own connection.
func TestPanic(t *testing.T) {
	s, address := serve(t, DefaultConfig(), panickyStore{newMemoryStore()})
	c := dial(t, address)
	c.send(command("SET", "k", "v"))
	if rest := c.rest(); rest != "" {
		t.Errorf("got %q", rest)
	}
	wantServed(t, address)
	if n := s.stats.panics.Load(); n != 1 {
		t.Errorf("counted %d panics", n)
	}
}

type panickyStore struct{ *memoryStore }

// During a shutdown, running commands are answered, idle connections are closed and new ones
// are not accepted.
func TestShutdown(t *testing.T) { synctest.Test(t, testShutdown) }

func testShutdown(t *testing.T) {
	store := newMemoryStore()
	store.writePermits = make(chan struct{})
	s, l := serveInMemory(t, DefaultConfig(), store)
	busy, idle := l.dial(t), l.dial(t)
	idle.want("+PONG\r\n", "PING")
	busy.send(command("PING") + command("GET", "k") + command("SET", "k", "v"))
	waitForWrite(t, s)
	done := make(chan error)
	go func() { done <- s.Shutdown(t.Context()) }()
	if rest := idle.rest(); rest != "" {
		t.Errorf("the idle connection got %q", rest)
	}
	select {
	case <-l.closed:
	default:
		t.Error("connections are accepted during the shutdown")
	}
	select {
	case err := <-done:
		t.Fatalf("Shutdown returned %v while a command was in flight", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(store.writePermits)
	if got, want := busy.rest(), "+PONG\r\n$-1\r\n+OK\r\n"; got != want {
		t.Errorf("the busy connection got %q, want %q", got, want)
	}
	if err := <-done; err != nil {
		t.Errorf("Shutdown returned %v", err)
	}
}

// A client that waits between its commands gets one more answer before its connection is closed.
func TestShutdownAfterReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		c := l.dial(t)
		c.want("+PONG\r\n", "PING")
		time.Sleep(20 * time.Millisecond) // the client rests, and the server waits for it
		done := make(chan error)
		go func() { done <- s.Shutdown(t.Context()) }()
		wait.Until(t, "the shutdown to begin", s.stopping.Load)
		c.want("+OK\r\n", "SET", "k", "v")
		if rest := c.rest(); rest != "" {
			t.Errorf("got %q", rest)
		}
		c.Close()
		if err := <-done; err != nil {
			t.Errorf("Shutdown returned %v", err)
		}
	})
}

// A command that arrives behind another one during a shutdown is not run. Its client reads the end of the
// connection and not a reset, which could also mean that the command has run.
func TestShutdownCrossing(t *testing.T) {
	store := newMemoryStore()
	store.writePermits = make(chan struct{})
	s, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.send(command("SET", "k", "1"))
	waitForWrite(t, s)
	done := make(chan error)
	go func() { done <- s.Shutdown(t.Context()) }()
	wait.Until(t, "the shutdown to begin", s.stopping.Load)
	c.send(command("SET", "k", "2"))
	close(store.writePermits)
	if got := c.rest(); got != "+OK\r\n" {
		t.Errorf("got %q", got)
	}
	c.Close()
	if err := <-done; err != nil {
		t.Errorf("Shutdown returned %v", err)
	}
}

// Shutdown closes connections whose commands do not end in time.
func TestShutdownTimeout(t *testing.T) { synctest.Test(t, testShutdownTimeout) }

func testShutdownTimeout(t *testing.T) {
	store := newMemoryStore()
	store.writePermits = make(chan struct{})
	s, l := serveInMemory(t, DefaultConfig(), store)
	c := l.dial(t)
	c.send(command("SET", "k", "v"))
	waitForWrite(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Shutdown returned %v", err)
	}
}

// waitForWrite waits until the first client's last command is a SET.
func waitForWrite(t *testing.T, s *Server) {
	t.Helper()
	wait.Until(t, "the write to begin", func() bool {
		list := s.clients.all()
		return len(list) > 0 && list[0].profile.lastName() == "set"
	})
}
