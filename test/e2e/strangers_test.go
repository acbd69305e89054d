//go:build long

package e2e

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// strangers are clients without the password. Each attack goes on until its connection is closed.
var strangers = []func(conn *harness.Conn, dice *rand.Rand){
	func(conn *harness.Conn, _ *rand.Rand) { io.Copy(io.Discard, conn) }, // silent
	func(conn *harness.Conn, _ *rand.Rand) { // a long command, byte by byte
		io.WriteString(conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$16000\r\n")
		for err := error(nil); err == nil; time.Sleep(10 * time.Millisecond) {
			_, err = io.WriteString(conn, "x")
		}
	},
	func(conn *harness.Conn, dice *rand.Rand) { // guesses
		for err := error(nil); err == nil || strings.HasPrefix(err.Error(), "WRONGPASS"); {
			_, err = conn.Do("AUTH", fmt.Sprint(dice.Uint64()))
		}
	},
	func(conn *harness.Conn, _ *rand.Rand) { // protocol errors
		io.WriteString(conn, "*x\r\n")
		io.Copy(io.Discard, conn)
	},
	func(conn *harness.Conn, _ *rand.Rand) { io.WriteString(conn, "POST / HTTP/1.1\r\nHost: x\r\n\r\n") },
}

// Strangers need three times as many connections as there may be, for longer than they may stay.
// Clients with the password log in meanwhile, on the same machine, and the log stays short.
func TestStrangers(t *testing.T) {
	t.Parallel()
	const most = 60
	c := suite.Start(t, "--requirepass", "secret", "--max-clients", fmt.Sprint(most), "--auth-timeout", "2s", "--inflight-bytes", "48mb")
	n := c.Nodes[0]
	n.Password = "secret"
	end := time.Now().Add(5 * time.Second)
	var attack sync.WaitGroup
	for i := range 3 * most {
		attack.Go(func() {
			dice := rand.New(rand.NewPCG(1, uint64(i)))
			for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
				nc, err := net.Dial("tcp", n.Addr)
				if err != nil {
					t.Error(err)
					return
				}
				nc.SetDeadline(end)
				strangers[i%len(strangers)](harness.NewConn(nc), dice)
				nc.Close()
			}
		})
	}
	time.Sleep(200 * time.Millisecond)
	logins, failed, longest := 0, 0, time.Duration(0)
	for ; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		begun := time.Now()
		if _, err := n.Do("SET", "k", strings.Repeat("x", 1<<20)); err != nil {
			failed++
			t.Log(err)
		}
		logins++
		longest = max(longest, time.Since(begun))
	}
	attack.Wait()
	lines := strings.Count(n.Log(), "\n")
	t.Logf("%d logins, %d failed, the longest took %v; %d lines in the log", logins, failed, longest, lines)
	if failed > 0 || need.IsQuiet() && longest > 5*time.Second {
		t.Error("strangers have kept a client out")
	}
	if lines > 50 {
		t.Errorf("the log is long:\n%s", n.Log())
	}
}
