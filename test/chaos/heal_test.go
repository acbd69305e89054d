//go:build long && linux

package chaos

import (
	"testing"
	"time"

	"holdfast/test/internal/consistency"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A node that was cut off works again soon after the wires are repaired. It does not wait until the
// kernel sends the lost packets again: the kernel waits longer after each try.
func TestHealedWire(t *testing.T) {
	t.Parallel()
	a := start(t)
	leader, err := a.Leader()
	if err != nil {
		t.Fatal(err)
	}
	victim := a.Others(leader)[0]
	c := a.newClient(victim)
	defer c.Close()
	if _, err := c.Must("SET", "k", "before"); err != nil {
		t.Fatal(err)
	}
	// The client never pauses, so that some packet is always in flight.
	stop, ended := make(chan struct{}), make(chan struct{})
	answered := make(chan time.Time, 1)
	go func() {
		defer close(ended)
		for {
			select {
			case <-stop:
				return
			default:
			}
			begun := time.Now()
			if _, out := c.Do("SET", "k", "v"); out == consistency.Done {
				select {
				case <-answered:
				default:
				}
				answered <- begun
			}
		}
	}()
	cut("cut")(a, []*harness.Node{victim}, nil)
	time.Sleep(17 * time.Second)
	a.repairWires()
	healed := time.Now()
	const soon = 4 * time.Second
	took := time.Duration(0)
	for {
		<-answered
		if took = time.Since(healed); victim.Ready() == nil || took > time.Minute {
			break
		}
	}
	close(stop)
	<-ended
	t.Logf("it works again %v after it can be reached", took)
	if took > time.Minute {
		t.Error("it does not work again")
	} else if took > soon {
		need.TooSlow(t, "it works again only %v after it can be reached, want %v", took, soon)
	}
}
