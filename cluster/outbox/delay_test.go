package outbox

import (
	"testing"
	"testing/synctest"
	"time"
)

// The last entry had four senders and took 8 ms. Now senders come after the times in comes.
func TestBatchDelay(t *testing.T) {
	const ms = time.Millisecond
	tests := []struct {
		name  string
		idle  time.Duration // since the last entry
		comes []time.Duration
		want  time.Duration
	}{
		{"all wait already", 0, []time.Duration{0, 0, 0, 0}, 0},
		{"more than all", 0, []time.Duration{0, 0, 0, 0, 0}, 0},
		{"the last of them decides", 0, []time.Duration{0, 1 * ms, 2 * ms, 3 * ms}, 3 * ms},
		{"nobody comes", 0, nil, 2 * ms},
		{"some have gone", 0, []time.Duration{0, 1 * ms}, 4 * ms},
		{"they come one by one, but too slowly", 0, []time.Duration{0, 0, 3 * ms, 4 * ms}, 2 * ms},
		{"the first is back late", 14 * ms, []time.Duration{0, 1 * ms, 3 * ms, 5 * ms}, 5 * ms},
		{"a lone command in a quiet cluster", 20 * ms, []time.Duration{0}, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				outbox := New(time.Second, 1<<20, nil)
				wake := make(chan struct{}, 1)
				outbox.wake = func() { wake <- struct{}{} }
				come := func() {
					outbox.mu.Lock()
					outbox.waiting = append(outbox.waiting, &group{})
					enough := len(outbox.waiting) >= outbox.minWaiting
					outbox.mu.Unlock()
					if enough {
						outbox.wake()
					}
				}
				start := time.Now()
				time.Sleep(8 * ms)
				var g Delay
				g.Answered(4, start)
				time.Sleep(test.idle)
				for _, after := range test.comes {
					if after == 0 {
						outbox.waiting = append(outbox.waiting, &group{})
					} else {
						time.AfterFunc(after, come)
					}
				}
				begun := time.Now()
				g.Wait(outbox.WakeAt, wake)
				if got := time.Since(begun); got != test.want {
					t.Errorf("waited %v, want %v", got, test.want)
				}
				time.Sleep(time.Second) // the rest of the senders come
			})
		})
	}
}

// Many senders get a longer timeout, but the limit is the same.
func TestDelayOfMany(t *testing.T) {
	const took = 8 * time.Millisecond
	for gap, want := range map[time.Duration]time.Duration{took / 2: 2 * took, time.Hour: took} {
		synctest.Test(t, func(t *testing.T) {
			var d Delay
			begun := time.Now()
			d.Answered(50, begun.Add(-took))
			d.Wait(func(int) int { return 1 + int(time.Since(begun)/gap) }, nil)
			if got := time.Since(begun); got != want {
				t.Errorf("a sender every %v: waited %v, want %v", gap, got, want)
			}
		})
	}
}
