package leadership

import (
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
)

func reportOf(disk time.Duration, links map[string]time.Duration) probe.Report {
	return probe.Report{DiskReport: rpc.DiskReport{TypicalWrite: disk}, Row: degradation.Row{Disk: disk, Links: links}}
}

// exchangesIn returns how many exchanges a minute of rounds orders.
func exchangesIn(s *rounds, reports map[string]probe.Report, entriesPerRound uint64) (exchanges int) {
	for round := range uint64(time.Minute / degradation.Round) {
		exchanges += s.next(round*entriesPerRound, round*entriesPerRound).Exchanges
		s.add(reports, 1, degradation.Load{})
		time.Sleep(degradation.Round)
	}
	return exchanges
}

// A node of 0.2.0 runs no probes, and its links must not pass for the fastest. Its disk still counts.
func TestRoundsBesideEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far := map[string]time.Duration{"n2": 50 * time.Millisecond, "n3": 50 * time.Millisecond}
		for disk, want := range map[time.Duration]bool{time.Millisecond: false, 50 * time.Millisecond: true} {
			s := newRounds(term, nil)
			old := reportOf(time.Millisecond, nil)
			exchanges := exchangesIn(s, map[string]probe.Report{"n1": reportOf(disk, far), "n2": old, "n3": old}, 10)
			if _, _, slow := s.detector.Of("n1", degradation.StallThreshold); slow != want || exchanges > 0 {
				t.Errorf("with a disk of %v the leader is slow: %v, after %d exchanges", disk, slow, exchanges)
			}
		}
	})
}

func TestProbesAreRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sound := reportOf(time.Millisecond, map[string]time.Duration{})
		sound.Late = []string{"n3"} // which is down
		reports := map[string]probe.Report{"n1": sound, "n2": sound}
		idle, busy := exchangesIn(newRounds(term, nil), reports, 0), exchangesIn(newRounds(term, nil), reports, 10)
		if idle != 15 || busy > 120 || busy < 100 {
			t.Errorf("%d exchanges in an idle minute, and %d in a busy one", idle, busy)
		}
	})
}

func TestHandoverBackoff(t *testing.T) {
	start := time.Now()
	at := func(seconds time.Duration, why string) status.Event {
		return status.Event{At: start.Add(seconds * time.Second), Node: "n2", Previous: "n1", Detail: why}
	}
	for name, test := range map[string]struct {
		events []status.Event
		until  time.Duration
	}{
		"one handover":                        {[]status.Event{at(0, diskSlow)}, 10},
		"any degradation doubles the backoff": {[]status.Event{at(0, diskSlow), at(10, nodeSlow), at(30, linksStalled)}, 70},
		"an operator's handover does not":     {[]status.Event{at(0, diskSlow), at(5, "requested")}, 10},
		"a leader that has lasted resets it":  {[]status.Event{at(0, diskSlow), at(10, nodeSlow), at(100, diskSlow)}, 110},
		"a clock that was ahead is ignored":   {[]status.Event{at(0, diskSlow), at(9000, diskSlow)}, 10},
	} {
		if got := backoffUntil(test.events, slowBackoff, start.Add(time.Hour)).Sub(start); got != test.until*time.Second {
			t.Errorf("%s: got %v, want %v", name, got, test.until*time.Second)
		}
	}
}
