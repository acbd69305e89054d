package pace

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// JumboBytes of ballast fill the largest packet of any Ethernet, and still fit into TCP's first window.
	JumboBytes = 12 << 10

	// MaxBallast bounds what a trial adds to the traffic.
	MaxBallast = 64 << 10

	// Exchanges make a thorough trial. One alone would mostly miss the losses of a link, and the pauses of a throttled process.
	Exchanges = 4

	longestPause = 50 * time.Millisecond // before an exchange; random, so that trials do not keep step with a CPU quota
	resultLasts  = 6 * time.Second
)

// Gauge times the trials of one path. It is safe for concurrent use.
type Gauge struct {
	mu      sync.Mutex
	running bool
	owes    time.Time     // since when an answer is due; it stays after a failure
	took    time.Duration // in the last trial that succeeded
	ended   time.Time     // when the last trial did
}

// Exchange sends a message with some bytes of ballast, and waits for the answer.
type Exchange func(ballast int) error

// Try runs a trial, unless one is running. Only the first exchange carries the ballast. The result is its time, or the mean of all
// if that is longer.
func (g *Gauge) Try(ctx context.Context, exchanges, ballast int, exchange Exchange) error {
	if !g.begin() {
		return nil
	}
	defer g.end()
	var first, sum time.Duration
	for i := range exchanges {
		if exchanges > 1 {
			select {
			case <-time.After(rand.N(longestPause)):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		began := time.Now()
		g.Owe()
		if err := exchange(ballast); err != nil {
			return err
		}
		sum += time.Since(began)
		if i == 0 {
			first, ballast = sum, 0
		}
		g.answered(max(first, sum/time.Duration(exchanges), time.Microsecond), i == exchanges-1)
	}
	return nil
}

func (g *Gauge) begin() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire()
	wasRunning := g.running
	g.running = true
	return !wasRunning
}

func (g *Gauge) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running, g.ended = false, time.Now()
}

func (g *Gauge) expire() {
	if !g.running && !g.ended.IsZero() && time.Since(g.ended) > resultLasts {
		g.owes, g.took, g.ended = time.Time{}, 0, time.Time{}
	}
}

// answered takes the least that the trial's result can still be.
func (g *Gauge) answered(atLeast time.Duration, final bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.owes = time.Time{}
	if final || atLeast > g.took {
		g.took = atLeast
	}
}

// Owe notes that an answer is due from now on, unless one is already.
func (g *Gauge) Owe() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.owes.IsZero() {
		g.owes = time.Now()
	}
}

// Owes reports whether an answer is due.
func (g *Gauge) Owes() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.owes.IsZero()
}

// Read returns the last result, or for how long an answer has been due if that is longer. So a dead path is only one that gets ever
// slower. It is 0 if nothing is known.
func (g *Gauge) Read() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire()
	if g.owes.IsZero() {
		return g.took
	}
	return max(g.took, time.Since(g.owes))
}
