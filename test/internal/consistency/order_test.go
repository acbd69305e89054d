package consistency

import (
	"strings"
	"testing"
)

func TestInOrder(t *testing.T) {
	// Connection w writes. A reply arrives when end commands have been sent.
	on := func(conn, command string, reply any, end int) exchange {
		out, failed := reply.(Outcome)
		if !failed {
			out = Done
		}
		return exchange{conn, conn == "w", [][]string{strings.Fields(command)}, []any{reply}, out, end}
	}
	setX := func(end int) exchange { return on("w", "SET x 1", "OK", end) }
	setY := func(end int) exchange { return on("w", "SET y 1", "OK", end) }
	uncertain := on("w", "INCR x", Unknown, 1)
	for name, history := range map[string][]exchange{
		"a read between two writes":            {setX(3), on("w", "GET x", "1", 3), on("w", "INCR x", int64(2), 3)},
		"a read misses a write in flight":      {setX(2), on("a", "GET x", nil, 2)},
		"a slow read sees a later write":       {on("a", "GET x", "1", 2), setX(2)},
		"two connections overtake each other":  {setX(4), setY(4), on("a", "GET y", "1", 4), on("b", "GET x", nil, 4)},
		"an uncertain write never runs":        {uncertain, setY(2), on("a", "GET x", nil, 3)},
		"an uncertain write runs in its place": {uncertain, on("w", "INCR x", int64(2), 2)},
		"the last write is uncertain and late": {uncertain, on("a", "GET x", nil, 2), on("a", "GET x", "1", 3)},
	} {
		if !inOrder(history) {
			t.Errorf("%s: rejected:%s", name, describeExchanges(history))
		}
	}
	for name, history := range map[string][]exchange{
		"a write runs twice":                    {on("w", "RPUSH x 1", int64(1), 1), on("a", "LLEN x", int64(2), 2)},
		"a refused write runs":                  {on("w", "INCR x", Refused, 1), on("a", "GET x", "1", 2)},
		"an uncertain write runs twice":         {uncertain, on("a", "GET x", "2", 2)},
		"an uncertain write follows a write":    {uncertain, setY(2), on("a", "GET x", nil, 3), on("a", "GET x", "1", 4)},
		"an uncertain write follows a read":     {uncertain, on("w", "GET x", nil, 2), on("a", "GET x", "1", 3)},
		"a read overtakes a write":              {setX(2), on("w", "GET x", nil, 2)},
		"a write overtakes a read":              {on("w", "GET x", "1", 2), setX(2)},
		"a reader goes back across keys":        {setX(4), setY(4), on("a", "GET y", "1", 4), on("a", "GET x", nil, 4)},
		"a read misses an acknowledged write":   {setX(1), on("a", "GET x", nil, 2)},
		"a read misses what another has seen":   {setX(3), on("a", "GET x", "1", 2), on("b", "GET x", nil, 3)},
		"a read sees a write before it is sent": {on("a", "GET x", "1", 1), setX(2)},
	} {
		if inOrder(history) {
			t.Errorf("%s: accepted:%s", name, describeExchanges(history))
		}
	}
}
