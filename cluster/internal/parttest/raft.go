package parttest

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
)

// Raft reports what the test has set, and records what a part asks of it. The methods that no test needs panic.
type Raft struct {
	consensus.Raft

	mu    sync.Mutex
	state RaftState
}

// RaftState is what a Raft reports.
type RaftState struct {
	Role    raft.RaftState
	Term    uint64
	Leader  string
	Contact time.Time // with the leader
	Last    uint64    // the index of the last entry, which is committed
	Servers []raft.Server
	Err     error // the outcome of every request

	requests []string
}

// Change changes the state.
func (r *Raft) Change(change func(*RaftState)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.Servers = slices.Clone(r.state.Servers) // a part may be reading them
	change(&r.state)
}

func (r *Raft) now() RaftState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// Requests returns what raft was asked to do, such as "demote n2, add n2".
func (r *Raft) Requests() string { return strings.Join(r.now().requests, ", ") }

func (r *Raft) request(what string) future {
	r.Change(func(s *RaftState) { s.requests = append(s.requests, what) })
	return future{r.now()}
}

// replace puts a server, or none, in the place of a member.
func (r *Raft) replace(what string, id raft.ServerID, with ...raft.Server) future {
	r.Change(func(s *RaftState) {
		s.Servers = slices.DeleteFunc(s.Servers, func(server raft.Server) bool { return server.ID == id })
		s.Servers = append(s.Servers, with...)
	})
	return r.request(what + " " + string(id))
}

type future struct{ state RaftState }

func (f future) Error() error  { return f.state.Err }
func (f future) Index() uint64 { return f.state.Last }
func (f future) Configuration() raft.Configuration {
	return raft.Configuration{Servers: f.state.Servers}
}

// State implements consensus.Raft.
func (r *Raft) State() raft.RaftState { return r.now().Role }

// CurrentTerm implements consensus.Raft.
func (r *Raft) CurrentTerm() uint64 { return r.now().Term }

// LeaderWithID implements consensus.Raft.
func (r *Raft) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return "", raft.ServerID(r.now().Leader)
}

// LastContact implements consensus.Raft.
func (r *Raft) LastContact() time.Time { return r.now().Contact }

// LastIndex implements consensus.Raft.
func (r *Raft) LastIndex() uint64 { return r.now().Last }

// CommitIndex implements consensus.Raft.
func (r *Raft) CommitIndex() uint64 { return r.now().Last }

// GetConfiguration implements consensus.Raft.
func (r *Raft) GetConfiguration() raft.ConfigurationFuture { return future{r.now()} }

// Barrier implements consensus.Raft.
func (r *Raft) Barrier(time.Duration) raft.Future { return r.request("barrier") }

// LeadershipTransferToServer implements consensus.Raft.
func (r *Raft) LeadershipTransferToServer(id raft.ServerID, _ raft.ServerAddress) raft.Future {
	return r.request("transfer to " + string(id))
}

// AddVoter implements consensus.Raft.
func (r *Raft) AddVoter(id raft.ServerID, address raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return r.replace("promote", id, raft.Server{ID: id, Address: address})
}

// AddNonvoter implements consensus.Raft.
func (r *Raft) AddNonvoter(id raft.ServerID, address raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return r.replace("add", id, raft.Server{ID: id, Address: address, Suffrage: raft.Nonvoter})
}

// DemoteVoter implements consensus.Raft.
func (r *Raft) DemoteVoter(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return r.replace("demote", id, raft.Server{ID: id, Suffrage: raft.Nonvoter})
}

// RemoveServer implements consensus.Raft.
func (r *Raft) RemoveServer(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return r.replace("remove", id)
}
