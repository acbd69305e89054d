package repair

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// A repair drops this node's keys, takes the leader's state, and adds what this node's own log has since.
func TestRepairReplays(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		q := New(Deps{
			Env: rig.Env, Dir: rig.Dir, Bus: rig.Bus, Peers: rig.Peers, Replica: rig.Replica, Machine: rig.Machine,
			Provenance: newProvenance(rig),
			Restoring: func() func() {
				if _, index, _ := rig.Machine.ReadIndexed(0, 0, nil, fsm.ReadScope{}); index > 0 {
					t.Error("the node keeps its keys while it loads the leader's")
				}
				return func() {}
			},
		})
		var older bytes.Buffer
		leader := rig.Others["n2"].Bus
		leader.RegisterConn(rpc.StateConn, func(conn *bus.Conn, theirs bus.Hello, _ error) error {
			defer conn.Close()
			leader.AnswerHello(conn, theirs, nil)
			_, err := conn.Write(older.Bytes())
			return err
		})
		rig.Start("n2")
		rig.Machine.Snapshot().WriteTo(&older)
		for i := range 20 {
			entry := fsm.AppendRegistration(nil, 1, fmt.Sprint("node", i), 1, 0)
			rig.Machine.Apply(rig.Commit(raft.LogCommand, entry), entry)
			rig.Commit(raft.LogBarrier, nil)
		}
		rig.Replica.MarkDiverged()
		fresh, err := q.fetchState("n2")
		if err != nil {
			t.Fatal(err)
		}
		q.applyVerdict(verdict{index: 1, right: "a", reports: []report{{node: "n2", sum: "a"}}}, "a")
		if !rig.Replica.Diverged() {
			t.Error("a check from before the keys were dropped has ended the quarantine")
		}
		if err := q.replay(fresh); err != nil {
			t.Fatal(err)
		}
		var got, want bytes.Buffer
		fresh.Snapshot().WriteTo(&got)
		rig.Machine.Snapshot().WriteTo(&want)
		if got.String() != want.String() {
			t.Errorf("the state is %q, want %q", &got, &want)
		}
	})
}
