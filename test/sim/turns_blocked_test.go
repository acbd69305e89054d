//go:build long

package sim

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// A client at the leader causes one backlog of blocked clients after the other. No read sees the middle of one, a distant
// client of the same queues is served at its first attempt, and clients of other keys do not wait.
func TestBacklogsOfBlockedClients(t *testing.T) {
	const workers = 5 // the first entry of a backlog serves two, and so does each of the following ones
	seed := need.Seed(t)
	simulate(t, func(t *testing.T) {
		s := newStreet(seed)
		s.timeout = time.Minute
		s.alter = func(c *cluster.Config) {
			c.CommitTimeout, c.SnapshotBytes, c.DigestInterval = s.timeout, 1<<30, time.Hour
		}
		s.run(t, func(*street) {
			for _, h := range s.hosts {
				s.place(h.setupNow().ip, withinZone)
				h.alive().disk.Pace.Store(int64(2 * soundFsync))
			}
			s.place("10.0.2.1", 5*time.Millisecond)
			far := s.startAgent("10.0.2.1")
			defer far.close()
			time.Sleep(2 * time.Second) // until the agent knows the cluster version
			leader := s.leader().node()
			write := func(to store, lines ...[]string) (attempts int64) {
				var sent atomic.Int64
				r := fsm.Request{Multi: len(lines) > 1, OnSend: func(fsm.RequestID, int) { sent.Add(1) }}
				for _, words := range lines {
					r.Calls = append(r.Calls, call(words))
				}
				if replies, err := to.Write(context.Background(), []fsm.Request{r}, 1<<20); err != nil || replies[0].IsError() {
					s.fail("error", "%.40q: %.80q, %v", lines[0], replies, err)
				}
				return sent.Load()
			}
			// The workers pass one element of 4 MiB through a row of lists, until it is back in the first.
			write(leader, []string{"RPUSH", "rest", strings.Repeat("x", 4<<20)})
			var clients crowd
			var backlogs atomic.Int64
			clients.repeat(0, func() {
				var lines [][]string
				receipt := []string{"RECEIVED"} // of the previous answers, which would otherwise use up the room
				for i := range workers {
					receipt = append(receipt, fmt.Sprint(max(lastWaiter.Load(), workers)-workers+1))
					to := fmt.Sprint("stage", i+1)
					if i == workers-1 {
						to = "rest"
					}
					lines = append(lines, []string{"AWAIT", fmt.Sprint(lastWaiter.Add(1)), "BRPOPLPUSH", fmt.Sprint("stage", i), to, "0"})
				}
				write(leader, append(lines, receipt, []string{"RENAME", "rest", "stage0"})...)
				backlogs.Add(1)
			})
			for _, h := range s.hosts {
				clients.repeat(time.Millisecond, func() {
					replies, err := h.node().Read(context.Background(), []fsm.Call{call([]string{"LLEN", "rest"})}, 1)
					if err != nil || string(replies[0]) != string(fsm.Int(1)) {
						s.fail("read", "LLEN at %s: got %q, %v, want 1", h, replies, err)
					}
				})
			}
			follower := s.others(s.leader())[0].node()
			clients.repeat(time.Millisecond, func() {
				if attempts := write(follower, []string{"SET", "session", "v"}); attempts > 1 && backlogs.Load() > 1 {
					s.fail("other keys", "a SET took %d attempts", attempts)
				}
			})
			for backlogs.Load() < 2 && !s.Failed() { // until the leader knows who causes them
				time.Sleep(time.Millisecond)
			}
			dice := s.dice(50)
			for range need.Count(8, 30) {
				time.Sleep(upTo(dice, 10*time.Millisecond))
				if attempts := write(far.nodes, []string{"LREM", "rest", "0", "absent"}); attempts > 1 {
					s.fail("starvation", "a distant LREM took %d attempts", attempts)
				}
			}
			clients.stop()
			t.Logf("%d backlogs", backlogs.Load())
		})
	})
}
