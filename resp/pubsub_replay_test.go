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
// So does one that has left a little later, because the messages may not have reached its node.
func TestMissedMessageOfNewSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplayBuffer()
		time.Sleep(time.Hour)
		for i := range uint64(recentBytes >> 10) {
			r.add(recentMessage{at: status.Position{Source: "new", Number: i + 1}, payload: make([]byte, 1<<10)})
		}
		time.Sleep(2 * time.Second)
		check := func(away time.Duration, want error) {
			if _, err := r.firstMissed(&resumption{since: time.Now().Add(-away)}); err != want {
				t.Errorf("away for %v: got %v, want %v", away, err, want)
			}
		}
		check(3*time.Second, errMissedEverywhere)
		check(time.Second, errMissed)
		time.Sleep(recentTime)
		check(time.Second, nil)
	})
}

// A message that is too long to be kept displaces no other, and leaves a trace for its own subscribers.
func TestLongMessageIsShed(t *testing.T) {
	r := newReplayBuffer()
	r.started = time.Now().Add(-time.Hour)
	for i, size := range []int{10, 2 * recentBytes, 1 << 20} {
		r.add(recentMessage{at: status.Position{Source: "n1", Number: uint64(i + 1)}, payload: make([]byte, size)})
	}
	first, err := r.firstMissed(&resumption{since: time.Now(), known: map[string]uint64{"n1": 0}})
	if err != nil || first != 1 || len(r.list) != 3 || r.list[0].shed || !r.list[1].shed || r.list[2].shed {
		t.Errorf("got %d messages, of which the replay begins with number %d, %v", len(r.list), first, err)
	}
}
