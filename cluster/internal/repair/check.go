package repair

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// check is a divergence check: a comparison of all nodes' states at one log index. The leader proposes a log entry for
// it, and each node computes a digest of its state when it applies that entry. The leader collects the digests and
// sends all of them to every node, so that all nodes reach the same verdict: see applyVerdict.
type check struct {
	index   uint64
	voters  int // number of voters in the cluster, including those that have sent no digest
	reports []report
}

// report is one node's state digest in a divergence check.
type report struct {
	node  string
	voter bool
	sum   string
}

// majority returns the digest that a majority of the voters has, or "" if there is none.
func (c check) majority() string {
	votes := map[string]int{}
	for _, r := range c.reports {
		if r.voter {
			votes[r.sum]++
		}
	}
	for sum, n := range votes {
		if n > c.voters/2 {
			return sum
		}
	}
	return ""
}

// differ reports whether any two nodes have reported different digests.
func (c check) differ() bool {
	return slices.ContainsFunc(c.reports, func(r report) bool { return r.sum != c.reports[0].sum })
}

func (c check) encode() []byte {
	var e wire.Encoder
	e.Uint(c.index)
	e.Uint(uint64(c.voters))
	e.Uint(uint64(len(c.reports)))
	for _, r := range c.reports {
		e.String(r.node)
		e.Bool(r.voter)
		e.String(r.sum)
	}
	return e.Buf
}

func decodeCheck(b []byte) (check, error) {
	d := wire.Decoder{Buf: b}
	c := check{index: d.Uint(), voters: int(d.Uint()), reports: make([]report, d.Count())}
	for i := range c.reports {
		c.reports[i] = report{node: d.String(), voter: d.Bool(), sum: d.String()}
	}
	return c, d.Err
}

// The leader waits for the other nodes' digests for digestTimeoutFactor times as long as its own digest took, plus
// digestTimeout.
const (
	digestTimeoutFactor = 4
	digestTimeout       = 5 * time.Second
)

// watchDigests runs on every node until it closes. While the node leads, it starts a divergence check whenever one is
// due. A DigestInterval of 0 disables the checks.
func (q *Quarantine) watchDigests(r consensus.Raft) {
	interval := q.DigestInterval
	if interval == 0 {
		return
	}
	ticker := time.NewTicker(interval / 10)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-q.Ctx.Done():
			return
		}
		if !q.Leader.IsSelf() || !q.Replica.Formed() || !q.digests.due(interval) {
			continue
		}
		if err := q.Compare(r); err != nil {
			q.Log.Info("divergence check skipped", "error", err)
		}
	}
}

// Compare runs one divergence check at the leader: it commits a check entry, collects the members' digests, and sends
// the result to all of them. It does nothing in a cluster of one node.
func (q *Quarantine) Compare(r consensus.Raft) error {
	servers := q.Group.Members()
	if len(servers) == 1 {
		return nil
	}
	began := time.Now()
	entry := r.Apply(fsm.AppendCheck(nil, q.Clocks.Now()), 0)
	if err := entry.Error(); err != nil {
		return err
	}
	c := check{index: entry.Index()}
	own, err := q.digests.at(q.Ctx, c.index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(q.Ctx, digestTimeoutFactor*time.Since(began)+q.Scaled(digestTimeout))
	defer cancel()
	sums := q.askDigests(ctx, c.index)
	sums[q.NodeID] = own
	for _, server := range servers {
		id, voter := string(server.ID), server.Suffrage == raft.Voter
		if voter {
			c.voters++
		}
		if sum := sums[id]; sum != "" {
			c.reports = append(c.reports, report{id, voter, sum})
		}
	}
	for _, l := range q.Peers.Links(q.Group.MemberIDs()) {
		l.Send(rpc.Verdict, c.encode(), func([]byte, error) {})
	}
	q.applyVerdict(c, own)
	return nil
}

// askDigests returns the other nodes' digests of the state at a log index, by node id. It omits nodes that have no such
// digest, or do not answer before ctx ends.
func (q *Quarantine) askDigests(ctx context.Context, index uint64) map[string]string {
	var e wire.Encoder
	e.Uint(index)
	sums := map[string]string{}
	for l, sum := range bus.CallAll(ctx, q.Peers.Links(q.Group.MemberIDs()), rpc.Digest, e.Buf) {
		sums[l.Peer.NodeID] = string(sum)
	}
	return sums
}

func (q *Quarantine) handleDigest(fields *wire.Decoder) bus.RespondFunc {
	index := fields.Uint()
	return func() ([]byte, error) {
		sum, err := q.ownDigest(index)
		return []byte(sum), err
	}
}

func (q *Quarantine) handleVerdict(fields *wire.Decoder) bus.RespondFunc {
	c, err := decodeCheck(fields.Buf)
	if err != nil {
		fields.Fail()
	}
	return func() ([]byte, error) {
		mine, _ := q.ownDigest(c.index)
		q.applyVerdict(c, mine)
		return nil, nil
	}
}

// ownDigest waits for this node's digest of the state at a log index. It gives up after a minute, when no leader is
// waiting for the digest any more.
func (q *Quarantine) ownDigest(index uint64) (string, error) {
	ctx, cancel := context.WithTimeout(q.Ctx, time.Minute)
	defer cancel()
	return q.digests.at(ctx, index)
}
