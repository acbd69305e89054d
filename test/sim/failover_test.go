package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// breakage is something that happens to a leader. most is how long clients of the other nodes may
// wait. Wires take 0.3 ms and disks 1 ms here.
type breakage struct {
	name string
	most time.Duration
	do   func(w *loadedWorld, leader *host)
}

var killed = breakage{"its process is killed", 50 * time.Millisecond, func(_ *loadedWorld, leader *host) { leader.kill(false) }}

// Whatever happens to the leader, each client of the other nodes waits for one reply, no longer
// than the bound. The first election succeeds. Time is virtual, so a busy machine changes nothing.
func TestPauses(t *testing.T) {
	breakages := []breakage{
		killed,
		{"it is stopped", 30 * time.Millisecond, func(w *loadedWorld, leader *host) {
			w.running.Go(func() {
				leader.stop()
				if !slices.ContainsFunc(w.others(leader), func(h *host) bool { return h.node().Status().Role != "follower" }) {
					w.find("%s has stopped, and has told nobody to follow it", leader.name)
				}
			})
		}},
		{"another node is told to lead", 30 * time.Millisecond, func(w *loadedWorld, leader *host) {
			heir := w.others(leader)[0].node()
			w.running.Go(func() { heir.Lead(context.Background()) })
		}},
		{"its power is cut", 480 * time.Millisecond, func(_ *loadedWorld, leader *host) { leader.kill(true) }},
		{"it is paused", 480 * time.Millisecond, func(_ *loadedWorld, leader *host) { leader.pause() }},
		{"it is cut off", 480 * time.Millisecond, func(w *loadedWorld, leader *host) { w.setCut(true, "cut", []*host{leader}) }},
	}
	for _, nodes := range need.Cases(1, 3, 5) {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			withLoad(t, nodes, func(w *loadedWorld) {
				w.network.Level(300 * time.Microsecond)
				for _, b := range breakages {
					w.fail(t, b)
				}
			})
		})
	}
}

// fail breaks the leader, and checks what clients of the other nodes see.
func (w *loadedWorld) fail(t *testing.T, b breakage) {
	t.Helper()
	old, term := w.leader(), w.term()
	b.do(w, old)
	answers, refused, unknown, longest := w.during(time.Second, w.others(old)...)
	t.Logf("%s: the longest wait was %v", b.name, longest)
	if answers == 0 || refused+unknown > 0 || longest > b.most {
		t.Errorf("%s: %d answers, %d refused, %d unknown, the longest wait was %v, want %v", b.name, answers, refused, unknown, longest, b.most)
	}
	if got := w.term(); got != term+1 {
		t.Errorf("%s: the term went from %d to %d", b.name, term, got)
	}
	old.resume()
	w.network.Repair()
	w.Ready()
	w.setSyncLatency(steady, w.hosts...)
	w.during(time.Second) // until everything that was held up has arrived
}

// A connection that the leader gave up during a partition stays open at the follower until TCP's keepalive, and the leader's
// death does not close it. The election must not wait for its end.
func TestKillWithHalfOpenConnections(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		w.network.Level(300 * time.Microsecond)
		w.setCut(true, "cut", w.others(w.leader())[:1])
		time.Sleep(5 * time.Second)
		w.network.LoseCloses()
		w.network.Repair()
		w.Ready()
		time.Sleep(time.Second)
		w.fail(t, killed)
	})
}

// A candidate may die as well. The other nodes have left the election to it. So another one stands
// only when one of raft's own timers has run out. Raft looks every 0.5 to 1 s whether it has heard
// nothing for 0.5 s, so that can take 1.5 s. Those timers can split the vote, which costs up to 1 s more.
func TestCandidateDies(t *testing.T) {
	withLoad(t, 5, func(w *loadedWorld) {
		w.network.Level(300 * time.Microsecond)
		leader := w.leader()
		leader.kill(false)
		candidate := w.candidate()
		candidate.kill(true)
		left := slices.DeleteFunc(w.others(leader), func(h *host) bool { return h == candidate })
		time.Sleep(100 * time.Millisecond) // until the candidate's requests for votes have arrived, if it has sent any
		var term uint64
		for _, h := range left {
			term = max(term, h.node().Status().Term)
		}
		answers, refused, unknown, longest := w.during(3*time.Second, left...)
		t.Logf("the longest wait was %v", longest)
		most := 1600 * time.Millisecond
		if w.term() > term+1 {
			most += time.Second
		}
		if answers == 0 || refused+unknown > 0 || longest > most {
			t.Errorf("%d answers, %d refused, %d unknown, the longest wait was %v, want %v", answers, refused, unknown, longest, most)
		}
	})
}

// candidate waits until a host stands for election.
func (w *loadedWorld) candidate() *host {
	for {
		for _, h := range w.hosts {
			if node := h.node(); node != nil && node.Status().Role == "candidate" {
				return h
			}
		}
		time.Sleep(100 * time.Microsecond)
	}
}

// The winner of an election knows that a crash has caused it, even if it is elected before its own proof of the death.
func TestDistantSuccessorCountsCrash(t *testing.T) {
	for near := range 2 {
		withWorld(t, 3, func(t *testing.T, w *world) {
			w.mustBeReady(t)
			old := w.leader()
			w.place(addresses([]*host{old})[0], 20*time.Millisecond, old, w.others(old)[near])
			time.Sleep(time.Second)
			old.kill(false)
			time.Sleep(time.Second)
			if won := w.leader().node().Measures().Elections; won["crash"] != 1 {
				t.Errorf("the new leader has won %v", won)
			}
		})
	}
}
