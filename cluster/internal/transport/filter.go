package transport

import (
	"io"
	"math"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/peerstatus"
)

// filter inspects the Raft requests of other nodes before raft sees them, and corrects or refuses those that
// hashicorp/raft would mishandle: see run.
type filter struct {
	*Deps

	direct   chan raft.RPC // requests that bypass raft's network transport: from acceptEntries and Transport.Deliver
	requests chan raft.RPC // filtered requests, which raft consumes
}

// run passes the requests of other nodes on to raft, until the node closes. It changes, delays or answers some itself,
// because hashicorp/raft mishandles them:
//
//   - a leader that lacks committed entries: raft would overwrite them (forkguard.Guard.CheckLeader);
//   - a commit index beyond the entries of the request: raft would apply entries that were never committed
//     (boundCommit);
//   - a commit index far ahead of what is applied: raft would answer nothing while it applies the backlog
//     (commitInSteps);
//   - entries that directly follow a snapshot: raft would refuse them forever (skipSnapshotted);
//   - a delayed snapshot: raft would roll its state back to it (hasSnapshot);
//   - a snapshot that arrives while this node takes one: raft would keep the wrong one (install);
//   - a candidate whose promotion this node has missed: raft would never vote for it (missedPromotion).
func (f *filter) run(from <-chan raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-from:
		case rpc = <-f.direct:
		case <-f.Ctx.Done():
			return
		}
		if err := checkRequest(rpc.Command); err != nil {
			f.Versions.StopIfUnsupported(err)
			f.refuseRPC(rpc, err)
			continue
		}
		// Wait for a pending fsync, because the response may acknowledge entries that this node wrote while it was the
		// leader. Later writes need no wait: their entries did not exist when the request was sent.
		if err := f.Dir.Storage.WaitDurable(math.MaxUint64); err != nil {
			f.refuseRPC(rpc, err)
			continue
		}
		if err := f.Forks.CheckLeader(rpc.Command); err != nil {
			respondWithError(rpc, err)
			continue
		}
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			if request.LeaderCommitIndex > 0 { // a heartbeat carries no commit index
				f.Replica.NoteLeaderCommit(request.LeaderCommitIndex)
			}
			boundCommit(request)
			f.commitInSteps(request)
			f.skipSnapshotted(request)
		case *raft.RequestVoteRequest:
			if f.missedPromotion(request.ID, request.LastLogTerm, request.LastLogIndex) {
				request.ID = nil // without the candidate's id, raft skips its membership check and records the vote by address
			}
		case *raft.RequestPreVoteRequest:
			if voters, _ := f.Group.OtherVoters(); len(voters) > 0 && f.missedPromotion(request.ID, request.LastLogTerm, request.LastLogIndex) {
				// This node has missed the candidate's promotion, so give raft the id of a known voter instead. In a
				// pre-vote, raft uses the id only to check membership.
				request.ID = []byte(voters[0])
			}
		case *raft.InstallSnapshotRequest:
			if !f.awaitEarlier() {
				return
			}
			if f.hasSnapshot(request) {
				io.Copy(io.Discard, rpc.Reader) // skip the snapshot, since the next request follows on the same connection
				rpc.Respond(&raft.InstallSnapshotResponse{Term: f.Group.Raft().CurrentTerm(), Success: true}, nil)
				continue
			}
			if err := f.Provenance.Accept(string(request.ID), request.LastLogIndex, *labelField(request)); err != nil {
				f.refuseRPC(rpc, err)
				continue
			}
			f.Snapshots.Installing(func(stored func()) { f.install(rpc, stored) })
			continue
		}
		if !f.pass(rpc) {
			return
		}
	}
}

// pass hands a request to raft. It returns false if the node closes first.
func (f *filter) pass(rpc raft.RPC) bool {
	select {
	case f.requests <- rpc:
		return true
	case <-f.Ctx.Done():
		return false
	}
}

// awaitEarlier waits until raft has handled all requests passed to it so far, and returns false if the node closes
// first. It passes an empty request, which raft takes only after the earlier ones and silently refuses. A raft future
// would not do, because it may never complete during a shutdown.
func (f *filter) awaitEarlier() bool {
	return f.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1)})
}

func (f *filter) refuseRPC(rpc raft.RPC, err error) {
	f.Log.Error("rejected a peer's Raft RPC", "error", err)
	respondWithError(rpc, err)
}

func respondWithError(rpc raft.RPC, err error) {
	if rpc.Reader != nil {
		io.Copy(io.Discard, rpc.Reader) // skip the snapshot, since the next request follows on the same connection
	}
	rpc.Respond(nil, err)
}

// install passes the leader's snapshot to raft, and returns when raft has finished. It runs the callback if the
// snapshot was installed. This node must take no snapshot meanwhile: raft would do both at once, and continue from
// whichever it finished last.
func (f *filter) install(rpc raft.RPC, stored func()) {
	rpc.Reader = &checkedSnapshot{Reader: rpc.Reader}
	installed := make(chan raft.RPCResponse, 1)
	answer := rpc.RespChan
	rpc.RespChan = installed
	if !f.pass(rpc) {
		return
	}
	select {
	case response := <-installed:
		if result, ok := response.Response.(*raft.InstallSnapshotResponse); ok && result.Success {
			request := rpc.Command.(*raft.InstallSnapshotRequest)
			history, _ := forkguard.DecodeHistory(request.Leader)
			f.Dir.Storage.Installed(request.LastLogIndex, request.LastLogTerm, history)
			stored()
		}
		answer <- response
	case <-f.Ctx.Done():
	}
}

