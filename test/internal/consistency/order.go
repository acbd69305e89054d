package consistency

import (
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"
)

// exchange is a command or a transaction, and its outcome. A history lists them as they were sent.
// Positions in it stand in for time, so events within one instant of a virtual clock have an order too.
type exchange struct {
	conn     any  // identifies the connection
	writer   bool // that is the history's only connection that writes
	commands [][]string
	replies  []any
	outcome  Outcome
	end      int // the length of the history when the outcome arrived; 0 until then
}

// inOrder reports whether a history is linearizable, over all keys together, in an order that keeps that
// of each connection. A command with an unknown outcome runs once at its place in that order, or never.
func inOrder(history []exchange) bool { return explain(history, []keyspace{{}}) }

// explain tries all ways to continue states, where states[i] is the keyspace after history[:i].
func explain(history []exchange, states []keyspace) bool {
	i := len(states) - 1
	if i == len(history) {
		return readsFit(history, states)
	}
	e, before := history[i], states[i]
	if !e.writer || e.outcome == Refused {
		return explain(history, append(states, before))
	}
	after := maps.Clone(before)
	right := after.answers(e)
	if e.outcome == Done {
		return right && explain(history, append(states, after))
	}
	if explain(history, append(states, before)) {
		return true
	}
	return !maps.Equal(before, after) && explain(history, append(states, after))
}

// readsFit gives each read of the other connections the earliest state that it can have seen, which
// leaves the most room for later reads. It reports whether all have one.
func readsFit(history []exchange, states []keyspace) bool {
	saw := make([]int, len(history))
	for i, e := range history {
		if e.outcome != Done {
			continue
		}
		if e.writer {
			saw[i] = i + 1
			continue
		}
		for j, earlier := range history[:i] {
			if earlier.conn == e.conn || earlier.end <= i {
				saw[i] = max(saw[i], saw[j])
			}
		}
		for saw[i] <= e.end && !states[saw[i]].answers(e) {
			saw[i]++
		}
		if saw[i] > e.end {
			return false
		}
	}
	return true
}

// keyspace models the keys of a round. It has a list's length, and the value of a hash's only field.
type keyspace map[string]any

// answers runs the commands of an exchange, and reports whether it has their replies.
func (k keyspace) answers(e exchange) bool {
	var replies []any
	for _, args := range e.commands {
		replies = append(replies, k.run(args))
	}
	return reflect.DeepEqual(replies, e.replies)
}

func (k keyspace) run(args []string) any {
	if args[0] == "PING" {
		return "PONG"
	}
	key := args[1]
	old := k[key]
	var existed int64
	if old != nil {
		existed = 1
	}
	switch args[0] {
	case "GET":
		return old
	case "LLEN":
		return integer(old)
	case "HGETALL":
		if old == nil {
			return []any{}
		}
		return []any{"field", old}
	case "SET":
		k[key] = args[2]
		return "OK"
	case "SETRANGE": // of a new key
		value := strings.Repeat("\x00", int(integer(args[2]))) + args[3]
		k[key] = value
		return int64(len(value))
	case "INCR", "RPUSH":
		k[key] = strconv.FormatInt(integer(old)+1, 10)
		return integer(old) + 1
	case "HSET":
		k[key] = args[3]
		return 1 - existed
	case "EXPIRE":
		return existed
	case "DEL":
		delete(k, key)
		return existed
	}
	panic("consistency: no model of " + args[0])
}

func describeExchanges(history []exchange) string {
	var b strings.Builder
	for i, e := range history {
		said := map[Outcome]string{Done: fmt.Sprint(e.replies), Refused: "did not run", Unknown: "nobody knows"}[e.outcome]
		fmt.Fprintf(&b, "\n%3d %v: %v -> %.40q before %d", i, e.conn, e.commands, said, e.end)
	}
	return b.String()
}
