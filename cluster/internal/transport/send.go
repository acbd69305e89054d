package transport

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/storage"
)

// call runs request against the verified process of the member with the given id, and returns that process. It fails if
// another process of that member has replaced it meanwhile, because Raft must not count the response then.
func (t *Transport) call(id raft.ServerID, request func(*bus.Process) error) (*bus.Process, error) {
	process, err := t.streams.memberProcess(string(id))
	if err != nil {
		return nil, err
	}
	if err := request(process); err != nil {
		return nil, err
	}
	return process, process.Current.Err()
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	_, err := t.call(id, func(*bus.Process) error {
		return retry(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
	})
	return checkTerm(err, resp.Term)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if err := t.unfitToCampaign(); err != nil {
		return err // raft does not campaign unless it wins the pre-vote
	}
	if t.holdsOffElection() {
		return raft.ErrLeadershipLost
	}
	_, err := t.call(id, func(*bus.Process) error {
		return retry(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
	})
	return checkTerm(err, resp.Term)
}

// holdOffTimeouts is for how many election timeouts a former leader leaves the election to the other voters. Raft's
// timers may need two rounds.
const holdOffTimeouts = 5

// unfitToCampaign returns why this node's disk keeps it from campaigning, or nil. A node whose disk is only full
// campaigns after the others have had their turn, because without a leader nobody could read.
func (t *Transport) unfitToCampaign() error {
	err := t.Dir.Health.Unfit()
	r := t.Group.Raft()
	if r == nil || !errors.Is(err, storage.ErrFull) {
		return err
	}
	leaderless := min(time.Since(r.LastContact()), time.Since(t.Started))
	if leaderless < 2*holdOffTimeouts*t.ElectionTimeout {
		return err
	}
	return nil
}

// holdsOffElection reports whether this node should not campaign, because it led until recently and the other connected
// voters are a majority without it. A leader that has lost its lease over lossy links has the longest log, so it would
// often win again, and its clients would keep waiting.
func (t *Transport) holdsOffElection() bool {
	others, need := t.Group.OtherVoters()
	led := t.lastHeartbeat.Load()
	return led != nil && time.Since(*led) < holdOffTimeouts*t.ElectionTimeout && len(t.Peers.Links(others)) > need
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if err := t.prepare(args); err != nil {
		return err
	}
	send := func(to *bus.Process) error { return t.sendEntries(id, target, to, *args, resp) }
	idle := t.idling.upToDate(string(id), args)
	isHeartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0
	if isHeartbeat {
		t.lastHeartbeat.Store(new(time.Now()))
		t.idling.alignHeartbeat(string(id))
	}
	process, err := t.call(id, send)
	acknowledged := err == nil && resp.Success
	switch {
	case isHeartbeat:
		t.idling.heartbeat(string(id), acknowledged)
	case idle != nil && acknowledged:
		stale := t.idling.withhold(idle, args)
		if stale {
			process, err = t.call(id, send)
		}
	}
	for err == nil && resp.Success && t.awaitRepeat(string(id), args) {
		process, err = t.call(id, send)
	}
	for again := t.retries(string(id), args.Term); !isHeartbeat && backsOff(args, resp, err) && again.await(canAppend, 0); {
		args.Entries = args.Entries[:min(1, len(args.Entries))]
		process, err = t.call(id, send)
	}
	if err == nil && resp.Success {
		t.acknowledged(process, args)
		t.pacing.delay(string(id), args.Entries, t.Group.CommitIndex())
	}
	return checkTerm(err, resp.Term)
}

// prepare adjusts an AppendEntries request before it is sent: it caps the commit index at what is on this node's disk,
// loads the entries' data, drops the last entries beyond maxRequestBytes, and extends a short request to a follower that
// is behind. It fails if the request has entries and its term has ended.
func (t *Transport) prepare(args *raft.AppendEntriesRequest) (err error) {
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, t.Dir.Storage.Durable())
	args.Entries, err = t.Dir.Storage.WithData(args.Entries, maxRequestBytes)
	t.extend(args)
	// Raft has read the request's entries one by one, and a new leader may have overwritten the log in between. This
	// node's term rises before that can happen, so checking the term is enough.
	if r := t.Group.Raft(); r != nil && len(args.Entries) > 0 && r.CurrentTerm() > args.Term {
		return raft.ErrLeadershipLost
	}
	return err
}

// acknowledged records that a member's process has stored the entries of a request, so that an old copy of its data
// directory can be recognized later.
func (t *Transport) acknowledged(by *bus.Process, args *raft.AppendEntriesRequest) {
	t.CopyDetector.Saw(by.NodeID, by.Directory, member.Progress{Term: args.Term, Acked: args.PrevLogEntry + uint64(len(args.Entries))})
}

// acceptedHistory is the last term in which a follower's process has accepted the history of this node's log: see
// forkguard.EncodeHistory.
type acceptedHistory struct{ atomic.Uint64 }

func acceptedHistoryOf(p *bus.Process) *acceptedHistory {
	return bus.Slot[acceptedHistory](&p.Slots, nil)
}

// sendEntries sends an AppendEntries request, on the entrySender's connection if possible. It attaches the history of
// this node's log, unless the process has already accepted that in this term.
func (t *Transport) sendEntries(id raft.ServerID, target raft.ServerAddress, to *bus.Process, args raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	complete := false
	if acceptedHistoryOf(to).Load() != args.Term {
		*forkguard.HistoryField(&args), complete = forkguard.EncodeHistory(t.Dir.Storage, args.Term)
	}
	sent, err := t.appendEntries(to, &args, resp)
	if !sent {
		err = t.NetworkTransport.AppendEntries(id, target, &args, resp)
	}
	if err == nil && resp.Success && complete {
		acceptedHistoryOf(to).Store(args.Term)
	}
	return err
}

// MaxAppendEntries is the maximum number of entries that raft puts into one AppendEntries request.
const MaxAppendEntries = 64

// maxRequestBytes limits the total size of the entries in one AppendEntries request, since a single entry may have 48
// MB. Raft sends the entries that are left out in its next request. A follower holds several copies of a request while it
// decodes and stores it, and even the smallest node must have room for those.
const maxRequestBytes = 4 << 20

// labelField returns the field in which an InstallSnapshot request carries the label of Provenance. Raft reads that
// field only for snapshots of version 0, which checkRequest refuses, so earlier releases ignore the label.
func labelField(r *raft.InstallSnapshotRequest) *[]byte { return &r.Peers }

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	label, err := t.Provenance.Label()
	if err != nil {
		return err
	}
	*labelField(args) = label
	args.Leader, _ = forkguard.EncodeHistory(t.Dir.Storage, args.Term)
	_, err = t.call(id, func(*bus.Process) error { return t.NetworkTransport.InstallSnapshot(id, target, args, resp, data) })
	if err != nil {
		if file, ok := data.(io.Closer); ok {
			// Close the snapshot before waiting for the member to be ready for a retry. If the snapshot is deleted
			// during that wait, an open file would keep its disk space in use.
			file.Close()
		}
		t.retries(string(id), args.Term).await(canInstall, min(int(args.Size), degradation.JumboBytes))
	}
	if err == nil && resp.Success {
		t.Provenance.NoteSent()
	}
	return checkTerm(err, resp.Term)
}

// retry runs call up to maxPooled+1 times: once for each pooled connection, because any of them may be dead, and once
// on a new connection. A dead connection fails at once, so a call that fails after more than 50 ms is not repeated.
// Neither is one whose new connection was refused.
func retry(call func() error) (err error) {
	for range maxPooled + 1 {
		began := time.Now()
		err = call()
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) || time.Since(began) > 50*time.Millisecond {
			return err
		}
	}
	return err
}
