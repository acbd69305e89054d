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
	r := newRecent()
	begun := time.Now()
	for i := range 100_000 {
		r.add(recentMessage{at: status.Position{Source: fmt.Sprint(i), Number: 1}})
	}
	if took := time.Since(begun); took > 5*time.Second {
		need.TooSlow(t, "it took %v", took)
	}
}

// A message is too long to be kept. An agent that was away at that time learns of the loss, also if the source is new to it.
func TestMissedMessageOfNewSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecent()
		time.Sleep(time.Hour)
		r.add(recentMessage{at: status.Position{Source: "new", Number: 1}, payload: make([]byte, recentBytes)})
		time.Sleep(2 * time.Second)
		for away, want := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
			if _, complete := r.missed(nil, away); complete != want {
				t.Errorf("away for %v: complete is %v", away, complete)
			}
		}
	})
}
