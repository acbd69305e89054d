package consistency

import (
	"fmt"
	"strconv"
	"sync"
	"time"
)

// pipelines are reads and writes that one connection sends at once. A read has to see all writes before
// it, and none behind it.
//
//   - Each client has a counter that no other one uses. So it knows every reply.
//   - Two clients run a duel at the same time, on two keys. Each writes its own key and reads the
//     other's. If both write first, at least one sees the other's write. If both read first, at least
//     one does not.
type pipelines struct {
	mu      sync.Mutex
	counts  map[int64]int64 // by the ID of the client
	duels   int64
	waiting *duel // for a second client
}

// duel has what two clients have seen.
type duel struct {
	number     int64
	writeFirst bool
	full       chan struct{} // closed when the second client comes

	over  int     // clients that have finished
	known [2]bool // all commands have run
	saw   [2]bool
}

// duelTimeout is how long a client waits for another one.
const duelTimeout = 300 * time.Millisecond

func (w *pipelines) step(c *Client) {
	if c.dice.IntN(3) == 0 {
		w.fight(c)
	} else {
		w.count(c)
	}
}

// count sends a pipeline to the client's own counter.
func (w *pipelines) count(c *Client) {
	id := c.ID // another one after an unknown outcome
	key := pipelineCounter(id)
	var commands [][]string
	for range 2 + c.dice.IntN(8) {
		commands = append(commands, []string{[...]string{"GET", "INCR"}[c.dice.IntN(2)], key})
	}
	replies, out := c.run(false, commands...)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch out {
	case Refused:
		return
	case Unknown:
		delete(w.counts, id)
		return
	}
	count, wrong := checkPipeline(w.counts[id], commands, replies)
	if wrong != "" {
		c.Find("%s at %s: %s", key, c.Node, wrong)
	}
	w.counts[id] = count
}

func pipelineCounter(id int64) string { return fmt.Sprintf("pipeline:%d", id) }

// checkPipeline returns the value of a counter after a pipeline of GET and INCR, and what is wrong with the
// replies.
func checkPipeline(count int64, commands [][]string, replies []any) (after int64, wrong string) {
	before := count
	for i, reply := range replies {
		if reply == Refused {
			continue
		}
		var want any
		if commands[i][0] == "INCR" {
			count++
			want = count
		} else if count > 0 {
			want = strconv.FormatInt(count, 10)
		}
		if reply != want && wrong == "" {
			wrong = fmt.Sprintf("%q after %d has the replies %v: number %d must be %v", commands, before, replies, i+1, want)
		}
	}
	return count, wrong
}

// fight takes part in a duel, if another client comes in time.
func (w *pipelines) fight(c *Client) {
	d, side := w.enter(c)
	if d == nil {
		return
	}
	mine, other := fmt.Sprintf("duel:%d:%d", d.number, side), fmt.Sprintf("duel:%d:%d", d.number, 1-side)
	commands := [][]string{{"GET", other}, {"SET", mine, "x"}}
	if d.writeFirst {
		commands = [][]string{{"SET", mine, "x"}, {"GET", other}}
	}
	replies, out := c.run(false, commands...)
	w.mu.Lock()
	if d.known[side] = out == Done && replies[0] != Refused && replies[1] != Refused; d.known[side] {
		d.saw[side] = replies[len(replies)-1] == "x" || replies[0] == "x"
	}
	d.over++
	over, wrong := d.over == 2, d.evaluate()
	w.mu.Unlock()
	if wrong != "" {
		c.Find("%s", wrong)
	}
	if over {
		c.Do("DEL", mine, other)
	}
}

// enter returns a duel and the client's side in it, or nil if nobody else has come.
func (w *pipelines) enter(c *Client) (d *duel, side int) {
	w.mu.Lock()
	if d = w.waiting; d != nil {
		w.waiting = nil
		close(d.full)
		w.mu.Unlock()
		return d, 1
	}
	w.duels++
	d = &duel{number: w.duels, writeFirst: c.dice.IntN(2) == 0, full: make(chan struct{})}
	w.waiting = d
	w.mu.Unlock()
	select {
	case <-d.full:
		return d, 0
	case <-time.After(duelTimeout):
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == d {
		w.waiting = nil
		return nil, 0
	}
	return d, 0
}

// evaluate returns what is wrong with a duel that is over.
func (d *duel) evaluate() (wrong string) {
	switch {
	case d.over < 2 || !d.known[0] || !d.known[1] || d.saw[0] != d.saw[1]:
	case d.writeFirst && !d.saw[0]:
		return fmt.Sprintf("duel %d: both clients have written before they read, and neither has seen the other", d.number)
	case !d.writeFirst && d.saw[0]:
		return fmt.Sprintf("duel %d: both clients have read before they wrote, and each has seen the other", d.number)
	}
	return ""
}

// evaluate reads every counter once more.
func (w *pipelines) evaluate(c *Client) error {
	for id, count := range w.counts {
		reply, err := c.Must("GET", pipelineCounter(id))
		if err != nil {
			return err
		}
		if got := integer(reply); got != count {
			c.Find("%s is %d at the end, and was %d", pipelineCounter(id), got, count)
		}
	}
	return nil
}
