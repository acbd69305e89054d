// The rig has a History, so this test is outside the package.
package events_test

import (
	"testing"
	"time"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
)

// A node of an earlier version is sent no events, because it does not know the RPC.
func TestEventsGoToPeersThatKnowThem(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		old, current := rig.Others["n2"], rig.Others["n3"]
		old.Says.MaxSupported, current.Says.MaxSupported = 2, 3
		old.Answer(rpc.Events, nil)
		current.Answer(rpc.Events, nil)
		rig.Start("n1")
		rig.Timeline.Record(status.Event{At: time.Now(), Kind: status.Admit, Node: "n4"})
		time.Sleep(time.Second)
		if old.Asked(rpc.Events) != 0 || current.Asked(rpc.Events) != 1 {
			t.Errorf("version 2 got %d events and version 3 got %d, want 0 and 1", old.Asked(rpc.Events), current.Asked(rpc.Events))
		}
	})
}
