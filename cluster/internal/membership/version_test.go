package membership

import (
	"context"
	"testing"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/fsm"
)

// replaying is the quorum, the proposer and the bootstrap coordinator of a leader that has yet to apply its log.
type replaying struct {
	standIn
	machine  *fsm.Machine
	proposed int
}

func (r *replaying) CatchUp(context.Context) error {
	r.machine.Apply(1, fsm.Stamp(fsm.AppendFormed(nil, 1, "cluster"), fsm.LatestVersion-1))
	return nil
}

func (r *replaying) ProposeAndWait(func(fsm.Millis) []byte) error {
	r.proposed++
	return nil
}

func (r *replaying) Notify()                    {}
func (r *replaying) Followers() []bus.Hello     { return nil }
func (r *replaying) BootstrapUsers() *fsm.Users { return nil }

// After a restart of all nodes, one can lead before it knows that the cluster has formed. It must not raise the version as
// it would for a new cluster.
func TestRestartedClusterIsNotNew(t *testing.T) {
	for name, act := range map[string]func(*Manager) error{
		"formation": (*Manager).declareFormed,
		"admission": func(m *Manager) error {
			return m.admit(bus.Hello{NodeID: "n1", MaxSupported: uint64(fsm.LatestVersion)})
		},
	} {
		parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
			rig.Elect("n1", parttest.Term)
			m, log := newManager(rig, standIn{}), &replaying{standIn: standIn{noQuorum: base.ErrNotLeader}, machine: rig.Machine} // the admission ends at the quorum
			m.Index, m.Proposer, m.Bootstrap = log, log, log
			if err := act(m); log.proposed > 0 {
				t.Errorf("%s: %v, with %d entries", name, err, log.proposed)
			}
		})
	}
}
