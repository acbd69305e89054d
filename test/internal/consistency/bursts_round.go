package consistency

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
)

// round records all commands on a few keys, which one connection writes and any may read.
type round struct {
	prefix string // of its keys
	writer Stream
	large  bool // it has a large value

	mu      sync.Mutex
	history []exchange
}

// newRound starts a round, and seldom gives it a large value.
func newRound(c *Client, writer Stream) *round {
	r := &round{prefix: fmt.Sprintf("burst:%d:", c.numbers.Add(1)), writer: writer, large: c.dice.IntN(24) == 0}
	if r.large {
		r.send(writer, nil, []string{"SETRANGE", r.prefix + "large", strconv.Itoa(largeValue), "x"})
	}
	return r
}

// shrink deletes the large value, which would slow every snapshot and digest.
func (r *round) shrink() {
	if r.large {
		r.send(r.writer, nil, []string{"DEL", r.prefix + "large"})
	}
}

// reads returns a read of each small key.
func (r *round) reads() [][]string {
	return [][]string{{"GET", r.prefix + "text"}, {"GET", r.prefix + "count"}, {"LLEN", r.prefix + "list"}, {"HGETALL", r.prefix + "hash"}}
}

// pick returns a random write, and a read of the same key or of the large value.
func (r *round) pick(dice *rand.Rand) (read, write []string) {
	kind := dice.IntN(len(r.reads()))
	read = r.reads()[kind]
	key, value := read[1], strconv.Itoa(dice.IntN(1e6))
	write = [][]string{{"SET", key, value}, {"INCR", key}, {"RPUSH", key, value}, {"HSET", key, "field", value}}[kind]
	if dice.IntN(8) == 0 {
		write = []string{"EXPIRE", key, "1000000"}
	}
	if r.large && dice.IntN(3) == 0 {
		read = []string{"GET", r.prefix + "large"}
	}
	return read, write
}

// send sends and records commands. It calls then, unless that is nil, when they have succeeded.
// The channel is closed when they have any outcome.
func (r *round) send(s Stream, then func(), commands ...[]string) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.history)
	answered := make(chan struct{})
	sent := s.Send(commands, func(replies []any, out Outcome) {
		defer close(answered)
		r.record(i, replies, out)
		if then != nil && out == Done {
			then()
		}
	})
	if sent {
		r.history = append(r.history, exchange{conn: s, writer: s == r.writer, commands: commands})
	} else {
		close(answered)
	}
	return answered
}

func (r *round) record(i int, replies []any, out Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := &r.history[i]
	e.replies = replies
	e.outcome = out
	e.end = len(r.history)
}

// finish reads the keys once more, checks the round, and deletes them. It returns false if a reply is missing.
func (r *round) finish(c *Client) bool {
	r.mu.Lock()
	history := slices.Clone(r.history)
	r.mu.Unlock()
	if len(history) == 0 {
		return true
	}
	if slices.ContainsFunc(history, func(e exchange) bool { return e.end == 0 }) {
		return false
	}
	replies, out := c.transaction(r.reads()...)
	if out != Done {
		return false
	}
	history = append(history, exchange{conn: c.Node, commands: r.reads(), replies: replies, outcome: Done, end: len(history) + 1})
	if !inOrder(history) {
		c.Find("no order of the commands on %s* explains their replies:%s", r.prefix, describeExchanges(history))
	}
	del := []string{"DEL", r.prefix + "large"}
	for _, read := range r.reads() {
		del = append(del, read[1])
	}
	c.Do(del...)
	return true
}
