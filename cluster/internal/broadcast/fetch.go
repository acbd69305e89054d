package broadcast

import (
	"bytes"
	"context"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

const (
	// fetchDelay is how long a stream may stand still before this node fetches what it lacks. Most of what another node
	// has and this one lacks is merely in flight.
	fetchDelay = 10 * time.Millisecond

	// refetchDelay separates the attempts to fetch publications that no node in reach has had.
	refetchDelay = 100 * time.Millisecond

	// giveUpAfter is how long a stream may stand still before its missing publications count as lost. That gives a
	// broken link time to be dialled again, and a long message time to arrive.
	giveUpAfter = 3 * time.Second

	fetchBytes = 1 << 20 // a response takes no further round once it has this size
)

// prospect says whether missing publications may still come from their source by themselves.
type prospect bool

const (
	mayArrive prospect = true
	overtaken prospect = false // the source's link has brought a later one
)

// fill returns when the Listener has received, or has missed, a stream's publications up to a number, or when the node
// closes. Several goroutines may fill a stream at the same time.
func (b *Broadcaster) fill(s *stream, upTo uint64, missing prospect) {
	if s.source == b.source {
		return
	}
	b.streams.announce(s, upTo)
	moved, delay := time.Now(), fetchDelay
	for !b.IsClosing() {
		last, advanced := b.streams.watch(s)
		if last >= upTo {
			return
		}
		if b.advancesWithin(delay, s, advanced) {
			moved, delay = time.Now(), fetchDelay
			continue
		}
		switch sourceLacks := b.fetchFromAny(s, last); {
		case b.streams.last(s) > last:
			moved, delay = time.Now(), 0
		case sourceLacks && missing == overtaken, time.Since(moved) > b.Scaled(giveUpAfter):
			b.giveUp(s, last)
		default:
			delay = refetchDelay
		}
	}
}

// advancesWithin reports whether a stream's channel from streams.watch is closed within a delay, or by a delivery that has
// begun by then.
func (b *Broadcaster) advancesWithin(delay time.Duration, s *stream, advanced <-chan struct{}) bool {
	select {
	case <-advanced:
		return true
	case <-time.After(delay):
	}
	s.delivering.Lock()
	defer s.delivering.Unlock()
	select {
	case <-advanced:
		return true
	default:
		return false
	}
}

// fetchFromAny tries to advance a stream beyond the number last, with the help of the first node that can. It reports
// whether the source itself has answered that it does not retain the next round.
func (b *Broadcaster) fetchFromAny(s *stream, last uint64) (sourceLacks bool) {
	ctx, cancel := context.WithTimeout(b.Ctx, b.Scaled(bus.QueryTimeout))
	defer cancel()
	for l, answer := range bus.CallAll(ctx, b.Peers.AllLinks(), rpc.PublicationPositions, nil) {
		switch theirs := b.notePositions(l.Peer.NodeID, answer)[s.source]; {
		case theirs.last <= last:
		case theirs.gone > last && b.isPast(theirs.goneAt):
			b.skipPast(s, theirs.gone, theirs.goneAt)
		default:
			err := b.fetch(l, s, last+1)
			sourceLacks = sourceLacks || err == nil && sourceOf(l.Peer.Boot) == s.source
		}
		if b.streams.last(s) > last {
			return false
		}
	}
	return sourceLacks
}

// fetch asks a node for the rounds of a stream that begin at a number, and delivers those that it gets.
func (b *Broadcaster) fetch(l *bus.Link, s *stream, first uint64) error {
	var e wire.Encoder
	encodePosition(&e, status.Position{Source: s.source, Number: first})
	answer, err := l.CallUntil(b.Ctx.Done(), rpc.FetchPublications, e.Buf, b.DeliveryTimeout())
	if err != nil {
		return err
	}
	now := time.Now()
	for d := (wire.Decoder{Buf: answer}); d.Left() > 0; {
		heard := decodeAge(&d, now)
		r, err := decodeRound(bytes.Clone(d.Bytes()), heard) // a copy, so that one retained round does not keep the whole response
		if err != nil {
			return err
		}
		if b.isPast(heard) {
			b.skipPast(s, r.last, heard)
			continue
		}
		b.polls.noteFetch(now)
		b.deliver(s, r)
	}
	return nil
}

// handleFetch answers with the retained rounds that begin at a position, each as age | payload s.
func (b *Broadcaster) handleFetch(fields *wire.Decoder) bus.RespondFunc {
	first := decodePosition(fields)
	return func() ([]byte, error) {
		var e wire.Encoder
		for _, r := range b.streams.roundsFrom(first, fetchBytes) {
			encodeAge(&e, r.heard)
			e.Bytes(r.payload)
		}
		return e.Buf, nil
	}
}

// encodeAge encodes a moment as the milliseconds since then, because the nodes' clocks differ. The receiver takes the
// moment for a little later than it was, which errs on the side of delivering or reporting a publication.
func encodeAge(e *wire.Encoder, t time.Time) {
	e.Uint(uint64(min(time.Since(t), maxAge).Milliseconds()))
}

func decodeAge(d *wire.Decoder, now time.Time) time.Time {
	return now.Add(-time.Duration(min(d.Uint(), uint64(maxAge.Milliseconds()))) * time.Millisecond)
}

// maxAge stands for all greater ages, which make no difference.
const maxAge = 3 * sourceTime