// missedPromotion reports whether a candidate is not a voter in this node's configuration, but has entries that this
// node lacks and that may have promoted it. It may then need this node's vote (Ongaro, "Consensus: Bridging Theory and
// Practice", section 4.1): if the leader is lost right after a promotion, the new voter and this node are the majority,
// and only the new voter can win.
func (f *filter) missedPromotion(candidate []byte, lastTerm, lastIndex uint64) bool {
	if server, member := f.Group.Member(string(candidate)); member && server.Suffrage == raft.Voter {
		return false
	}
	own, err := f.PeerStatus.Own()
	return err == nil && own.Before(peerstatus.LogState{LastTerm: lastTerm, LastIndex: lastIndex})
}

// boundCommit limits a request's commit index to the last entry that the request proves to match the leader's log
// (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", figure 2). hashicorp/raft instead
// commits its own log up to the leader's commit index. A former leader may have entries there that were never
// committed, and would apply them, because after a loss of contact the leader first sends a request without entries to
// find out how far the logs agree.
func boundCommit(request *raft.AppendEntriesRequest) {
	last := request.PrevLogEntry + uint64(len(request.Entries))
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, last)
}

// These constants limit, by count and by bytes, the committed entries that raft has queued in memory for the state
// machine: see commitInSteps. Raft's own queue has room for slightly more entries, and raft blocks while that is full.
const (
	maxUnapplied      = 6144
	maxUnappliedBytes = 16 << 20
	fewUnapplied      = 16 // a backlog of at most this many entries is let through without measuring its bytes
)

// commitInSteps lowers a request's commit index so that raft never blocks on the state machine; later requests advance
// it step by step. After a restart, a node may have a hundred thousand entries to apply. The leader would get no
// response until they are applied, count each request as failed, and back off more and more.
func (f *filter) commitInSteps(request *raft.AppendEntriesRequest) {
	applied := f.Machine.Index()
	if request.LeaderCommitIndex <= applied+fewUnapplied {
		return
	}
	if r := f.Group.Raft(); r != nil && f.Replica.LastCommand(r) == applied {
		// The state machine has applied every committed command. Any later committed entries are raft's own, and are no
		// backlog for it.
		applied = max(applied, r.CommitIndex())
	}
	last := min(request.LeaderCommitIndex, applied+maxUnapplied)
	request.LeaderCommitIndex = f.Dir.Storage.LastWithin(applied, last, maxUnappliedBytes)
}

// skipSnapshotted makes raft accept entries that follow a snapshot of this node, by removing the request's consistency
// check and any entries that are already applied. All entries in the snapshot are committed, so the leader has the same
// ones (Raft's leader completeness property), and raft need not compare them.
//
// Raft compares the entry before the new ones with its log, and refuses the request if a snapshot has replaced that
// entry. It does so even if the snapshot ends with that entry, when the log has uncommitted entries of an earlier
// leader after it. The leader then goes back entry by entry, and finally sends a snapshot. That may be older than this
// node's own, and the cycle repeats. Without a third node, nothing would ever be committed.
//
// skipSnapshotted first calls Storage.DropApplied, to remove the entries that raft could not remove when it installed a
// snapshot.
func (f *filter) skipSnapshotted(request *raft.AppendEntriesRequest) {
	r := f.Group.Raft()
	if r == nil || request.PrevLogEntry == 0 {
		return
	}
	applied := r.AppliedIndex()
	first, err := f.Dir.Storage.DropApplied(applied)
	inLog := first > 0 && request.PrevLogEntry >= first
	if err != nil || request.PrevLogEntry > applied || inLog {
		return
	}
	for len(request.Entries) > 0 && request.Entries[0].Index <= applied {
		request.Entries = request.Entries[1:]
	}
	request.PrevLogEntry, request.PrevLogTerm = 0, 0 // a previous index of 0 makes raft skip its consistency check
}

// isRoutine reports whether a heartbeat of the given term changes neither the term nor the role of this node's raft.
// Raft handles heartbeats on a goroutine beside its main one (github.com/hashicorp/raft/issues/695). Any other
// heartbeat would change term or role while the main goroutine uses them:
//
//   - A leader that is waiting for its next entry would write it with the new term, which belongs to another leader.
//     Two different entries could then have the same index and term.
//   - A voter that has just granted its vote in a still later term would go back to an earlier term.
func (f *filter) isRoutine(term uint64) bool {
	r := f.Group.Raft()
	return r != nil && r.State() == raft.Follower && term <= r.CurrentTerm()
}

// hasSnapshot reports whether this node already has all entries of a snapshot. Either it has
// applied them, or its log has the snapshot's last entry and so all before it (Raft's log matching
// property).
//
// The leader sends a snapshot to a follower that is behind. If the network delays it, the follower
// may have caught up when it arrives, with another snapshot and with entries. Raft would install
// the delayed snapshot anyway: it would go back, and lose every later entry, acknowledged or not.
func (f *filter) hasSnapshot(request *raft.InstallSnapshotRequest) bool {
	r := f.Group.Raft()
	if r == nil || request.Term < r.CurrentTerm() {
		return false // raft is not running yet, or will itself refuse the snapshot because its term is outdated
	}
	var last raft.Log
	err := f.Dir.Storage.Log.GetLog(request.LastLogIndex, &last)
	inLog := err == nil && last.Term == request.LastLogTerm
	return inLog || r.AppliedIndex() >= request.LastLogIndex
}
