package consistency

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/test/internal/history"
)

// touches are page views under a local touch policy: a client reads a session, and then extends it or saves it. Meanwhile others
// change and delete it. The history has to be linearizable, except that a touch may count as of the read before it: see atTheirReads.
type touches struct {
	isLocal atomic.Bool
	values  atomic.Int64

	mu     sync.Mutex
	visits []visit
}

// Touches returns the workload of local touches. It is not among Workloads, because its clients have to come through the client
// port, and Client.Node has to name the process that answers.
func Touches() Workload { return &touches{} }

// visit is a command, and the agent or node that has answered it.
type visit struct {
	server string
	porcupine.Operation
}

func (v visit) op() history.Op         { return v.Input.(history.Op) }
func (v visit) result() history.Result { return v.Output.(history.Result) }

const (
	touchedAtATime = 4
	touchedTurn    = 8 * time.Second
	touchedTTL     = 5 * time.Second
	touchedPercent = 60          // so that the slack outlasts a grant
	touchedAge     = time.Second // for which the manual lets a read answer touches
)

func (w *touches) step(c *Client) {
	if !w.isLocal.Load() && c.dice.IntN(10) == 0 || c.dice.IntN(200) == 0 { // now and then the policy is not local for a while
		option := []string{",local", ",local", ""}[c.dice.IntN(3)]
		_, out := c.Do("POLICY", "SET", "touched:", "TOUCH", fmt.Sprint(touchedPercent, "%", option))
		w.isLocal.Store(out == Done && option != "")
	}
	key := fmt.Sprintf("touched:%d:%d", c.turn(touchedTurn), c.dice.IntN(touchedAtATime))
	read, ok := w.do(c, history.Op{Name: "GET", Key: key})
	if !ok {
		return
	}
	if read.Nil {
		w.do(c, w.save(key, w.values.Add(1), touchedTTL))
		return
	}
	ttl := touchedTTL
	if c.dice.IntN(4) == 0 { // less or more than the key has, or nearly the same
		ttl = touchedTTL/2 + time.Duration(c.dice.Int64N(int64(touchedTTL)))
	}
	switch n := c.dice.IntN(100); { // while the page is made
	case n < 5:
		w.do(c, history.Op{Name: "DEL", Key: key})
	case n < 8:
		w.do(c, w.save(key, w.values.Add(1), touchedTTL))
	case n < 11:
		read.Value = w.values.Add(1)
	case n < 60:
		time.Sleep(time.Duration(c.dice.Int64N(int64(2 * touchedAge))))
	}
	touch := w.save(key, read.Value, ttl)
	if c.dice.IntN(2) == 0 {
		touch.Name = "PEXPIRE"
	}
	w.do(c, touch)
	w.do(c, history.Op{Name: "PTTL", Key: key})
}

func (w *touches) save(key string, value int64, ttl time.Duration) history.Op {
	micros := ttl.Milliseconds() * 1000
	return history.Op{Name: "SET", Key: key, Value: value, TTL: micros, Late: micros * touchedPercent / 100}
}

// do runs a command and records it. ok means that it has an answer.
func (w *touches) do(c *Client, op history.Op) (result history.Result, ok bool) {
	time.Sleep(time.Millisecond) // in virtual time, a command would otherwise seem to overlap the one before it
	id := c.ID                   // Do changes the ID after an unknown outcome
	reply, out := c.Do(op.Args()...)
	op.Call, op.End = c.Call, c.End
	operation, counts := history.Learned(int(id), op, reply, out)
	if !counts && out != Unknown {
		return result, false
	}
	if !counts { // a read whose answer is lost may have left a grant
		operation = porcupine.Operation{ClientId: int(id), Input: op, Output: history.Result{Unknown: true}, Call: op.Call, Return: op.End}
	}
	v := visit{c.Node, operation}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.visits = append(w.visits, v)
	return v.result(), out == Done
}

func (w *touches) evaluate(c *Client) error {
	if err := history.CheckSkewed(atTheirReads(w.visits), c.Skew, checkTime); err != nil {
		c.Find("touches: %v", err)
	}
	return nil
}

// atTheirReads returns the history in which each touch that may be local begins with the read before it, so that it can take effect
// there. The deadline that it asks for still counts from its own beginning, which the model takes from the Op.
func atTheirReads(visits []visit) (operations []porcupine.Operation) {
	type place struct{ server, key string }
	byPlace := map[place][]visit{}
	for _, v := range visits {
		at := place{v.server, v.op().Key}
		byPlace[at] = append(byPlace[at], v)
	}
	for _, v := range visits {
		operation := v.Operation
		others := byPlace[place{v.server, v.op().Key}]
		for _, read := range others {
			if mayAnswer(read, v) && !isEnded(read, v, others) {
				operation.Call = min(operation.Call, read.Call)
			}
		}
		operations = append(operations, operation)
	}
	return operations
}

// mayAnswer reports whether a command is a touch that changes nothing of what a recent read has found.
func mayAnswer(read, touch visit) bool {
	r, t, found := read.op(), touch.op(), read.result()
	if r.Name != "GET" || found.Nil || r.Call > t.End || t.Call-r.End > touchedAge.Microseconds() || touch.result().Unknown {
		return false
	}
	return t.Name == "PEXPIRE" && touch.result().Value == 1 || t.Name == "SET" && (found.Unknown || found.Value == t.Value)
}

// isEnded reports whether the server has answered another command for the key between a read and a touch, other than such a touch.
func isEnded(read, touch visit, others []visit) bool {
	for _, v := range others {
		if v.op().Call > read.op().End && v.op().End < touch.op().Call && !v.result().Unknown && !mayAnswer(read, v) {
			return true
		}
	}
	return false
}
