//go:build long

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// statefulCommands depend on the connection's state, or show a command that has run twice or not at all. # is the client's number.
var statefulCommands = []string{
	"INCR n#", "INCR n#", "HINCRBY h# f 1;HGETALL h#", "GET missing", "SELECT 0", "SELECT 5", "GET",
	"CLIENT SETNAME a#", "CLIENT SETNAME b#", "CLIENT GETNAME", "RESET",
	"CLIENT REPLY SKIP;HELLO 3", "CLIENT REPLY SKIP;HELLO 2", "CLIENT REPLY OFF;INCR n#;INCR n#;CLIENT REPLY ON",
	"MULTI;INCR n#;SELECT 2;INCR n#;EXEC", "MULTI;INCR n#;DISCARD", "MULTI;INCR;INCR n#;EXEC",
	"EVAL return(redis.call(ARGV[1],KEYS[1])) 1 n# incr",
}

func appendRandomCommands(input []byte, dice *rand.Rand, client string) []byte {
	if dice.IntN(60) == 0 {
		return harness.AppendCommand(input, "GETSET", "v"+client, strings.Repeat(fmt.Sprint(dice.Int(), "\xff\r\n"), dice.IntN(8000)))
	}
	commands := strings.ReplaceAll(statefulCommands[dice.IntN(len(statefulCommands))], "#", client)
	for line := range strings.SplitSeq(commands, ";") {
		if dice.IntN(4) == 0 {
			input = append(input, line+"\r\n"...)
		} else {
			input = harness.AppendCommand(input, strings.Fields(line)...)
		}
	}
	return input
}

// repliesTo returns all that a server answers to what send writes.
func repliesTo(address string, send func(net.Conn)) ([]byte, error) {
	nc, err := dialAny(address)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		send(nc)
		nc.SetDeadline(time.Now().Add(wait.Timeout))
		io.WriteString(nc, "QUIT\r\n")
	})
	return io.ReadAll(nc)
}

// Clients send random commands in pieces that end anywhere, and get the same bytes from an agent that keeps restarting as from Redis.
// Others connect for each command, as PHP does.
func TestAgentRestartsLikeNoRestart(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	s, redis, seed := startService(t), suite.StartRedis(t), need.Seed(t)
	var clients sync.WaitGroup
	var done atomic.Bool
	defer clients.Wait()
	defer done.Store(true)
	for i := range 12 {
		address := []string{s.Addr, s.socket}[i%2]
		clients.Go(func() {
			dice := rand.New(rand.NewPCG(seed, uint64(i)))
			var input []byte
			got, err := repliesTo(address, func(nc net.Conn) {
				sent := 0
				for !done.Load() {
					input = appendRandomCommands(input, dice, fmt.Sprint(i))
					end := sent + dice.IntN(len(input)-sent+1)
					nc.Write(input[sent:end])
					sent = end
					time.Sleep(10 * time.Millisecond) // wall time: it only paces the load
				}
				nc.Write(input[sent:])
			})
			want, _ := repliesTo(redis.Addr, func(nc net.Conn) { nc.Write(input) })
			if !bytes.Equal(got, want) {
				same := 0
				for same < min(len(got), len(want)) && got[same] == want[same] {
					same++
				}
				t.Errorf("client %d, after %d bytes: got %.100q, %v, want %.100q", i, same, got[same:], err, want[same:])
			}
		})
	}
	for _, address := range []string{s.Addr, s.socket} {
		clients.Go(func() {
			for count := 1; !done.Load(); count++ {
				got, err := repliesTo(address, func(nc net.Conn) { nc.Write(harness.AppendCommand(nil, "INCR", address)) })
				if want := fmt.Sprintf(":%d\r\n+OK\r\n", count); string(got) != want {
					t.Errorf("a new connection to %s: got %q, %v, want %q", address, got, err, want)
					return
				}
			}
		})
	}
	for round := range need.Count(15, 300) {
		s.restart()
		for range round % 3 * 10 {
			suite.MustDo(t, s.Node, "INCR", "rounds")
		}
	}
}
