//go:build long

package migrate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/test/internal/history"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// One victim is killed in every phase, while clients of three agents record their history.
func TestMigrateHistories(t *testing.T) {
	for _, victim := range []string{"node", "agent", "command", "source connection"} {
		t.Run(victim, func(t *testing.T) {
			s := newStage(t)
			agents := []*harness.Node{s.agent(1), s.agent(2), s.agent(3)}
			recorder := history.Recorder{Keys: 4, Turn: 2 * time.Second, Rest: 5 * time.Millisecond, Seed: harness.Seed(t)}
			for _, a := range agents {
				recorder.Addrs = append(recorder.Addrs, a.Addr, a.Addr)
			}
			var operations []porcupine.Operation
			stop, recorded := make(chan struct{}), make(chan error, 1)
			go func() {
				var err error
				operations, err = recorder.Run(stop)
				recorded <- err
			}()
			counted := 0
			serves := func() { // a counter that spans all phases
				for _, a := range agents {
					for range 20 {
						wait.For(t, func() error { _, err := a.Do("GET", "counter"); return err })
						counted++
						if got := suite.MustDo(t, a, "INCR", "counter"); got != int64(counted) {
							t.Fatalf("the counter is %v, want %d", got, counted)
						}
						time.Sleep(5 * time.Millisecond)
					}
				}
			}
			var dead *harness.Node
			kill := func(c *command) {
				switch victim {
				case "node":
					var err error
					if dead, err = s.cluster.Leader(); err != nil {
						t.Fatal(err)
					}
					dead.Kill()
				case "agent":
					dead = agents[0]
					dead.Kill()
					dead.Start() // so that one starts in each phase, too
				case "command":
					if c != nil {
						c.Process.Kill()
					}
				default:
					s.cut()
				}
			}
			heal := func() {
				if err := s.cluster.Start(); err != nil {
					t.Fatal(err)
				}
				if victim == "source connection" {
					time.Sleep(1100 * time.Millisecond) // or else a write may meet a broken connection, and be uncertain
				}
				serves()
			}

			serves()
			kill(nil)
			heal()

			start, release := s.stall(inFirstCopy, "start")
			serves()
			kill(start)
			release()
			if victim == "command" {
				s.migrate("switch").fails("first copy is incomplete")
				start = s.migrate("start")
			}
			start.succeeds("Copied")
			heal()

			follow, release := s.stall([]string{"\r\nSSCAN\r\n", "\r\nSSCAN\r\n", "\r\nSSCAN\r\n"}, "start", "--follow")
			kill(follow)
			release()
			heal()
			if victim == "command" {
				s.migrate("start").succeeds()
			}
			wait.For(t, func() error {
				if status := s.migrate("status").succeeds(); !strings.Contains(status, "copied") {
					return fmt.Errorf("status: %s", status)
				}
				return nil
			})

			first, release := s.stall(inHold, "switch", "--hold", "3s")
			kill(first)
			release()
			t.Log(first.result())
			heal() // whether it has switched or not, nobody stays held
			s.migrate("switch", "--hold", "10s").succeeds("witched")
			if victim != "command" {
				follow.succeeds()
			}
			serves()
			kill(nil)
			heal()

			back, release := s.stall(beforeHold, "back", "--hold", "3s")
			kill(back)
			release()
			t.Log(back.result())
			heal()
			s.migrate("back", "--hold", "10s").succeeds(" back")
			serves()
			s.migrate("start").succeeds()
			s.migrate("switch", "--hold", "10s").succeeds("Switched")
			s.redis.Kill()
			serves()

			close(stop)
			if err := <-recorded; err != nil {
				t.Fatal(err)
			}
			if err := history.Check(operations, 2*time.Minute); err != nil || len(operations) < 1000 {
				t.Fatalf("%d operations: %v", len(operations), err)
			}
			t.Logf("%d operations are linearizable", len(operations))
			s.dial(s.cluster.Nodes[0]).says("GET counter", fmt.Sprint(counted))
		})
	}
}

// A command that was superseded changes nothing when it goes on, and a hold that is too long ends.
func TestMigrateStalledCommands(t *testing.T) {
	s := newStage(t)
	a := s.agent(1)
	c := s.dial(a)
	c.says("SET k 1", "OK")
	s.migrate("start").succeeds()

	slow, release := s.stall(inHold, "switch", "--hold", "2s")
	c.says("INCR k", "2")
	slow.fails("gave up", "longer than --hold")
	release()
	s.dial(s.redis).says("GET k", "2")

	early, releaseHold := s.stall(beforeHold, "switch", "--hold", "1m")
	copier, releaseCopy := s.stall(inFirstCopy, "start")
	s.migrate("start").succeeds()
	a.Pause() // it misses the switch
	s.migrate("switch", "--hold", "1m").succeeds("Switched")
	s.dial(s.cluster.Nodes[0]).says("INCR k", "3", "SET new x", "OK")
	releaseHold()
	releaseCopy()
	early.fails("taken over")
	copier.fails("taken over")
	c.send("INCR k")
	a.Resume()
	c.gets("4")
	c.says("GET new", "x")
}
