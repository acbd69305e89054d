package overlap

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"holdfast/fsm/wire"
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
		{1300, 50, 900, "batched"}, // an entry for each request would need more than one processor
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
	if got := m.Wakeup(10, time.Second, time.Second); got != (Wakeup{maxWakeupRun, maxWakeupWait}) {
		t.Errorf("during a snapshot: %v", got)
	}
	if got := m.Wakeup(10_000, 200*time.Millisecond, 0); got.Run > 21*usec || got.Wait > usec {
		t.Errorf("under load: %v", got)
	}
}

// Random arrivals at a steady rate switch the mode once at most, wherever that rate lies, and a burst switches it within 0.1 s.
func TestModeFollowsLoad(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	for steady := 500.0; steady < 4000; steady *= 1.1 {
		var m Meter
		now := time.Unix(0, 0)
		path := Path{Trip: 1000 * usec, Wakeup: Wakeup{Run: 25 * usec}}
		plan := Plan{}.Next(path)
		load := func(rate float64, lasts time.Duration) (switches int) {
			for end := now.Add(lasts); now.Before(end); now = now.Add(time.Duration(dice.ExpFloat64() * 1e9 / rate)) {
				path.Rate = m.Rate(1, now)
				was := plan.Mode()
				if plan = plan.Next(path); plan.Mode() != was {
					switches++
				}
			}
			return switches
		}
		if switches := load(steady, 30*time.Second); switches > 1 {
			t.Errorf("%d switches at %.0f requests a second", switches, steady)
		}
		if load(12_000, 100*time.Millisecond); plan.Pipelined {
			t.Errorf("in a burst: %+v", plan)
		}
		if load(100, time.Second); !plan.Pipelined {
			t.Errorf("after a burst: %+v", plan)
		}
	}
}

func FuzzPlan(f *testing.F) {
	var e wire.Encoder
	want := Plan{Path: Path{Trip: 1, Fsync: 2, Wakeup: Wakeup{3, 4}, Rate: 5}, Distant: true}
	want.Encode(&e)
	if got := DecodePlan(&wire.Decoder{Buf: e.Buf}); got != want {
		f.Errorf("got %+v, want %+v", got, want)
	}
	f.Add(e.Buf)
	f.Fuzz(func(t *testing.T, message []byte) {
		if plan := DecodePlan(&wire.Decoder{Buf: message}); plan.Reads() < 1 || plan.Batches().Window < 1 {
			t.Errorf("%+v lets nothing pass", plan)
		}
	})
}
