package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// Raft is the subset of the methods of *raft.Raft that a node uses. Tests substitute a scripted implementation: see
// package parttest.
type Raft interface {
	State() raft.RaftState
	CurrentTerm() uint64
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	LastContact() time.Time
	LeadershipTransferToServer(raft.ServerID, raft.ServerAddress) raft.Future
	RegisterObserver(*raft.Observer)

	LastIndex() uint64
	CommitIndex() uint64
	AppliedIndex() uint64
	Apply(entry []byte, timeout time.Duration) raft.ApplyFuture
	Barrier(timeout time.Duration) raft.Future
	Snapshot() raft.SnapshotFuture

	GetConfiguration() raft.ConfigurationFuture
	AddVoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	AddNonvoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture

	ReloadableConfig() raft.ReloadableConfig
	ReloadConfig(raft.ReloadableConfig) error
	Shutdown() raft.Future
}
