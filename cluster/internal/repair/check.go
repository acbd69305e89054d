package repair

import (
	"context"
	"crypto/sha1"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// The leader waits for the other nodes' digests for digestTimeoutFactor times as long as its own digest took, plus
// digestTimeout.
const (
	digestTimeoutFactor = 4
	digestTimeout       = 5 * time.Second
)

// watchDigests runs on every node until it closes. While the node leads, it starts a divergence check whenever one is
// due, and as soon as a member has installed its snapshot. A DigestInterval of 0 disables the checks.
func (q *Quarantine) watchDigests(r consensus.Raft) {
	interval := q.DigestInterval
	if interval == 0 {
		return
	}
	ticker := time.NewTicker(interval / 10)
	defer ticker.Stop()
	copied := false // a member has installed this node's snapshot since the last check
	for {
		select {
		case <-ticker.C:
		case <-q.Provenance.sent:
			copied = true
		case <-q.Ctx.Done():
			return
		}
		if !q.Leader.IsSelf() || !q.Replica.Formed() || !q.digests.due(interval, copied) {
			continue
		}
		copied = false
		if err := q.Compare(r); err != nil {
			q.Log.Info("divergence check skipped", "error", err)
		}
	}
}

// Compare runs one divergence check at the leader: a comparison of all nodes' states at one log index. It commits a
// check entry, at which each node computes a digest of its state. It then collects the digests, and sends its verdict to
// all members. A cluster of one node has nothing to compare.
func (q *Quarantine) Compare(r consensus.Raft) error {
	servers := q.Group.Members()
	if len(servers) == 1 {
		q.dropDispute()
		return nil
	}
	began := time.Now()
	entry := r.Apply(fsm.AppendCheck(nil, q.Clocks.Now()), 0)
	if err := entry.Error(); err != nil {
		return err
	}
	v := verdict{index: entry.Index()}
	own, err := q.digests.at(q.Ctx, v.index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(q.Ctx, digestTimeoutFactor*time.Since(began)+q.Scaled(digestTimeout))
	defer cancel()
	answers := q.askDigests(ctx, v.index)
	answers[q.NodeID] = own
	var all []report
	for _, server := range servers {
		member := answers[string(server.ID)]
		member.node, member.voter = string(server.ID), server.Suffrage == raft.Voter
		all = append(all, member)
		if member.sum != "" {
			v.reports = append(v.reports, member)
		}
	}
	v.right = rightDigest(all)
	for _, l := range q.Peers.Links(q.Group.MemberIDs()) {
		l.Send(rpc.Verdict, v.encode(), func([]byte, error) {})
	}
	q.applyVerdict(v, own.sum)
	return nil
}

// askDigests returns the digests and sources of the other nodes' states at a log index, by node id. It omits nodes that
// have no such digest, or do not answer before ctx ends. Release 0.5.0 and earlier answer without sources.
func (q *Quarantine) askDigests(ctx context.Context, index uint64) map[string]report {
	const sumBytes = 2 * sha1.Size
	var e wire.Encoder
	e.Uint(index)
	e.Bool(true) // with the sources
	answers := map[string]report{}
	for l, answer := range bus.CallAll(ctx, q.Peers.Links(q.Group.MemberIDs()), rpc.Digest, e.Buf) {
		if len(answer) >= sumBytes {
			answers[l.Peer.NodeID] = report{sum: string(answer[:sumBytes]), sources: decodeSources(answer[sumBytes:])}
		}
	}
	return answers
}

func (q *Quarantine) handleDigest(fields *wire.Decoder) bus.RespondFunc {
	index := fields.Uint()
	withSources := fields.Left() > 0 && fields.Bool() // an earlier release would take the sources for a part of the digest
	return func() ([]byte, error) {
		own, err := q.ownDigest(index)
		if !withSources {
			return []byte(own.sum), err
		}
		return appendSources([]byte(own.sum), own.sources), err
	}
}

func (q *Quarantine) handleVerdict(fields *wire.Decoder) bus.RespondFunc {
	v, err := decodeVerdict(fields.Buf)
	if err != nil {
		fields.Fail()
	}
	return func() ([]byte, error) {
		own, _ := q.ownDigest(v.index)
		q.applyVerdict(v, own.sum)
		return nil, nil
	}
}

// ownDigest waits for this node's digest of the state at a log index. It gives up after a minute, when no leader is
// waiting for the digest any more.
func (q *Quarantine) ownDigest(index uint64) (report, error) {
	ctx, cancel := context.WithTimeout(q.Ctx, time.Minute)
	defer cancel()
	return q.digests.at(ctx, index)
}
