package consistency

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/test/internal/history"
)

// registers are read, set, exchanged, incremented and deleted by all clients. Their histories have
// to be linearizable.
type registers struct{ history.Registers }

const (
	registersAtATime = 4
	// registerTurn is how long keys are in use. The checker needs more time for each command
	// without an answer in the history of a key.
	registerTurn = 2 * time.Second
)

var registerMix = history.Mix{{"GET", 35}, {"SET", 20}, {"CAS", 25}, {"INCR", 10}, {"SETNX", 5}, {"DEL", 5}}

func register(turn int64, k int) string { return fmt.Sprintf("register:%d:%d", turn, k) }

func (r *registers) step(c *Client) {
	op := r.Choose(c.dice, register(c.turn(registerTurn), c.dice.IntN(registersAtATime)), registerMix)
	if c.napped {
		op.Name = "GET"
	}
	if operation, ok := keep(c, op); ok {
		r.Add(operation)
	}
}

// keep runs an operation. False means that it adds nothing to the history.
func keep(c *Client, op history.Op) (porcupine.Operation, bool) {
	id := c.ID // Do changes the ID after an unknown outcome
	reply, out := c.Do(op.Args()...)
	op.Call, op.End = c.Call, c.End
	return history.Learned(int(id), op, reply, out)
}

// evaluate reads every register once more, to see whether acknowledged writes are still there.
func (r *registers) evaluate(c *Client) error {
	for turn := range c.turn(registerTurn) + 1 {
		for k := range registersAtATime {
			if operation, ok := keep(c, history.Op{Name: "GET", Key: register(turn, k)}); ok {
				r.Add(operation)
			}
		}
	}
	if err := r.Check(checkTime); err != nil {
		c.Find("registers: %v", err)
	}
	return nil
}

// checkTime bounds the check of one workload's history, and so the memory that it needs. Seconds
// are usual for the history of an hour.
const checkTime = time.Minute
