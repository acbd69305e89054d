package probe

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/semaphore"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/degradation"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// ProbePath probes, for an agent, the path that a command takes from this node: a round trip to the leader or, at the
// leader, to a quorum. It bypasses the keyspace, so a long script does not delay it. It returns outbox.ErrNoLeader if
// the path does not answer within the stall threshold.
//
// With padding, the messages are large enough to expose a link that drops big packets. onlyNode means that the agent
// has no other node to fail over to; if the link to the leader is degraded or slow to answer, this node then asks
// another voter to take over leadership (see appeal).
func (r *Runner) ProbePath(ctx context.Context, padding, onlyNode bool) error {
	ctx, cancel := context.WithTimeout(ctx, r.Scaled(degradation.StallThreshold))
	defer cancel()
	leader, changed := r.Leader.Current()
	if onlyNode {
		unusable := leader
		if r.IsDegraded(degradation.Between(r.NodeID, leader)) {
			go r.appeal(unusable, false)
		}
		defer time.AfterFunc(r.Scaled(degradation.StallThreshold)/3, func() { r.appeal(unusable, true) }).Stop()
	}
	for !r.reaches(ctx, leader, changed, padding) {
		if r.Leader.WaitChange(ctx, changed, route.RetryInterval) != nil {
			return outbox.ErrNoLeader
		}
		leader, changed = r.Leader.Current()
	}
	return nil
}

// reaches reports whether one round trip succeeds to the leader or, if this node leads, to enough voters for a quorum.
// It gives up when the leader changes or ctx ends.
func (r *Runner) reaches(ctx context.Context, leader string, changed <-chan struct{}, padding bool) bool {
	ids, need := r.Group.OtherVoters()
	if leader != r.NodeID {
		ids, need = []string{leader}, 1
	}
	outcomes := make(chan error, len(ids))
	for _, id := range ids {
		go func() { outcomes <- r.echo(ctx, id, padding) }()
	}
	for left := len(ids); need > 0 && left > 0; left-- {
		select {
		case err := <-outcomes:
			if err == nil {
				need--
			}
		case <-changed:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return need == 0
}

// maxEchoes bounds the concurrent exchanges with one member on behalf of agents, because exchanges with a silent member
// outlast the probes that started them.
const maxEchoes = 256

// echo performs one round trip to a member on behalf of an agent. Concurrent padded probes share a single exchange, so
// that the probes of many agents cannot saturate a link.
func (r *Runner) echo(ctx context.Context, id string, padding bool) error {
	known, _ := r.echoes.LoadOrStore(id, semaphore.NewWeighted(maxEchoes))
	slots := known.(*semaphore.Weighted)
	if err := slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer slots.Release(1)
	if !padding {
		return r.exchange(r.forAgents, id, 0, 0)
	}
	_, err, _ := r.paddedEchoes.Do(id, func() (any, error) {
		return nil, r.exchange(r.forAgents, id, degradation.JumboBytes, degradation.JumboBytes)
	})
	return err
}

// appeal asks the other voters, one after the other, to take over from a leader that this node cannot use. The request
// is padded, so that it does not reach a voter whose link to this node also drops large packets. urgent means that the
// leader has not answered a probe in time, and is not merely slow; the leader then applies its shorter backoff between
// handovers.
func (r *Runner) appeal(leader string, urgent bool) {
	if leader == r.NodeID || r.appealing.Swap(true) {
		return
	}
	defer r.appealing.Store(false)
	var e wire.Encoder
	e.Bool(urgent)
	e.Bytes(make([]byte, degradation.JumboBytes))
	others, _ := r.Group.OtherVoters()
	for _, id := range others {
		if l := r.Peers.Link(id); id == leader || l == nil || l.IsLate(r.ElectionTimeout) {
			continue
		}
		if _, err := r.forAgents.Call(id, rpc.Appeal, e.Buf, r.DeliveryTimeout()); err == nil {
			return
		}
	}
}

var errNoBetter = errors.New("this node leads, or its way to the leader is not clearly better")

// handleAppeal answers another node's request to take over from the leader (see appeal). If this node's own padded
// round trip to the leader takes at most a tenth of the stall threshold, it asks the leader to hand leadership to this
// node.
func (r *Runner) handleAppeal(fields *wire.Decoder) bus.RespondFunc {
	urgent := fields.Bool()
	return func() ([]byte, error) {
		leader, _ := r.Leader.Current()
		began, stallThreshold := time.Now(), r.Scaled(degradation.StallThreshold)
		err := r.exchange(r.forAgents, leader, degradation.JumboBytes, degradation.JumboBytes)
		if err != nil || !degradation.Stalled(stallThreshold, time.Since(began), stallThreshold) {
			return nil, errNoBetter
		}
		var e wire.Encoder
		e.String(r.NodeID)
		e.Bool(urgent)
		return r.Leader.CallForChange(rpc.Yield, e.Buf, r.DeliveryTimeout())
	}
}
