package resp

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
)

// parkAll parks every connection that allows it, and returns how many have no buffers.
func parkAll(s *Server) (parked int) {
	s.active.parkIdle(time.Now().Add(time.Hour), 0)
	return countParked(s)
}

func countParked(s *Server) (parked int) {
	synctest.Wait()
	for _, c := range s.clients.all() {
		if info := c.profile.currentInfo(); c.parking.due.Load() && info.buffered+info.free+info.outCap == 0 {
			parked++
		}
	}
	return parked
}

// Only idle connections beyond the limit are parked, and they still hear messages, time out, and can be killed.
func TestParkedConnections(t *testing.T) { synctest.Test(t, testParkedConnections) }

func testParkedConnections(t *testing.T) {
	const extra = 10
	s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
	var clients []*testClient
	for range maxActiveConns + extra {
		c := l.dial(t)
		c.want("+PONG\r\n", "PING")
		clients = append(clients, c)
	}
	subscriber, victim, admin := clients[0], clients[1], clients[2]
	subscriber.want("*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n", "SUBSCRIBE", "c")
	id := strings.Trim(victim.do("CLIENT", "ID"), ":\r\n")
	if got := countParked(s); got != 0 {
		t.Errorf("%d busy connections are parked", got)
	}
	time.Sleep(3 * parkAfter)
	if got := countParked(s); got != extra {
		t.Errorf("%d connections are parked, want %d", got, extra)
	}

	admin.want(":1\r\n", "PUBLISH", "c", "m")
	if got := subscriber.reply(); got != "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n" {
		t.Errorf("the subscriber gets %q", got)
	}
	admin.want(":1\r\n", "CLIENT", "KILL", "ID", id)
	if rest := victim.rest(); rest != "" {
		t.Errorf("the killed client gets %q", rest)
	}
	admin.want("+OK\r\n", "CONFIG", "SET", "timeout", "1")
	for range 5 {
		time.Sleep(time.Second / 2)
		admin.send("\n")
		synctest.Wait()
		parkAll(s)
	}
	if left := s.clients.count(); left != 2 {
		t.Errorf("%d connections outlast the idle timeout, want the subscriber and the one that sends empty lines", left)
	}
}

// A server that stops still answers the command that a parked connection sends at the last moment.
func TestShutdownOfParkedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		late, silent := l.dial(t), l.dial(t)
		synctest.Wait()
		if got := parkAll(s); got != 2 {
			t.Fatalf("%d connections are parked", got)
		}
		go s.Shutdown(t.Context())
		<-s.draining.Done()
		late.want("+PONG\r\n", "PING")
		if rest := late.rest() + silent.rest(); rest != "" {
			t.Errorf("got %q", rest)
		}
	})
}

// Random commands in random pieces get the same bytes back, whether or not the connection is parked between the pieces.
func TestParkingChangesNothing(t *testing.T) { synctest.Test(t, testParkingChangesNothing) }

func testParkingChangesNothing(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	lines := []string{"INCR n", "GET n", "APPEND s " + strings.Repeat("x", 3000), "GET s", "DEL s", "MULTI", "EXEC", "DISCARD", "WATCH n",
		"SELECT 1", "SELECT 0", "CLIENT SETNAME me", "CLIENT GETNAME", "CLIENT REPLY SKIP", "RPUSH q a", "BLPOP q 0.01", "NOSUCH", "PING"}
	pieces := []string{""}
	for range 400 {
		line := lines[dice.IntN(len(lines))]
		text := []string{command(strings.Fields(line)...), line + "\n", "\n"}[dice.IntN(3)]
		cut := []int{0, len(text), len(text), dice.IntN(len(text))}[dice.IntN(4)]
		pieces[len(pieces)-1] += text[:cut]
		pieces = append(pieces, text[cut:])
	}
	pieces = append(pieces, command("QUIT"))

	parked := 0
	run := func(parks bool) string {
		s, l := serveInMemory(t, DefaultConfig(), newMemoryStore())
		c := l.dial(t)
		c.SetDeadline(time.Time{})
		output := make(chan string)
		go func() { output <- c.rest() }()
		for _, piece := range pieces {
			c.send(piece)
			time.Sleep(time.Duration(dice.IntN(3)) * time.Millisecond)
			if parks {
				parked += parkAll(s)
			}
		}
		return <-output
	}
	if got, want := run(true), run(false); got != want || parked == 0 {
		t.Errorf("after it was parked %d times, the connection got\n%.2000q\nwant\n%.2000q", parked, got, want)
	}
}
