package parttest

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/consensus"
)

// Raft is a scripted consensus.Raft. It reports the state that the test has set, and records what the code under test
// asks of it. Methods that no test needs panic.
type Raft struct {
	consensus.Raft

	mu    sync.Mutex
	state RaftState
}

// RaftState is the state that a scripted Raft reports.
type RaftState struct {
	Role    raft.RaftState
	Term    uint64
	Leader  string
	Contact time.Time // time of the last contact with the leader
	Last    uint64    // index of the last entry, which is also the commit index
	Servers []raft.Server
	Err     error // the error that every returned future reports

	requests []string
}

// Change lets the test modify the scripted state, under the Raft's lock.
func (r *Raft) Change(change func(*RaftState)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.Servers = slices.Clone(r.state.Servers) // copy, because the code under test may still be reading the old slice
	change(&r.state)
}

func (r *Raft) now() RaftState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// Requests returns the operations that were requested of this Raft so far, such as "demote n2, add n2".
func (r *Raft) Requests() string { return strings.Join(r.now().requests, ", ") }

func (r *Raft) request(what string) future {
	r.Change(func(s *RaftState) { s.requests = append(s.requests, what) })
	return future{r.now()}
}

// replace removes the member with the given id from the configuration, and adds the given servers. what names the
// operation in Requests, such as "add".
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
