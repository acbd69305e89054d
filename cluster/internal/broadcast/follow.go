package broadcast

import (
	"context"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
)

const (
	// pollInterval is how often a node asks the others for their positions. For hurryTime after it has had to fetch a
	// round, it asks every hurriedInterval, because the link from that source is probably still broken.
	pollInterval    = 500 * time.Millisecond
	hurriedInterval = 20 * time.Millisecond
	hurryTime       = 10 * time.Second
)

// polls coordinates the goroutine follow with the callers that wait for it.
type polls struct {
	wanted base.Signal

	mu      sync.Mutex
	next    *poll     // the poll for which callers wait, and which has not begun; nil if there is none
	fetched time.Time // when this node has last fetched a round
}

// poll is one request for the positions of all nodes, followed by fetching what this node lacks.
type poll struct {
	done     chan struct{}
	majority bool // a majority has answered: see witnesses; set before done is closed
}

// join returns a poll that begins after the call.
func (p *polls) join() *poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = &poll{done: make(chan struct{})}
		p.wanted.Send()
	}
	return p.next
}

// begin returns the poll that begins now.
func (p *polls) begin() *poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.next
	p.next = nil
	if next == nil {
		return &poll{done: make(chan struct{})}
	}
	return next
}

func (p *polls) noteFetch(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetched = now
}

// due returns a channel that receives when the next periodic poll is due.
func (p *polls) due() <-chan time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.fetched) < hurryTime {
		return time.After(hurriedInterval)
	}
	return tick.Next(pollInterval)
}

// CatchUp returns when the Listener has received or missed every publication that was acknowledged before the call, as far
// as the nodes in reach know. It fails only if ctx ends or the node closes.
func (b *Broadcaster) CatchUp(ctx context.Context) error {
	_, err := b.awaitPoll(ctx)
	return err
}

// catchUpWithMajority is CatchUp that also waits for a majority, at most for CommitTimeout.
func (b *Broadcaster) catchUpWithMajority(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.CommitTimeout)
	defer cancel()
	for {
		if majority, err := b.awaitPoll(ctx); majority || err != nil {
			return err
		}
		ctxtime.Sleep(ctx, refetchDelay)
	}
}

func (b *Broadcaster) awaitPoll(ctx context.Context) (majority bool, err error) {
	p := b.polls.join()
	select {
	case <-p.done:
		return p.majority, nil
	case <-ctx.Done():
		return false, outbox.ErrNoLeader
	case <-b.Ctx.Done():
		return false, outbox.ErrClosed
	}
}

// follow polls the other nodes and fetches what this node lacks, until the node closes.
func (b *Broadcaster) follow() {
	var w witnesses
	for !b.IsClosing() {
		p := b.polls.begin()
		p.majority = b.pollWitnesses(&w)
		isInformed := !b.KnowsPast() && b.hasInformants()
		for _, s := range b.streams.all() {
			b.fill(s, b.streams.announced(s), mayArrive)
		}
		if isInformed {
			b.past.known.Store(true)
		}
		close(p.done)
		b.streams.expire(b.source)
		select {
		case <-b.polls.wanted:
		case <-b.polls.due():
		case <-b.Ctx.Done():
		}
	}
}

// pollWitnesses asks the nodes in reach for their positions, and reports whether this node has thus learned of every
// acknowledged publication. If that has become impossible, it tells the Listener, and starts afresh.
func (b *Broadcaster) pollWitnesses(w *witnesses) (complete bool) {
	links := b.Peers.AllLinks()
	answered := b.askPositions(links, func(answered []*bus.Link) bool { return b.meetsEveryMajority(w.among(answered)) })
	isWitnessed := b.meetsEveryMajority(w.among(answered))
	switch hasAll := len(answered)+1 >= len(b.Group.Members()); {
	case isWitnessed:
	case !b.meetsEveryMajority(idsOf(answered)):
		w.doubted = time.Time{}
		return false
	case !hasAll && w.doubt() < b.Scaled(giveUpAfter):
		return false
	}
	if !isWitnessed || w.isOutdated() {
		b.Listener.Missed(status.Position{}, time.Now())
	}
	w.appoint(links)
	return true
}

func idsOf(links []*bus.Link) (ids []string) {
	for _, l := range links {
		ids = append(ids, l.Peer.NodeID)
	}
	return ids
}

// askPositions asks nodes for their positions, and returns the links of those that have answered, once they suffice or the
// time is up. The next poll acts on later answers.
func (b *Broadcaster) askPositions(links []*bus.Link, suffice func([]*bus.Link) bool) (answered []*bus.Link) {
	responses := make(chan response, len(links))
	for _, l := range links {
		if l.Peer.Supports() < fsm.VersionPublications {
			b.past.noteInformant(l.Peer.NodeID) // it cannot tell, and must not hold up the agents of a rolling upgrade
			responses <- response{from: l}
			continue
		}
		l.Send(rpc.PublicationPositions, nil, func(answer []byte, err error) {
			b.notePositions(l.Peer.NodeID, answer)
			responses <- response{from: l, err: err}
		})
	}
	timer := time.NewTimer(b.Scaled(bus.QueryTimeout))
	defer timer.Stop()
	for left := len(links); left > 0 && !suffice(answered); left-- {
		select {
		case r := <-responses:
			if r.err == nil {
				answered = append(answered, r.from)
			}
		case <-timer.C:
			return answered
		}
	}
	return answered
}

// handlePositions answers with the result of KnowsPast and the progress of each source:
//
//	knows past b | ( source s | last | gone | age of gone )...
//
// It leaves out this node's round in flight. If this node died before that has reached anybody, the others would otherwise take
// it for lost.
func (b *Broadcaster) handlePositions(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) {
		var e wire.Encoder
		e.Bool(b.KnowsPast())
		for source, p := range b.streams.report(b.source) {
			if source == b.source {
				p.last = b.acknowledged.Load()
			}
			e.String(source)
			e.Uint(p.last)
			e.Uint(p.gone)
			encodeAge(&e, p.goneAt)
		}
		return e.Buf, nil
	}
}

// notePositions decodes the answer of the node with an id to PublicationPositions, and records what that announces.
func (b *Broadcaster) notePositions(id string, answer []byte) map[string]progress {
	report, now := map[string]progress{}, time.Now()
	d := wire.Decoder{Buf: answer}
	knowsPast := d.Bool()
	for d.Left() > 0 {
		source, p := d.String(), progress{last: d.Uint(), gone: d.Uint(), goneAt: decodeAge(&d, now)}
		if d.Err != nil {
			break
		}
		report[source] = p
		b.streams.announce(b.streams.of(source), p.last)
	}
	if knowsPast {
		b.past.noteInformant(id)
	}
	return report
}
