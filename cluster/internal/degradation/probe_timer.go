package degradation

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// JumboBytes is an amount of probe padding that fills the largest packet of any Ethernet, and still fits into TCP's
	// initial congestion window.
	JumboBytes = 12 << 10

	// MaxPadding is the most padding, in bytes, that a probe carries. It bounds the traffic that probes add.
	MaxPadding = 64 << 10

	// Exchanges is the number of round trips in a thorough probe. A single round trip would usually miss the packet
	// loss of a link and the pauses of a throttled process.
	Exchanges = 4

	// maxJitter bounds the random pause before each exchange, which keeps probes from running in step with a CPU
	// quota's period.
	maxJitter = 50 * time.Millisecond
	// resultTTL is how long a ProbeTimer keeps its result after the last probe has ended.
	resultTTL = 6 * time.Second
)

// ProbeTimer runs the probes of one network path, one at a time, and remembers the path's latency. It is safe for
// concurrent use.
type ProbeTimer struct {
	mu           sync.Mutex
	running      bool
	awaitedSince time.Time     // when the wait for an outstanding reply began, or zero; a failed exchange leaves it set
	took         time.Duration // latest probe result; the exchanges of a running probe can raise it early
	ended        time.Time     // when the last probe ended
}

// Exchange performs one round trip of a probe: it sends a message with the given number of padding bytes, and waits for
// the reply.
type Exchange func(padding int) error

// Run runs a probe of the given number of round trips, or returns nil at once if a probe is already running. Only the
// first exchange carries the padding. The result, which Latency returns, is the duration of the first exchange or the
// mean of all exchanges, whichever is longer.
func (t *ProbeTimer) Run(ctx context.Context, exchanges, padding int, exchange Exchange) error {
	if !t.begin() {
		return nil
	}
	defer t.end()
	var first, sum time.Duration
	for i := range exchanges {
		if exchanges > 1 {
			select {
			case <-time.After(rand.N(maxJitter)):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		began := time.Now()
		t.ExpectReply()
		if err := exchange(padding); err != nil {
			return err
		}
		sum += time.Since(began)
		if i == 0 {
			first, padding = sum, 0
		}
		t.answered(max(first, sum/time.Duration(exchanges), time.Microsecond), i == exchanges-1)
	}
	return nil
}

func (t *ProbeTimer) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	wasRunning := t.running
	t.running = true
	return !wasRunning
}

func (t *ProbeTimer) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running, t.ended = false, time.Now()
}

func (t *ProbeTimer) expire() {
	if !t.running && !t.ended.IsZero() && time.Since(t.ended) > resultTTL {
		t.awaitedSince, t.took, t.ended = time.Time{}, 0, time.Time{}
	}
}

// answered records the reply to one exchange of the running probe. If final is set, atLeast is the probe's result.
// Otherwise it is a lower bound of the result, and replaces the previous result only if it is higher.
func (t *ProbeTimer) answered(atLeast time.Duration, final bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaitedSince = time.Time{}
	if final || atLeast > t.took {
		t.took = atLeast
	}
}

// ExpectReply starts the wait for a reply, which Latency counts. It does nothing if a reply is already outstanding.
func (t *ProbeTimer) ExpectReply() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.awaitedSince.IsZero() {
		t.awaitedSince = time.Now()
	}
}

// AwaitsReply reports whether a reply is outstanding, which it remains after a failed exchange.
func (t *ProbeTimer) AwaitsReply() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.awaitedSince.IsZero()
}

// Latency returns the last probe's result, or the age of the outstanding reply if that is longer. A dead path therefore
// needs no special case: it appears ever slower. Latency returns 0 if there is no recent probe.
func (t *ProbeTimer) Latency() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	if t.awaitedSince.IsZero() {
		return t.took
	}
	return max(t.took, time.Since(t.awaitedSince))
}
