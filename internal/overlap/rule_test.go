package overlap

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

const usec = time.Microsecond

func TestModes(t *testing.T) {
	for _, test := range []struct {
		trip, run time.Duration
		rate      float64
		want      string
	}{
		{0, 0, 0, "nearby"},
		{100, 25, 0, "nearby"},
		{100, 25, 50_000, "nearby"},
		{480, 25, 300, "pipelined"},
		{550, 55, 300, "pipelined"},
		{1000, 25, 12_000, "batched"},
		{20_000, 60, 1e6, "pipelined"},
	} {
		for _, from := range []Plan{{}, {Distant: true}, {Distant: true, Pipelined: true}} {
			got := from.Next(Path{Trip: test.trip * usec, Wakeup: Wakeup{Run: test.run * usec}, Rate: test.rate})
			if got.Mode() != test.want {
				t.Errorf("%s after %s for %+v, want %s", got.Mode(), from.Mode(), got.Path, test.want)
			}
		}
	}
}

// However close a path is to a threshold, noise of 8 % in each measurement and any wait for processors bring no mode back.
func TestRuleDoesNotOscillate(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	upTo := func(most float64) float64 { return math.Pow(most, dice.Float64()) }
	noisy := func(value float64) float64 { return value * (0.92 + 0.16*dice.Float64()) }
	for range 5000 {
		trip, run, rate := upTo(1e5)*1e3, upTo(60)*1e3, upTo(1e5)
		var plan Plan
		left := map[string]bool{}
		for range 50 {
			wakeup := Wakeup{Run: time.Duration(noisy(run)), Wait: time.Duration(upTo(1e6))}
			next := plan.Next(Path{Trip: time.Duration(noisy(trip)), Fsync: time.Duration(upTo(1e9)), Wakeup: wakeup, Rate: noisy(rate)})
			if left[next.Mode()] {
				t.Fatalf("back to %s: %+v", next.Mode(), next)
			}
			left[plan.Mode()] = next.Mode() != plan.Mode()
			plan = next
			entries := plan.Entries()
			if entries.Window < 1 || entries.Window > MaxWrites || entries.Burst < 0 || plan.Reads() < 1 || plan.Reads() > MaxReads {
				t.Fatalf("%+v allows %+v and %d reads", plan, entries, plan.Reads())
			}
		}
	}
}

func TestMeter(t *testing.T) {
	var m Meter
	if got := m.Wakeup(0, 0, 0); got != UsualWakeup() {
		t.Errorf("without statistics: %v", got)
	}
	if got := m.Wakeup(10, time.Second, time.Second); got != (Wakeup{longestRun, longestWait}) {
		t.Errorf("during a snapshot: %v", got)
	}
	if got := m.Wakeup(10_000, 200*time.Millisecond, 0); got.Run > 21*usec || got.Wait > usec {
		t.Errorf("under load: %v", got)
	}
	m.Rate(5000, time.Second)
	m.Rate(0, time.Second)
	if got := m.Rate(1, time.Second); got < 4900 {
		t.Errorf("after a break: %v", got)
	}
	for range 15 {
		m.Rate(10, time.Second)
	}
	if got := m.Rate(10, time.Second); got > 20 {
		t.Errorf("after the load: %v", got)
	}
}
