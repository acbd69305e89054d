package broadcast

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/status"
)

const (
	// retainedBytes limits the memory of the rounds that a node retains for others. A round that would displace half of
	// them is not retained.
	retainedBytes = 8 << 20
	roundBytes    = 192 // memory of a retained round besides its payload and answers

	// sourceTime is how long a node reports a silent source to others. It forgets the source once no other node
	// has reported it for as long.
	sourceTime = 20 * time.Minute
)

// streams records how far this node has come in the publications of each source, including its own, and retains the
// latest rounds. Its lock is never held during a call of the Listener.
type streams struct {
	mu       sync.Mutex
	bySource map[string]*stream
	order    []*stream // the stream of each retained round, oldest round first
	bytes    int
}

// stream is the publications of one source.
type stream struct {
	source string

	// delivering is held while the Listener is told of the source's publications, and while last changes. The source
	// itself needs no such lock, because only one of its goroutines sends.
	delivering base.Mutex

	// The fields below are guarded by streams.mu.
	progress
	heard     time.Time       // when the publication with the number last was first heard of
	announced uint64          // the highest number that another node has reported
	mentioned time.Time       // when last has changed, or another node has reported the source
	rounds    []retainedRound // in order
	advanced  chan struct{}   // closed when last changes; nil while nobody waits for that
}

// progress is what a node tells others about one source.
type progress struct {
	last   uint64    // the Listener has received, or has missed, all publications up to this number
	gone   uint64    // the highest number up to last that is not retained
	goneAt time.Time // when the publication with the number gone was first heard of
}

// retainedRound is a round as a node keeps it.
type retainedRound struct {
	first, last uint64
	payload     []byte
	heard       time.Time
	answers     []byte // the Listener's encoded answers, for the source, whose RPC may arrive after the round was fetched
}

func (r *retainedRound) size() int { return roundBytes + cap(r.payload) + cap(r.answers) }

// of returns the stream of a source, which it creates on the first call.
func (t *streams) of(source string) *stream {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bySource[source]
	if s == nil {
		if t.bySource == nil {
			t.bySource = map[string]*stream{}
		}
		s = &stream{source: source, delivering: base.NewMutex(), mentioned: time.Now()}
		t.bySource[source] = s
	}
	return s
}

func (t *streams) all() []*stream {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.bySource))
}

func (t *streams) last(s *stream) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.last
}

// latest returns a stream's last position, and when it was first heard of.
func (t *streams) latest(s *stream) (status.Position, time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return status.Position{Source: s.source, Number: s.last}, s.heard
}

// watch returns a stream's last number, and a channel that is closed when that changes.
func (t *streams) watch(s *stream) (last uint64, advanced <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.advanced == nil {
		s.advanced = make(chan struct{})
	}
	return s.last, s.advanced
}

// announce records that another node has a stream's publications up to a number.
func (t *streams) announce(s *stream, number uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.announced, s.mentioned = max(s.announced, number), time.Now()
}

func (t *streams) announced(s *stream) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.announced
}

// report returns the progress of each source that has published within sourceTime, and that of the source own.
func (t *streams) report(own string) map[string]progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	report := map[string]progress{}
	for source, s := range t.bySource {
		if s.last > 0 && (source == own || time.Since(s.heard) < sourceTime) {
			report[source] = s.progress
		}
	}
	return report
}

// positions returns the last position of each source that has published within sourceTime.
func (t *streams) positions() (all []status.Position) {
	for source, p := range t.report("") {
		all = append(all, status.Position{Source: source, Number: p.last})
	}
	return all
}

// retain advances a stream past its next round, and keeps that round in place of the oldest ones.
func (t *streams) retain(s *stream, r retainedRound) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.advance(r.last, r.heard)
	if r.size() > retainedBytes/2 {
		s.markGone(r.last, r.heard)
		return
	}
	s.rounds = append(s.rounds, r)
	t.order = append(t.order, s)
	t.bytes += r.size()
	for t.bytes > retainedBytes {
		t.dropOldest()
	}
}

func (t *streams) dropOldest() {
	s := t.order[0]
	oldest := &s.rounds[0]
	s.markGone(oldest.last, oldest.heard)
	t.bytes -= oldest.size()
	*oldest, t.order[0] = retainedRound{}, nil
	s.rounds, t.order = s.rounds[1:], t.order[1:]
	if len(s.rounds) == 0 {
		s.rounds = nil
	}
}

// skip advances a stream to a number without the publications up to it.
func (t *streams) skip(s *stream, upTo uint64, heard time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.advance(upTo, heard)
	s.markGone(upTo, heard)
}

func (s *stream) advance(last uint64, heard time.Time) {
	s.last, s.heard, s.mentioned = last, heard, time.Now()
	if s.advanced != nil {
		close(s.advanced)
		s.advanced = nil
	}
}

func (s *stream) markGone(number uint64, heard time.Time) {
	if number > s.gone {
		s.gone, s.goneAt = number, heard
	}
}

// roundsFrom returns the consecutive retained rounds of a source that begin at a number, until they have reached limit
// bytes. It returns none if the round with that first number is not retained.
func (t *streams) roundsFrom(first status.Position, limit int) (rounds []retainedRound) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.bySource[first.Source]
	if s == nil {
		return nil
	}
	next := first.Number
	i, _ := slices.BinarySearchFunc(s.rounds, next, func(r retainedRound, n uint64) int { return cmp.Compare(r.first, n) })
	for ; i < len(s.rounds) && s.rounds[i].first == next && limit > 0; i++ {
		rounds = append(rounds, s.rounds[i])
		next = s.rounds[i].last + 1
		limit -= s.rounds[i].size()
	}
	return rounds
}

// expire forgets the sources that nobody has mentioned for sourceTime, except for the source own. Their rounds remain in order until
// newer ones displace them.
func (t *streams) expire(own string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.bySource, func(source string, s *stream) bool { return source != own && time.Since(s.mentioned) > sourceTime })
}
