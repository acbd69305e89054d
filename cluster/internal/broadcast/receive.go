package broadcast

import (
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// handlePublications answers a round that its source has sent, once this node has had all that precedes it.
func (b *Broadcaster) handlePublications(fields *wire.Decoder) bus.RespondFunc {
	heard := time.Now()
	return func() ([]byte, error) {
		r, err := decodeRound(fields.Buf, heard)
		if err != nil {
			return nil, err
		}
		s := b.streams.of(r.source)
		if b.streams.last(s) < r.first-1 {
			b.fill(s, r.first-1, overtaken)
		}
		return b.deliver(s, r), b.Ctx.Err()
	}
}

// deliver passes a round to the Listener if it is the next one of its stream. It returns the Listener's encoded answers,
// also for a retained round that was delivered before.
func (b *Broadcaster) deliver(s *stream, r *round) (answers []byte) {
	for _, at := range r.after {
		if at.Source != r.source {
			b.fill(b.streams.of(at.Source), at.Number, mayArrive)
		}
	}
	s.delivering.Lock()
	defer s.delivering.Unlock()
	if r.first != b.streams.last(s)+1 {
		if had := b.streams.roundsFrom(status.Position{Source: r.source, Number: r.first}, 1); len(had) > 0 {
			return had[0].answers
		}
		return nil
	}
	var e wire.Encoder
	for _, m := range r.messages {
		appendAnswer(&e, b.Listener.Receive(m.body, m.at, m.via))
	}
	r.answers = e.Buf
	b.streams.retain(s, r.retainedRound)
	return r.answers
}

// isPast reports whether a publication of that time concerns nobody here: it precedes this process, or is so old that this
// node has had it and forgotten its source (see maxAbsence).
func (b *Broadcaster) isPast(published time.Time) bool {
	return published.Before(b.started) || time.Since(published) > sourceTime
}

// skipPast moves a stream past publications for which isPast holds.
func (b *Broadcaster) skipPast(s *stream, upTo uint64, published time.Time) {
	s.delivering.Lock()
	defer s.delivering.Unlock()
	if upTo <= b.streams.last(s) {
		return
	}
	b.streams.skip(s, upTo, published)
	if published.After(b.started) {
		published = time.Time{} // the Listener has had these publications
	}
	b.Listener.Missed(status.Position{Source: s.source, Number: upTo}, published)
}

// giveUp tells the Listener that it misses a stream's publications, unless the stream has advanced beyond stalledAt. It
// skips all that other nodes have announced, because under load the next ones would be gone too by now.
func (b *Broadcaster) giveUp(s *stream, stalledAt uint64) {
	s.delivering.Lock()
	defer s.delivering.Unlock()
	if b.streams.last(s) == stalledAt {
		upTo, now := b.streams.announced(s), time.Now()
		b.Listener.Missed(status.Position{Source: s.source, Number: upTo}, now)
		b.streams.skip(s, upTo, now)
	}
}

// ReportMissed tells a new Listener that it has missed all publications so far.
func (b *Broadcaster) ReportMissed() {
	for _, s := range b.streams.all() {
		s.delivering.Lock()
		if last, heard := b.streams.latest(s); last.Number > 0 {
			b.Listener.Missed(last, heard)
		}
		s.delivering.Unlock()
	}
}
