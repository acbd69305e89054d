//go:build long

package sim

import (
	"testing"
	"time"
)

// What a stalled disk does:
//
//   - If it is a follower's, nobody has to wait, not even the follower's clients.
//   - If it is the leader's, another node leads, and the clients of the old leader go on.
//   - If all disks have stalled, the leader stays.
func TestStalledDisk(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		old, term := w.leader(), w.term()
		w.setSyncLatency(10*time.Second, w.others(old)[0])
		answers, refused, unknown, longest := w.during(10 * time.Second)
		t.Logf("a follower's disk has stalled: %d answers, the longest wait was %v", answers, longest)
		if answers < 750 || refused+unknown > 0 || longest > 500*time.Millisecond || w.term() != term {
			t.Errorf("%d answers, %d refused, %d unknown, the longest wait was %v; term %d, then %d", answers, refused, unknown, longest, term, w.term())
		}
		w.setSyncLatency(steady, w.hosts...)
		w.during(15 * time.Second)

		w.setSyncLatency(10*time.Second, old)
		answers, refused, unknown, longest = w.during(20 * time.Second)
		t.Logf("the leader's disk has stalled: %d answers, the longest wait was %v", answers, longest)
		if answers < 1500 || refused+unknown > 0 || longest > 3*time.Second {
			t.Errorf("%d answers, %d refused, %d unknown, the longest wait was %v", answers, refused, unknown, longest)
		}
		if now := w.leader(); now == old {
			t.Error("it leads still")
		} else if got := w.term(); got != term+1 {
			t.Errorf("another leads in term %d, want %d", got, term+1)
		}
		w.setSyncLatency(steady, w.hosts...)
		w.during(20 * time.Second)

		// The leader's disk is the first, and then no more entries come. So the others have no write in progress, and
		// know only by a probe that their disks have stalled, too.
		term = w.term()
		for range 3 {
			w.setSyncLatency(2*time.Second, w.leader())
			time.Sleep(50 * time.Millisecond)
			w.setSyncLatency(2*time.Second, w.hosts...)
			time.Sleep(2 * time.Second)
			w.setSyncLatency(steady, w.hosts...)
			if _, refused, unknown, longest = w.during(10 * time.Second); refused+unknown > 0 || longest < time.Second {
				t.Errorf("all disks have stalled: %d refused, %d unknown, the longest wait was %v", refused, unknown, longest)
			}
			if got := w.term(); got != term {
				t.Fatalf("all disks stood still, and the term went from %d to %d", term, got)
			}
		}
	})
}

// A leader hands over leadership if its disk is slow for long. It does not if another disk is as
// slow. Leadership does not go back and forth.
func TestSlowDisk(t *testing.T) {
	withLoad(t, 3, func(w *loadedWorld) {
		const slow = 60 * time.Millisecond
		old, term := w.leader(), w.term()
		before, _, _, _ := w.during(5 * time.Second)
		w.setSyncLatency(slow, old)
		_, refused, unknown, longest := w.during(20 * time.Second)
		after, _, _, _ := w.during(5 * time.Second)
		t.Logf("in 5 s %d answers before and %d after; the longest wait was %v", before, after, longest)
		if w.leader() == old || w.term() != term+1 {
			t.Errorf("it is %s that leads in term %d, it was %s in term %d", w.leader().name, w.term(), old.name, term)
		}
		if refused+unknown > 0 || longest > time.Second || after < before/2 {
			t.Errorf("%d refused, %d unknown, the longest wait was %v", refused, unknown, longest)
		}
		for _, as := range [][]*host{w.hosts, {w.leader(), old}} {
			term := w.term()
			w.setSyncLatency(steady, w.hosts...)
			w.setSyncLatency(slow, as...)
			if w.during(30 * time.Second); w.term() != term {
				t.Errorf("%d disks are slow, and the term went from %d to %d", len(as), term, w.term())
			}
		}
	})
}
