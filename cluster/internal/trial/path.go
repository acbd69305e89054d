package trial

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/semaphore"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/pace"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// TryPath sends a message the way that a command takes from this node, and back: to the leader, or from there to a quorum. It
// leaves the keyspace alone, so a long script does not delay it. With onlyNode, the agent that asks has no other node to go to.
func (r *Runner) TryPath(ctx context.Context, ballast, onlyNode bool) error {
	ctx, cancel := context.WithTimeout(ctx, r.Scaled(pace.Standstill))
	defer cancel()
	leader, changed := r.Leader.Current()
	if onlyNode {
		unusable := leader
		if r.IsLimping(pace.Between(r.NodeID, leader)) {
			go r.appeal(unusable, false)
		}
		defer time.AfterFunc(r.Scaled(pace.Standstill)/3, func() { r.appeal(unusable, true) }).Stop()
	}
	for !r.reaches(ctx, leader, changed, ballast) {
		if r.Leader.WaitChange(ctx, changed, route.Retry) != nil {
			return outbox.ErrNoLeader
		}
		leader, changed = r.Leader.Current()
	}
	return nil
}

func (r *Runner) reaches(ctx context.Context, leader string, changed <-chan struct{}, ballast bool) bool {
	ids, need := r.Group.OtherVoters()
	if leader != r.NodeID {
		ids, need = []string{leader}, 1
	}
	outcomes := make(chan error, len(ids))
	for _, id := range ids {
		go func() { outcomes <- r.echo(ctx, id, ballast) }()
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

// maxEchoes bounds the exchanges with one member, since those with a silent one outlast their trials.
const maxEchoes = 256

// echo lets all agents share the ballast that is on its way, so that their trials cannot fill a link.
func (r *Runner) echo(ctx context.Context, id string, ballast bool) error {
	known, _ := r.echoes.LoadOrStore(id, semaphore.NewWeighted(maxEchoes))
	places := known.(*semaphore.Weighted)
	if err := places.Acquire(ctx, 1); err != nil {
		return err
	}
	defer places.Release(1)
	if !ballast {
		return r.exchange(r.forAgents, id, 0, 0)
	}
	_, err, _ := r.ballasted.Do(id, func() (any, error) { return nil, r.exchange(r.forAgents, id, pace.JumboBytes, pace.JumboBytes) })
	return err
}

// appeal asks the other voters in turn to take over from a leader that this node cannot use. The ballast keeps out a voter whose
// link is no better. An appeal is urgent if the leader has not answered at all.
func (r *Runner) appeal(leader string, urgent bool) {
	if leader == r.NodeID || r.appealing.Swap(true) {
		return
	}
	defer r.appealing.Store(false)
	var e wire.Encoder
	e.Bool(urgent)
	e.Bytes(make([]byte, pace.JumboBytes))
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

func (r *Runner) handleAppeal(fields *wire.Decoder) bus.RespondFunc {
	urgent := fields.Bool()
	return func() ([]byte, error) {
		leader, _ := r.Leader.Current()
		began, standstill := time.Now(), r.Scaled(pace.Standstill)
		err := r.exchange(r.forAgents, leader, pace.JumboBytes, pace.JumboBytes)
		if err != nil || !pace.Stalled(standstill, time.Since(began), standstill) {
			return nil, errNoBetter
		}
		var e wire.Encoder
		e.String(r.NodeID)
		e.Bool(urgent)
		return r.Leader.CallForChange(rpc.Yield, e.Buf, r.DeliveryTimeout())
	}
}
