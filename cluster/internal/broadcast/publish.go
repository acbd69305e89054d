package broadcast

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
)

// BroadcastEach passes publications to the Listener of every node, including this one. It returns once a majority has
// them, with the answers to each that have arrived in time. first is the source and sequence number of the first
// publication if an agent has numbered them. Other callers pass the zero value.
//
// Without a majority it fails after CommitTimeout: with outbox.ErrNoLeader if no node will get any of the publications,
// and otherwise with outbox.ErrUncertain.
func (b *Broadcaster) BroadcastEach(ctx context.Context, first status.Position, bodies [][]byte) (answers [][][]byte, err error) {
	if len(bodies) == 0 {
		return nil, nil
	}
	if !b.publishers.continues(first) {
		if err := b.catchUpWithMajority(ctx); err != nil {
			return nil, err
		}
		b.publishers.arrived.Store(true)
	}
	r := b.publications.add(first, bodies)
	failed := make(chan error, 1)
	timer := time.AfterFunc(b.CommitTimeout, func() { failed <- b.withdraw(r) })
	select {
	case <-r.done:
		timer.Stop()
	case err := <-failed:
		return nil, err
	case <-ctx.Done(): // the publications stay queued, because a client may disconnect without waiting for its replies
		return nil, outbox.ErrUncertain
	case <-b.Ctx.Done():
		return nil, outbox.ErrUncertain
	}
	if first.Source != "" {
		b.publishers.note(r.messages[len(bodies)-1].at)
	}
	answers = make([][][]byte, len(bodies))
	for i := range answers {
		answers[i] = r.messages[i].answers
	}
	return answers, nil
}

// withdraw takes a request's publications out of the queue, and returns the error that says whether some have been sent.
func (b *Broadcaster) withdraw(r *request) error {
	if b.publications.withdraw(r) {
		return outbox.ErrNoLeader
	}
	return outbox.ErrUncertain
}

// sendRound numbers publications and sends them in one RPC to each node. It returns true once a majority has them. Later
// publications wait in the queue meanwhile, so a node that is cut off has little to hand in when it returns.
func (b *Broadcaster) sendRound(all []*message) (sent bool) {
	own := b.streams.of(b.source)
	via := status.Position{Source: b.source, Number: b.streams.last(own)}
	for _, m := range all {
		via.Number++
		m.via = via
		if m.at.Source == "" {
			m.at = via
		}
	}
	var after []status.Position
	if b.publishers.arrived.Swap(false) {
		after = b.streams.positions()
	}
	encoded := encodeRound(after, all)
	b.streams.retain(own, retainedRound{first: all[0].via.Number, last: via.Number, payload: encoded.payload, heard: time.Now()})
	x := b.newExchange(all, encoded.sender(all))
	x.sendToOthers()
	x.answerLocally()
	x.awaitPrompt()
	if !x.awaitMajority() {
		return false
	}
	b.acknowledged.Store(via.Number)
	return true
}

// publishers records how far each agent has published through this node, in order to notice one that comes from another.
type publishers struct {
	arrived atomic.Bool // an agent has come from another node since the last round

	mu sync.Mutex

	// recent and older have the number of each agent's last publication. Every publisherTime, recent replaces older.
	recent, older map[string]uint64
	turned        time.Time
}

// publisherTime is how long a silent agent is remembered at least. A forgotten one costs an additional round trip.
const publisherTime = time.Minute

// continues reports whether an agent's publication is its first, or follows one that this node has acknowledged. The zero
// position, which is that of this node's own clients, always does.
func (p *publishers) continues(at status.Position) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return at.Number <= max(p.recent[at.Source], p.older[at.Source])+1
}

// note records an agent's last publication that this node has acknowledged.
func (p *publishers) note(last status.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.turned) > publisherTime {
		p.recent, p.older, p.turned = map[string]uint64{}, p.recent, time.Now()
	}
	p.recent[last.Source] = last.Number
}
