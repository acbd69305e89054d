package sim

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/internal/consistency"
	"holdfast/test/kit/need"
)

// A follower with a slow disk slows nobody down, not even its own clients: writes are as fast as
// the majority. All wires have the same delay here, so that it does not matter which nodes are the
// majority. It is short, because a distant follower with a sound disk is faster than that.
func TestSlowFollower(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		leader, term := w.leader(), w.term()
		w.network.Level(75 * time.Microsecond)
		for _, h := range w.hosts {
			h.wakeup.Store(int64(slowWakeup)) // with processors that cost nothing, any node is distant
		}
		w.hurry()
		for _, follower := range need.Cases(1, w.others(leader)...) {
			const spell = 2 * time.Second
			w.during(spell)
			without := w.answered()
			w.setSyncLatency(20*time.Millisecond, follower)
			_, refused, unknown, longest := w.during(spell)
			with := w.answered()
			w.setSyncLatency(steady, follower)
			t.Logf("%s is slow: %v answers, without that %v; the longest wait was %v", follower.name, with, without, longest)
			if refused+unknown > 0 || longest > 50*time.Millisecond {
				t.Errorf("%d refused, %d unknown, the longest wait was %v", refused, unknown, longest)
			}
			for i := range with {
				if float64(with[i]) < 0.9*float64(without[i]) {
					t.Errorf("%s is slow: clients of %s had %d answers, without that %d", follower.name, w.hosts[i].name, with[i], without[i])
				}
			}
		}
		if w.leader() != leader || w.term() != term {
			t.Errorf("it is %s that leads in term %d, it was %s in term %d", w.leader().name, w.term(), leader.name, term)
		}
	})
}

// A leader with a full disk hands over leadership. If all disks are full, writes are refused and
// reads go on. When there is room again, writes work without a restart.
func TestFullDisk(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		old, term := w.leader(), w.term()
		w.full(true, old)
		answers, refused, unknown, longest := w.during(10 * time.Second)
		t.Logf("the leader's disk is full: %d answers, the longest wait was %v", answers, longest)
		if answers < 500 || refused+unknown > 0 || longest > 500*time.Millisecond {
			t.Errorf("%d answers, %d refused, %d unknown, the longest wait was %v", answers, refused, unknown, longest)
		}
		if w.leader() == old || w.term() != term+1 {
			t.Errorf("it is %s that leads in term %d, it was %s in term %d", w.leader().name, w.term(), old.name, term)
		}
		if err := old.node().Ready(); err == nil || !strings.Contains(err.Error(), "the disk is full") {
			t.Errorf("a node with a full disk is ready: %v", err)
		}

		w.full(true, w.hosts...)
		w.during(10 * time.Second)
		term = w.term()
		answers, refused, unknown, longest = w.during(10 * time.Second)
		t.Logf("all disks are full: %d refused, the longest wait was %v", refused, longest)
		if answers > 0 || unknown > 0 || refused < 100 || longest > time.Second || w.term() != term {
			t.Errorf("all disks are full: %d answers, %d refused, %d unknown, the longest wait was %v; term %d, then %d", answers, refused, unknown, longest, term, w.term())
		}
		for _, h := range w.hosts {
			began := time.Now()
			if value, out := w.newClient(h).Do("GET", w.hosts[0].name+"0"); out != consistency.Done || value == nil || time.Since(began) > time.Second {
				t.Errorf("all disks are full: a read on %s has outcome %v after %v", h.name, out, time.Since(began))
			}
		}

		w.full(false, w.hosts...)
		w.during(15 * time.Second)
		if answers, refused, unknown, _ = w.during(5 * time.Second); answers < 250 || refused+unknown > 0 {
			t.Errorf("there is room again: %d answers, %d refused, %d unknown", answers, refused, unknown)
		}
	})
}

// Only a log entry makes an expiry final, and full disks take none. So a read that meets an expired
// key is refused at once and with that cause, at nodes and at agents. The reads beside it are answered.
func TestFullDisksAndExpiredKeys(t *testing.T) {
	// These nodes do not compare their states, which takes entries that would make the expiry final.
	withStatusCheck(t, 3, rand.New(rand.NewPCG(1, 0)), func(w *statusCheck) {
		if err := w.startAgents(1); err != nil {
			t.Error(err)
			return
		}
		stores := map[string]store{"the agent": w.agents[0].agent}
		for _, h := range w.hosts {
			stores[h.name] = h.node()
		}
		c := w.newClient(w.hosts[0])
		c.Do("SET", "live", "v")
		c.Do("SET", "expired", "v", "EX", "15")
		w.full(true, w.hosts...)
		for range 200 { // they use up the room that the log has reserved
			c.Do("SET", "filler", strings.Repeat("x", 1000))
		}
		time.Sleep(15 * time.Second)

		live, expired := call([]string{"GET", "live"}), call([]string{"GET", "expired"})
		calls := []fsm.Call{live, expired, live}
		refusal := "-CLUSTERDOWN " + cluster.ErrDiskFull.Error() + "\r\n"
		for name, s := range stores {
			began := time.Now()
			replies, err := s.Read(context.Background(), calls, 1<<20)
			if got := fmt.Sprintf("%s", replies); err != nil || got != "[$1\r\nv\r\n "+refusal+" $1\r\nv\r\n]" {
				t.Errorf("a pipeline at %s: %q, %v", name, got, err)
			}
			replies, err = s.Read(context.Background(), calls, math.MaxInt)
			if err != cluster.ErrDiskFull {
				t.Errorf("a transaction at %s: %q, %v", name, replies, err)
			}
			if waited := time.Since(began); waited > time.Second {
				t.Errorf("the reads at %s took %v", name, waited)
			}
		}

		w.full(false, w.hosts...)
		time.Sleep(15 * time.Second)
		for name, s := range stores {
			replies, err := s.Read(context.Background(), calls, 1<<20)
			if got := fmt.Sprintf("%s", replies); err != nil || got != "[$1\r\nv\r\n $-1\r\n $1\r\nv\r\n]" {
				t.Errorf("there is room again at %s: %q, %v", name, got, err)
			}
		}
	})
}
