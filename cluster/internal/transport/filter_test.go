package transport

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/replica"
)

// An answer with an impossible term does not reach raft.
func TestImpossibleAnswers(t *testing.T) {
	if err := checkTerm(nil, maxNumber+1); !errors.Is(err, errNumber) {
		t.Errorf("the last term: %v", err)
	}
	if err := checkTerm(nil, maxNumber); err != nil {
		t.Errorf("a term that is possible: %v", err)
	}
}

// newTransport returns a transport behind which no raft takes the requests.
func newTransport(t *testing.T, rig *parttest.Rig) *Transport {
	transport := New(Deps{Env: rig.Env, Dir: rig.Dir, Bus: rig.Bus, Peers: rig.Peers, Group: rig.Group, Leader: rig.Leader,
		Replica: rig.Replica, Versions: rig.Versions, Forks: rig.Forks, Machine: rig.Machine})
	transport.Start()
	t.Cleanup(transport.Stop)
	return transport
}

// However far a node is behind, raft passes on only as much as it has room for. Entries that are not
// for the machine do not count, or a node could wait for ever.
func TestCommitInSteps(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		f := newTransport(t, rig).filter
		rig.Start("n2")
		wantStep := func(want uint64) {
			t.Helper()
			request := &raft.AppendEntriesRequest{LeaderCommitIndex: 1 << 40}
			f.commitInSteps(request)
			if request.LeaderCommitIndex != want {
				t.Errorf("the step ends at %d, want %d", request.LeaderCommitIndex, want)
			}
		}
		noop := rig.Commit(raft.LogNoop, nil)
		wantStep(noop + maxUnapplied)
		const size = 1 << 20
		rig.Commit(raft.LogCommand, make([]byte, size))
		wantStep(rig.Machine.Index() + maxUnapplied)
		for range maxUnappliedBytes / size { // committed entries are in memory until they are applied
			rig.Commit(raft.LogCommand, make([]byte, size))
		}
		wantStep(noop + maxUnappliedBytes/size)
	})
}

// Raft's own commit index is never far ahead, so the filter notes the leader's. A heartbeat has none.
func TestLeaderCommitShowsBacklog(t *testing.T) {
	parttest.Run(t, 2, func(t *testing.T, rig *parttest.Rig) {
		transport := newTransport(t, rig)
		rig.Start("n2")
		for _, commit := range []uint64{10 * replica.BehindEntries, 0} {
			go transport.Deliver(t.Context(), &raft.AppendEntriesRequest{LeaderCommitIndex: commit})
			<-transport.Consumer()
			if !rig.Replica.Behind(1) {
				t.Errorf("not behind after the commit index %d", commit)
			}
		}
	})
}

// A request that mixes two logs can have rising terms, so its receiver cannot always tell.
func TestDeposedLeaderSendsNoEntries(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		transport := newTransport(t, rig)
		rig.Start("n1")
		rig.Elect("n1", 5)
		request := &raft.AppendEntriesRequest{Term: 5, Entries: []*raft.Log{{Index: 1, Term: 2, Type: raft.LogNoop}}}
		if err := transport.prepare(request); err != nil {
			t.Errorf("as the leader: %v", err)
		}
		rig.Elect("n2", 6)
		if err := transport.prepare(request); err != raft.ErrLeadershipLost {
			t.Errorf("after its term: %v", err)
		}
	})
}
