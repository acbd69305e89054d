package consistency

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Stream is one connection whose client sends without waiting for replies.
type Stream interface {
	// Send sends a command, or several in a transaction, and does not block. It returns false if the
	// connection has ended. Otherwise another goroutine calls answered once, with what Conn.Run would return.
	Send(commands [][]string, answered func([]any, Outcome)) bool
}

// Port has three connections to a node or an agent. Each function returns the latest of its kind.
type Port struct {
	Name   string
	Writer func() Stream
	Reader func() Stream // only reads, in bursts
	Prober func() Stream // only reads, and is mostly idle, so that a read starts at once
}

// Bursts returns a workload whose commands overlap on their connections, as those of a multiplexing
// client do. trip is the round trip between nodes. Each client's Node must be the name of a port.
// A client starts a burst every few seconds, and when it receives from cue.
func Bursts(ports []Port, trip time.Duration, cue <-chan struct{}) Workload {
	return &bursts{ports: ports, trip: trip, cue: cue, rounds: map[*Client][]*round{}}
}

type bursts struct {
	ports []Port
	trip  time.Duration
	cue   <-chan struct{}

	mu     sync.Mutex
	rounds map[*Client][]*round // not checked yet, the oldest first
}

const (
	// A client has this many rounds that are not checked, so that faults have time to lose or repeat their writes.
	openRounds = 8

	largeValue = 64 << 10 // bytes; a read of more does not overlap with other commands
)

// step sends two long bursts, which each pass through the same few rounds. The second follows the replies to the
// first. If those are late, it starts at a random moment, so that some commands time out while their successors do not.
func (w *bursts) step(c *Client) {
	c.await(w.cue)
	own := slices.IndexFunc(w.ports, func(p Port) bool { return p.Name == c.Node })
	rounds := make([]*round, 1+c.dice.IntN(5))
	for i := range rounds {
		rounds[i] = newRound(c, w.ports[own].Writer())
	}
	for range 2 {
		reader := w.ports[c.dice.IntN(len(w.ports))].Reader()
		var answered <-chan struct{}
		for _, r := range rounds {
			answered = w.burst(c, r, reader)
		}
		c.await(answered)
	}
	for _, r := range rounds {
		r.shrink()
	}
	w.keep(c, rounds)
}

// await waits for a signal, but no longer than a random time that may exceed the timeout of a command.
func (c *Client) await(signal <-chan struct{}) {
	select {
	case <-signal:
	case <-time.After(time.Duration(c.dice.Int64N(int64(10 * time.Second)))):
	}
}

// keep adds to a client's rounds, and checks the oldest.
func (w *bursts) keep(c *Client, played []*round) {
	w.mu.Lock()
	rounds := append(w.rounds[c], played...)
	w.mu.Unlock()
	for len(rounds) > openRounds && rounds[0].finish(c) {
		rounds = rounds[1:]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rounds[c] = rounds
}

// burst sends commands on the round's writer and on a reader, fractions of a round trip apart.
// The channel is closed when the writer has its replies.
func (w *bursts) burst(c *Client, r *round, reader Stream) (answered <-chan struct{}) {
	for range 3 + c.dice.IntN(6) {
		read, write := r.pick(c.dice)
		commands := [][]string{write}
		switch roll := c.dice.IntN(30); {
		case roll == 0:
			commands = [][]string{{"PING"}}
		case roll == 1:
			commands = [][]string{write, read}
		case roll < 12:
			commands = [][]string{read}
		}
		answered = r.send(r.writer, w.probe(c, r, read), commands...)
		if c.dice.IntN(4) > 0 {
			time.Sleep(time.Duration(c.dice.Int64N(int64(w.trip * 2 / 3))))
		}
		if c.dice.IntN(3) > 0 {
			read, _ = r.pick(c.dice)
			r.send(reader, w.probe(c, r, read), read)
		}
	}
	return answered
}

// probe returns what follows in the instant of a reply: mostly nil, and sometimes a read at every port.
func (w *bursts) probe(c *Client, r *round, read []string) func() {
	if c.dice.IntN(8) > 0 {
		return nil
	}
	return func() {
		for _, p := range w.ports {
			r.send(p.Prober(), nil, read)
		}
	}
}

func (w *bursts) evaluate(c *Client) error {
	for _, rounds := range w.rounds {
		for _, r := range rounds {
			for began := time.Now(); !r.finish(c); time.Sleep(100 * time.Millisecond) {
				if time.Since(began) > mustTime {
					return fmt.Errorf("%s* cannot be read although everything is repaired", r.prefix)
				}
			}
		}
	}
	return nil
}
