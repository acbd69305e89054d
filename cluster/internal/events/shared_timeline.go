// Package events shares the timeline of elections and membership changes between the nodes.
package events

import (
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/cluster/timeline"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// SharedTimeline shares a node's timeline of elections and membership changes with the other nodes. It sends each event
// when it happens, and all events over each new link, so the timeline survives as long as any node runs. It waits for
// no answers.
type SharedTimeline struct {
	Deps

	*timeline.Timeline
}

// Deps lists the dependencies of a SharedTimeline.
type Deps struct {
	*base.Env
	Bus   *bus.Bus
	Peers *bus.Peers
}

// New returns a SharedTimeline, and registers its messages with the bus.
func New(deps Deps) *SharedTimeline {
	t := &SharedTimeline{Deps: deps, Timeline: timeline.New(deps.NodeID, 4*deps.ElectionTimeout)}
	t.Peers.OnLinkUp(t.greet)
	t.Bus.Register(rpc.Events, bus.Inline, t.handleEvents)
	t.Bus.Register(rpc.HandingOver, bus.Inline, t.handleHandingOver)
	return t
}

// Record adds events to this node's timeline, and sends them to all connected nodes.
func (t *SharedTimeline) Record(events ...status.Event) {
	if len(events) > 0 {
		t.Merge(events)
		t.tellAll(rpc.Events, encodeEvents(events))
	}
}

// HandingOver tells all nodes that this leader is about to give up leadership, and why. It does so in advance, because
// this process may exit before the election ends. since is how long the leader has been unable to commit writes. The
// announcement is also sent on the given side links (second connections to a node), so that it precedes the next
// message there.
func (t *SharedTimeline) HandingOver(why string, since time.Duration, sides ...*bus.Link) {
	var e wire.Encoder
	e.String(t.NodeID)
	e.String(why)
	e.Uint(uint64(since))
	t.noteTransfer(t.NodeID, why, since)
	for _, l := range append(t.Peers.AllLinks(), sides...) {
		t.tell(l, rpc.HandingOver, e.Buf)
	}
}

func (t *SharedTimeline) noteTransfer(leader, why string, since time.Duration) {
	now := time.Now()
	t.Suspect(timeline.Loss{Leader: leader, Cause: status.Transfer, Detail: why, Since: now.Add(-since)}, now)
}

func (t *SharedTimeline) handleHandingOver(fields *wire.Decoder) bus.RespondFunc {
	leader, why, since := fields.String(), fields.String(), time.Duration(fields.Uint())
	return func() ([]byte, error) {
		t.noteTransfer(leader, why, since)
		return nil, nil
	}
}

// greet sends the whole timeline over a new link.
func (t *SharedTimeline) greet(l *bus.Link) {
	if events := t.Events(); len(events) > 0 {
		t.tell(l, rpc.Events, encodeEvents(events))
	}
}

func (t *SharedTimeline) tellAll(kind byte, payload []byte) {
	for _, l := range t.Peers.AllLinks() {
		t.tell(l, kind, payload)
	}
}

func (*SharedTimeline) tell(l *bus.Link, kind byte, payload []byte) {
	if l.Peer.Supports() >= fsm.VersionHistory {
		l.Send(kind, payload, func([]byte, error) {})
	}
}

// encodeEvents returns the payload of rpc.Events:
//
//	count | { Unix nanoseconds | kind | node | term | index | previous | cause | detail | nanoseconds waited }
func encodeEvents(events []status.Event) []byte {
	var e wire.Encoder
	e.Uint(uint64(len(events)))
	for _, event := range events {
		e.Uint(uint64(event.At.UnixNano()))
		e.String(event.Kind)
		e.String(event.Node)
		e.Uint(event.Term)
		e.Uint(event.Index)
		e.String(event.Previous)
		e.String(event.Cause)
		e.String(event.Detail)
		e.Uint(uint64(event.Waited))
	}
	return e.Buf
}

func (t *SharedTimeline) handleEvents(d *wire.Decoder) bus.RespondFunc {
	events := make([]status.Event, min(d.Count(), timeline.MaxEvents))
	for i := range events {
		events[i] = status.Event{At: time.Unix(0, int64(d.Uint())), Kind: d.String(), Node: d.String(), Term: d.Uint(), Index: d.Uint(),
			Previous: d.String(), Cause: d.String(), Detail: d.String(), Waited: time.Duration(d.Uint())}
	}
	return func() ([]byte, error) {
		t.Merge(events)
		return nil, nil
	}
}
