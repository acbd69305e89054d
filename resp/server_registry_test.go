package resp

import (
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/wait"
)

// Connections that have not authenticated never take the place of a client that has a password. If
// there are very many, the oldest have to go.
func TestStrangersHoldNoPlaces(t *testing.T) {
	cfg := DefaultConfig()
	cfg.RequirePass, cfg.MaxClients = "secret", 5
	cfg.AuthTimeout = time.Hour // only their number closes connections, however long it takes to open them
	s, address := serve(t, cfg, newMemoryStore())
	var strangers, users []*testClient
	for range 10 {
		c := dial(t, address)
		c.want("-NOAUTH Authentication required.\r\n", "PING")
		strangers = append(strangers, c)
	}
	for range 5 {
		c := dial(t, address)
		c.want("+OK\r\n", "AUTH", "secret")
		users = append(users, c)
	}
	strangers[0].send(command("AUTH", "secret"))
	if rest := strangers[0].rest(); rest != "-ERR max number of clients reached\r\n" {
		t.Errorf("one client too many: %q", rest)
	}
	users[0].want("+RESET\r\n", "RESET") // a stranger again
	strangers[1].want("+OK\r\n", "AUTH", "secret")
	for range maxUnauthenticated {
		dial(t, address)
	}
	for _, c := range append(strangers[2:], users[0]) {
		if rest := c.rest(); rest != "" {
			t.Errorf("an old stranger: %q", rest)
		}
	}
	for _, c := range append(users[1:], strangers[1]) {
		c.want("+PONG\r\n", "PING")
	}
	if n := len(s.clients.all()); n != 5+maxUnauthenticated {
		t.Errorf("%d connections", n)
	}
}

// Whatever a connection does that does not authenticate, it is closed in time.
func TestStrangersAreCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newTLSFiles(t)
		cfg := DefaultConfig()
		cfg.RequirePass, cfg.AuthTimeout = "secret", 500*time.Millisecond
		s, plain := serveInMemory(t, cfg, newMemoryStore())
		_, secure := files.serveTLSInMemory(t, cfg)
		user := plain.dial(t)
		user.want("+OK\r\n", "AUTH", "secret")
		var work sync.WaitGroup
		attacks := map[string]func() *testClient{
			"silent": func() *testClient { return plain.dial(t) },
			"one that asks again and again": func() *testClient {
				c := plain.dial(t)
				work.Go(func() {
					for {
						if _, err := io.WriteString(c, command("PING")); err != nil {
							return
						}
						time.Sleep(10 * time.Millisecond)
					}
				})
				return c
			},
			"one that reads nothing": func() *testClient {
				c := plain.dial(t)
				go c.Write([]byte(strings.Repeat(command("PING"), 1<<20)))
				time.Sleep(cfg.AuthTimeout)
				return c
			},
			"silent instead of TLS": func() *testClient { return secure.dial(t) },
			"half a handshake": func() *testClient {
				c := secure.dial(t)
				c.send("\x16\x03\x01\x01\x00\x01")
				return c
			},
			"silent after the handshake": func() *testClient { return files.handshake(t, secure.dial(t), "") },
		}
		for name, attack := range attacks {
			work.Go(func() {
				begun := time.Now()
				c := attack()
				c.SetReadDeadline(begun.Add(cfg.AuthTimeout + 5*time.Second))
				_, err := io.Copy(io.Discard, c.r) // ends with a reset if the node has not read everything
				if took := time.Since(begun); took < cfg.AuthTimeout || os.IsTimeout(err) {
					t.Errorf("%s: %v after %v", name, err, took)
				}
			})
		}
		work.Wait()
		user.want("+PONG\r\n", "PING")
		wait.Until(t, "the strangers to be forgotten", func() bool { return len(s.clients.all()) == 1 })
	})
}

// A stranger gets no memory for a long command.
func TestStrangersHoldNoMemory(t *testing.T) {
	cfg := DefaultConfig()
	cfg.RequirePass = "secret"
	s, address := serve(t, cfg, newMemoryStore())
	c := dial(t, address)
	c.send("*10\r\n" + strings.Repeat("$16000\r\n"+strings.Repeat("x", 16000)+"\r\n", 3))
	if rest := c.rest(); rest != "-ERR Protocol error: unauthenticated command length\r\n" {
		t.Errorf("got %q", rest)
	}
	if !s.commandMemory.TryAcquire(cfg.InflightBytes) {
		t.Error("some of the memory for long commands is gone")
	}
	s.commandMemory.Release(cfg.InflightBytes)
	c = dial(t, address) // the password and a long command can come together
	c.send(command("AUTH", "secret") + command("SET", "k", strings.Repeat("x", 1<<20)))
	for range 2 {
		wantReply(t, c, "+OK\r\n")
	}
}

// A client that sends a byte now and then does not keep memory that others wait for.
func TestDribbledCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxBulkBytes, cfg.QueryBufferBytes, cfg.InflightBytes = 4<<20, 4<<20, 6<<20
		cfg.StallTimeout = 500 * time.Millisecond
		_, l := serveInMemory(t, cfg, newMemoryStore())
		dribbler := l.dial(t)
		dribbler.send("*2\r\n$4\r\nECHO\r\n$4000000\r\n" + strings.Repeat("x", 3000000))
		begun := time.Now()
		var stopped sync.WaitGroup
		stopped.Go(func() {
			for time.Since(begun) < 5*time.Second {
				if _, err := io.WriteString(dribbler, "x"); err != nil {
					return
				}
				time.Sleep(50 * time.Millisecond)
			}
			t.Error("the dribbling client is still connected")
		})
		stopped.Wait()

		// A slow client that makes progress is served.
		slow := l.dial(t)
		slow.send("*2\r\n$4\r\nECHO\r\n$4000000\r\n")
		for range 4 {
			time.Sleep(cfg.StallTimeout / 2)
			slow.send(strings.Repeat("x", 1000000))
		}
		slow.send("\r\n")
		if got := slow.reply(); len(got) != len("$4000000\r\n")+4000000+2 {
			t.Errorf("got %d bytes: %.60q", len(got), got)
		}
	})
}
