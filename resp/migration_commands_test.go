package resp

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

func recordOf(ownerAndPhase string) string { return ownerAndPhase + " id redis://old:6379 0 1" }

func (c *testClient) wantRecord(want, condition, next string) {
	c.t.Helper()
	c.want(string(fsm.BulkString(recordOf(want))), "MIGRATION", "SET", condition, recordOf(next))
}

func TestMigrationFencesFormerOwners(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c, copier := dial(t, address), dial(t, address)
	c.want("$0\r\n\r\n", "MIGRATION", "GET")
	c.want("-ERR malformed record of a migration: \"a b\"\r\n", "MIGRATION", "SET", "", "a b")
	c.wantRecord("a copying", "", "a copying")
	for _, condition := range []string{"", "b copying", "a copy", "a copied"} {
		c.wantRecord("a copying", condition, "b copied")
	}
	copier.want("+OK\r\n", "MIGRATION", "FENCE", "a")
	copier.want("+OK\r\n", "SET", "k", "1")
	c.wantRecord("ab copied", "a copying", "ab copied")
	const fenced = "-FENCED the migration has another owner\r\n"
	copier.want(fenced, "SET", "k", "2")
	copier.want("+OK\r\n", "MULTI")
	copier.want("+QUEUED\r\n", "DEL", "k")
	copier.want("*1\r\n"+fenced, "EXEC")
	copier.want("$1\r\n1\r\n", "GET", "k")
}

func TestAgentsDuringMigration(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c, outside, inside := dial(t, address), dialAgent(t, address, "", ""), dialAgent(t, address, "", "")
	inside.ask("OPEN", func(e *wire.Encoder) { e.Buf = []byte("redis://old:6379") })
	c.wantRecord("a holding", "", "a holding")
	if got := outside.write(fsm.Request{Calls: callsOfLines("SET k v")}) + outside.read("GET k"); strings.Count(got, "takes no part") != 2 {
		t.Errorf("an agent that takes no part gets %q", got)
	}
	for _, step := range [][2]string{{"", "a holding"}, {"b", "a holding"}, {"a", "a+ copied"}, {"a+", "a+ copied"}} {
		if got := inside.ask("MIGRATION", func(e *wire.Encoder) { e.Buf = []byte(step[0]) }); !strings.HasPrefix(got, step[1]+" ") {
			t.Errorf("after ending the hold of %q: %q, want %q", step[0], got, step[1])
		}
	}
	c.want(string(fsm.BulkString("- 127.0.0.1 \nredis://old:6379 127.0.0.1 \n")), "MIGRATION", "AGENTS")
	if got := inside.read("EXISTS k"); !strings.Contains(got, "this cluster a copy") {
		t.Errorf("an agent that believes in a switch reads %q", got)
	}
	c.wantRecord("b switched", "a+ copied", "b switched")
	if got := outside.read("EXISTS k"); got != ":0" {
		t.Errorf("after the switch: %q", got)
	}
	c.wantRecord("b aborted", "b switched", "b aborted")
	if got := inside.write(fsm.Request{Calls: callsOfLines("SET k v")}); !strings.Contains(got, "this cluster a copy") {
		t.Errorf("an agent that has missed the way back and the abort writes: %q", got)
	}
}

// The keyspace has a list of its own, since it must not know package status.
func TestStalePhases(t *testing.T) {
	for _, phase := range []status.Phase{status.Copying, status.Copied, status.Holding, status.Switched, status.Aborted,
		status.Returning, status.HoldingBack, status.Returned} {
		record := status.Migration{Owner: "a", Phase: phase, ID: "id", Source: "redis://old:6379"}
		if phase == status.HoldingBack {
			record.Hold = time.Second
		}
		if got, err := status.ParseMigration(record.String()); got != record || err != nil {
			t.Errorf("%v becomes %v, %v", record, got, err)
		}
		if got, want := slices.Contains(fsm.StalePhases, string(phase)), record.Truth() != "" && !record.Serves(); got != want {
			t.Errorf("%s: stale is %v, want %v", phase, got, want)
		}
	}
}

func TestChangedKeys(t *testing.T) {
	var k changedKeys
	first, second := &socket{ctx: t.Context()}, &socket{ctx: t.Context()}
	want := func(c *socket, want string) {
		t.Helper()
		got := "all"
		if names := k.take(c); names != nil {
			got = strings.Join(slices.Sorted(maps.Keys(names)), " ")
		}
		if got != want {
			t.Errorf("got %.20q, want %q", got, want)
		}
	}
	want(first, "all")
	k.add([]string{"b", "a", "b"}, false)
	want(first, "a b")
	want(first, "")
	k.add(nil, true)
	want(first, "all")
	k.add([]string{strings.Repeat("x", maxChangedBytes)}, false)
	want(first, "all")
	k.add([]string{"a"}, false)
	want(second, "all")
	want(first, "all")
}
