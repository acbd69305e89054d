package fsm

import (
	"fmt"
	"sort"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// A script reaches its limit of memory at the same place, whether or not the node has just taken a snapshot. Then its
// commands have to copy values that other nodes change in place.
func TestScriptLimitsAfterSnapshot(t *testing.T) {
	const least, step, steps = 40 << 20, 128, 1 << 17
	for _, line := range need.Cases(1, "'SET','k',string.rep('x',60000)", "'SETEX','short',9,string.rep('x',500)", "'APPEND','k','x'", "'HSET','h','f','v'", "'ZADD','z',1,'m'") {
		longest := func(snapshots bool) int {
			m := newTimedMachine()
			m.write("SET k " + strings.Repeat("y", 60000))
			for _, line := range []string{"SET short " + strings.Repeat("y", 500), "SET n 1", "HSET h f 1", "RPUSH l a", "SADD s a", "ZADD z 1 a"} {
				m.write(line)
			}
			return sort.Search(steps, func(n int) bool {
				if snapshots {
					m.Snapshot().Release()
				}
				script := fmt.Sprintf("for i = 1, 20 do redis.call(%s) end local s = string.rep('x', %d) return 1", line, least+n*step)
				return m.apply(Call{Args: [][]byte{[]byte("EVAL"), []byte(script), []byte("0")}}) != ":1\r\n"
			})
		}
		if with, without := longest(true), longest(false); with != without || with == steps {
			t.Errorf("%s: %d bytes fit after a snapshot, %d without", line, least+with*step, least+without*step)
		}
	}
}

// The same for the limit of all keys, which a script can reach in the middle.
func TestScriptRoomAfterSnapshot(t *testing.T) {
	run := func(snapshot bool) string {
		m := newTimedMachine()
		m.config(MaxMemorySetting, "1000000")
		for i := range 10 {
			m.write(fmt.Sprintf("SET k%d %s", i, strings.Repeat("x", 60000)))
		}
		if snapshot {
			m.Snapshot().Release()
		}
		script := "for i = 0, 9 do redis.call('set', 'k'..i, string.rep('y', 34000)) end return redis.call('setrange', 'new', 700000, 'x')"
		return m.apply(Call{Args: [][]byte{[]byte("EVAL"), []byte(script), []byte("0")}})
	}
	if with, without := run(true), run(false); with != without || with != ":700001\r\n" {
		t.Errorf("%q after a snapshot, %q without", with, without)
	}
}
