package resp

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/test/kit/need"
)

// Every agent is a source of messages, and anybody can pose as many agents. A new source costs the same, however many there
// are.
func TestManySources(t *testing.T) {
	need.Quiet(t)
	r := newReplayBuffer()
	begun := time.Now()
	for i := range 100_000 {
		r.add(recentMessage{at: status.Position{Source: fmt.Sprint(i), Number: 1}})
	}
	if took := time.Since(begun); took > 5*time.Second {
		need.TooSlow(t, "it took %v", took)
	}
}

// Messages are too many to be kept. An agent that was away at that time learns of the loss, also if the source is new to it.
func TestMissedMessageOfNewSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplayBuffer()
		time.Sleep(time.Hour)
		for i := range uint64(recentBytes >> 10) {
			r.add(recentMessage{at: status.Position{Source: "new", Number: i + 1}, payload: make([]byte, 1<<10)})
		}
		time.Sleep(2 * time.Second)
		for away, want := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
			if _, complete := r.missed(nil, away); complete != want {
				t.Errorf("away for %v: complete is %v", away, complete)
			}
		}
	})
}

// A message that is too long to be kept displaces no other, and leaves a trace for its own subscribers.
func TestLongMessageIsShed(t *testing.T) {
	r := newReplayBuffer()
	r.started = time.Now().Add(-time.Hour)
	for i, size := range []int{10, 2 * recentBytes, 1 << 20} {
		r.add(recentMessage{at: status.Position{Source: "n1", Number: uint64(i + 1)}, payload: make([]byte, size)})
	}
	missed, complete := r.missed(map[string]uint64{"n1": 0}, 0)
	if !complete || len(missed) != 3 || missed[0].shed || !missed[1].shed || missed[2].shed {
		t.Errorf("got %d messages, and complete is %v", len(missed), complete)
	}
}
