// Package parttest lets a test run one part of a node (a package in cluster/internal) without a cluster. The lowest
// parts are real, and run on a virtual network and disk. Raft and the other nodes are scripted, so the test decides
// every term, response and silence.
package parttest

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/events"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/offer"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/probe"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/version"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
	"holdfast/test/kit/wait"
)

// Rig holds the real lower-level parts of the node under test, n1, together with its scripted Raft and peers.
type Rig struct {
	Env        *base.Env
	Dir        *datadir.Dir
	Bus        *bus.Bus
	Peers      *bus.Peers
	Group      *consensus.Group
	Leader     *route.Leader
	Distance   *route.Distance
	Machine    *fsm.Machine
	Replica    *replica.Replica
	Versions   *version.Tracker
	Forks      *forkguard.Guard
	PeerStatus *peerstatus.Tracker
	Timeline   *events.SharedTimeline
	Probes     *probe.Runner
	Offers     *offer.Ledger

	Raft     *Raft
	Others   map[string]*Peer // the scripted peers, by id: n2, n3 and so on
	Failures chan error       // receives the first error passed to Env.Fail

	t    *testing.T
	lan  *virtual.Network
	self *Peer
}

// ClusterID and Term are the cluster id and Raft term of every node in a Rig, unless the test changes them.
const (
	ClusterID        = "c"
	Term      uint64 = 5
)

// Run runs a test in virtual time, with a Rig of the given number of voters. The test creates the part under test, and
// then calls Rig.Start.
func Run(t *testing.T, voters int, test func(*testing.T, *Rig)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // let the remaining timers expire
		test(t, newRig(t, voters))
	})
}

func newRig(t *testing.T, voters int) *Rig {
	r := &Rig{t: t, Machine: fsm.New(), Others: map[string]*Peer{}, Failures: make(chan error, 1), Raft: &Raft{}}
	r.lan = virtual.NewNetwork(rand.New(rand.NewPCG(need.Seed(t), 0)))
	r.lan.Level(100 * time.Microsecond)
	r.openDir()
	r.self = r.newVoter(1)
	for i := 2; i <= voters; i++ {
		p := r.newVoter(i)
		r.Others[p.Says.NodeID] = p
	}
	r.Env, r.Bus = r.self.Bus.Env, r.self.Bus
	r.Peers = bus.NewPeers(bus.PeersDeps{Env: r.Env, Bus: r.Bus})
	t.Cleanup(r.Peers.Close)
	r.Group = consensus.New(consensus.Deps{Env: r.Env, Dir: r.Dir})
	r.Group.Publish(r.Raft)
	r.Leader = route.NewLeader(route.LeaderDeps{Env: r.Env, Bus: r.Bus, Peers: r.Peers})
	r.Distance = route.NewDistance(route.DistanceDeps{Env: r.Env, Peers: r.Peers, Group: r.Group, Leader: r.Leader, OwnWrite: r.Dir.Health.TypicalWrite})
	r.Replica = replica.New(replica.Deps{Env: r.Env, Dir: r.Dir, Leader: r.Leader, Machine: r.Machine})
	r.Versions = version.New(version.Deps{Env: r.Env, Dir: r.Dir, Peers: r.Peers, Group: r.Group, Machine: r.Machine, Clock: func() int64 { return 1 }})
	r.Forks = forkguard.New(forkguard.Deps{Env: r.Env, Dir: r.Dir, Group: r.Group, Leader: r.Leader})
	r.PeerStatus = peerstatus.New(peerstatus.Deps{
		Env: r.Env, Dir: r.Dir, Bus: r.Bus, Peers: r.Peers, Group: r.Group, Replica: r.Replica, Forks: r.Forks, Machine: r.Machine,
	})
	r.Timeline = events.New(events.Deps{Env: r.Env, Bus: r.Bus, Peers: r.Peers})
	r.Probes = probe.New(probe.Deps{Env: r.Env, Dir: r.Dir, Bus: r.Bus, Peers: r.Peers, Group: r.Group, Leader: r.Leader})
	r.Offers = offer.New(offer.Deps{
		Env:   r.Env,
		Peers: r.Peers, Group: r.Group, Distance: r.Distance, Replica: r.Replica, Machine: r.Machine, WaitDurable: r.Dir.Storage.WaitDurable,
	})
	return r
}

func (r *Rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *Rig) fail(err error) {
	select {
	case r.Failures <- err:
	default:
	}
}

func (r *Rig) openDir() {
	disk := virtual.NewDisk(rand.New(rand.NewPCG(need.Seed(r.t), 1)))
	disk.Pace.Store(0)
	log := slog.New(slog.DiscardHandler)
	config := storage.Config{Dir: "/data", FS: disk, SegmentBytes: 256 << 10, SnapshotRetain: 1, Logger: log, RaftLogger: consensus.Logger(log)}
	dir, err := datadir.Lock(config, "n1")
	r.must(err)
	r.t.Cleanup(dir.Close)
	dir.Health.Latency = func(string, time.Time) {}
	dir.Health.Fatal = r.fail
	dir.Health.StallAfter = time.Second
	r.must(dir.Create(ClusterID))
	r.Dir = dir
}

// Start elects the node with the id leader for Term, and returns when n1 has a link to each other node. It commits and
// applies entry 1, which marks the cluster as bootstrapped.
func (r *Rig) Start(leader string) {
	r.t.Helper()
	formed := fsm.Stamp(fsm.AppendFormed(nil, 1, ClusterID), fsm.LatestVersion)
	r.Machine.Apply(r.Commit(raft.LogCommand, formed), formed)
	r.Replica.NoteTerm(Term)
	r.Elect(leader, Term)
	r.Bus.Start(openFilter{r.self})
	for id, p := range r.Others {
		p.Bus.Start(openFilter{p})
		r.Peers.Reach(id, p.Says.Bus)
	}
	wait.Until(r.t, "all links", func() bool { return len(r.Peers.AllLinks()) == len(r.Others) })
}

// Elect tells n1 and its scripted Raft that the node with the id leader leads the given term.
func (r *Rig) Elect(leader string, term uint64) {
	r.Raft.Change(func(s *RaftState) {
		s.Role, s.Leader, s.Term = raft.Follower, leader, term
		if leader == r.Env.NodeID {
			s.Role = raft.Leader
		}
	})
	r.Leader.Set(leader)
}

// Commit appends a committed entry to the log without applying it, and returns its index.
func (r *Rig) Commit(kind raft.LogType, data []byte) uint64 {
	r.t.Helper()
	index := r.Raft.LastIndex() + 1
	r.must(r.Dir.Storage.Log.StoreLog(&raft.Log{Index: index, Term: Term, Type: kind, Data: data}))
	r.Raft.Change(func(s *RaftState) { s.Last = index })
	return index
}

// Distant makes the other nodes count as far away (5 ms), which enables commit offers. It returns an AppendEntries
// request with one command entry of the current term at index.
func (r *Rig) Distant(index uint64) *raft.AppendEntriesRequest {
	r.Distance.Set(5 * time.Millisecond)
	term := r.Raft.CurrentTerm()
	return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: index - 1, Entries: []*raft.Log{{Index: index, Term: term}}}
}

// Clock is a fake cluster clock that always reports the same time.
type Clock fsm.Millis

// Now returns the clock's fixed time.
func (c Clock) Now() fsm.Millis { return fsm.Millis(c) }

// NoPacing is a fake transport that delays no follower.
type NoPacing struct{}

// Hurry does nothing, because NoPacing has no delays to end.
func (NoPacing) Hurry(...string) {}
