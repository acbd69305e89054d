package consistency

import (
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/test/internal/history"
)

// The checker lets a touch count as of the read before it, and allows nothing else. Server a reads the value 1 at 10 ms.
func TestCheckTouches(t *testing.T) {
	const ms = 1000
	at := func(server string, call int64, op history.Op, result history.Result) visit {
		op.Key, op.Call, op.End = "k", call*ms, (call+1)*ms
		return visit{server, porcupine.Operation{Input: op, Output: result, Call: op.Call, Return: op.End}}
	}
	number := func(n int64) history.Result { return history.Result{Value: n} }
	get := func(server string, call int64, result history.Result) visit {
		return at(server, call, history.Op{Name: "GET"}, result)
	}
	set := func(server string, call, value int64) visit {
		return at(server, call, history.Op{Name: "SET", Value: value, TTL: 5000 * ms, Late: 1000 * ms}, history.Result{})
	}
	del := func(server string, call int64) visit { return at(server, call, history.Op{Name: "DEL"}, number(1)) }
	extend := func(server string, call int64) visit {
		return at(server, call, history.Op{Name: "PEXPIRE", TTL: 5000 * ms, Late: 1000 * ms}, number(1))
	}
	left := func(call, ttl int64) visit { return at("b", call, history.Op{Name: "PTTL"}, number(ttl)) }
	gone := history.Result{Nil: true}
	for _, test := range []struct {
		name  string
		right bool
		rest  []visit
	}{
		{"1 for a key that another host has deleted", true, []visit{del("b", 20), extend("a", 30), get("b", 40, gone)}},
		{"twice", true, []visit{del("b", 20), extend("a", 30), extend("a", 40)}},
		{"an unchanged save before another host's write", true, []visit{set("b", 20, 2), set("a", 30, 1), get("b", 40, number(2))}},
		{"the time asked for", true, []visit{extend("a", 900), left(910, 4995)}},
		{"a key that comes back", false, []visit{del("b", 20), extend("a", 30), get("b", 40, number(1))}},
		{"time that counts from the read", false, []visit{extend("a", 900), left(910, 4200)}},
		{"a changed save that is lost", false, []visit{set("b", 20, 2), set("a", 30, 3), get("b", 40, number(2))}},
		{"after a write through the same server", false, []visit{del("a", 20), extend("a", 30)}},
		{"after a later read", false, []visit{del("b", 20), get("a", 30, gone), extend("a", 40)}},
		{"from the read of another server", false, []visit{del("b", 20), extend("c", 30)}},
		{"from an old read", false, []visit{del("b", 20), extend("a", 1020)}},
		{"a stale read", false, []visit{del("b", 20), get("a", 30, number(1))}},
	} {
		visits := append([]visit{set("b", 0, 1), get("a", 10, number(1))}, test.rest...)
		if err := history.Check(atTheirReads(visits), time.Minute); (err == nil) != test.right {
			t.Errorf("%s: got %v, want right: %v", test.name, err, test.right)
		}
	}
}
