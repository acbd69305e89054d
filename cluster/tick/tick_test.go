package tick

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPeriodsFallDueTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		time.Sleep(130 * time.Millisecond)
		slow := Next(200 * time.Millisecond)
		time.Sleep(7 * time.Millisecond)
		if a, b := <-Next(100*time.Millisecond), <-slow; !a.Equal(b) || a.Sub(start) != 200*time.Millisecond {
			t.Errorf("ticks after %v and %v, want both after 200ms", a.Sub(start), b.Sub(start))
		}
	})
}

func TestNoTickComesTwice(t *testing.T) {
	for _, early := range []time.Duration{-time.Millisecond, 0, time.Millisecond} {
		if got := Until(time.Unix(1e9, 0).Add(-early), time.Second); got != time.Second+early {
			t.Errorf("%v before a tick, the next is due in %v", early, got)
		}
	}
}
