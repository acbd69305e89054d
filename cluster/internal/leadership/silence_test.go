package leadership

import (
	"testing"
	"time"
)

func TestSilence(t *testing.T) {
	const (
		tick  = time.Second / silenceChecks
		least = 3 * time.Second / 4
	)
	var s silenceDetector
	var now, contact time.Time
	hear := func() { contact = now }
	// quietFor returns how long the leader has to be silent from now on until that is too long.
	quietFor := func() (d time.Duration) {
		hear()
		for !s.update("a", contact, now) {
			now = now.Add(tick)
			if d += tick; d > time.Minute {
				t.Fatal("never too long")
			}
		}
		return d
	}
	between := func(what string, got, least, most time.Duration) {
		t.Helper()
		if got < least || got > most {
			t.Errorf("%s: silent after %v, want %v to %v", what, got, least, most)
		}
	}
	begin := func() {
		s, now = silenceDetector{timeout: time.Second}, time.Unix(1e9, 0)
		hear()
	}
	beats := func(n, every int) {
		for i := range n * every {
			if now = now.Add(tick); i%every == 0 {
				hear()
			}
			if s.update("a", contact, now) {
				t.Fatalf("silent with a heartbeat every %v", time.Duration(every)*tick)
			}
		}
	}

	begin()
	beats(50, 2)
	between("regular heartbeats", quietFor(), least-2*tick, least+2*tick)

	begin()
	beats(50, 8)
	between("seldom heartbeats", quietFor(), 13*tick, 17*tick)

	begin()
	beats(1, 2)
	now = now.Add(time.Hour) // this process was stopped
	if s.update("a", contact, now) {
		t.Error("silent while this process did not run")
	}

	begin()
	beats(2, 9)
	beats(10*gapDecay, 2)
	between("one gap long ago", quietFor(), least-2*tick, least+2*tick)

	begin()
	for range 100 { // this node leads
		now = now.Add(tick)
		s.update("", contact, now)
	}
	hear() // raft sets LastContact when a node stops leading
	s.update("", contact, now)
	beats(50, 2)
	between("a node that has led", quietFor(), least-2*tick, least+2*tick)

	begin()
	s.roundTrip = time.Second / 8
	between("a slow network", quietFor(), 7*time.Second/8, 7*time.Second/8+2*tick)

	begin()
	beats(1, 2)
	quietFor()
	if s.update("", contact, now) || s.isSilent("", contact) {
		t.Error("silent without a leader")
	}
	if s.update("b", contact, now) {
		t.Error("another leader is silent from the start")
	}
	hear()
	if s.isSilent("a", contact) || s.isSilent("b", now.Add(tick)) {
		t.Error("a leader that has been heard is silent")
	}
}

// Fewer checks of a leader that is heard do not delay the verdict, whenever it falls silent.
func TestCalmChecks(t *testing.T) {
	const timeout, heard = time.Second, 10 * time.Second
	for last := heard; last < heard+timeout; last += 7 * time.Millisecond {
		s, start := silenceDetector{timeout: timeout}, time.Unix(1e9, 0)
		var now time.Duration
		checks := 0
		for ; !s.update("a", start.Add(min(now, last)), start.Add(now)); now += s.wait() {
			if now < heard {
				checks++
			}
		}
		if took, limit := now-last, 3*timeout/4; took < limit || took > limit+timeout/silenceChecks || checks > 10*calmChecks {
			t.Fatalf("silent after %v, with %d checks while the leader was heard", took, checks)
		}
	}
}
