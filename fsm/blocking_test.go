package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// await lets a client wait.
func await(m *conversation.Machine, number int, command ...string) string {
	call := fsm.Call{Args: [][]byte{[]byte("AWAIT"), fmt.Append(nil, number)}}
	for _, arg := range command {
		call.Args = append(call.Args, []byte(arg))
	}
	return strings.TrimSpace(string(m.Write(fsm.Request{Calls: []fsm.Call{call}})))
}

// A snapshot depends only on who waits, and not on who has waited before: nodes at the same index write the same file.
func TestWaitersInSnapshots(t *testing.T) {
	m := conversation.NewMachine()
	await(m, 1, "BLPOP", "q", "0")
	m.Run(0, []string{"RPUSH", "q", "x"})
	for range 4 { // the answer is forgotten
		m.Clock += 10_000
		m.Reap()
	}
	restored := fsm.New()
	if err := restored.Restore(bytes.NewReader(written(t, m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	other := *m
	other.Machine = restored
	for _, m := range []*conversation.Machine{m, &other} {
		await(m, 2, "BLPOP", "q", "0")
	}
	if !bytes.Equal(written(t, m.Snapshot()), written(t, restored.Snapshot())) {
		t.Error("the snapshots differ")
	}
}

// Without a majority nothing is written, and no client hears its answer. So that time does not count.
func TestAnswersWithoutMajority(t *testing.T) {
	m := conversation.NewMachine()
	const want = "*2\r\n$1\r\nq\r\n$1\r\nx"
	await(m, 1, "BLPOP", "q", "0")
	m.Run(0, []string{"RPUSH", "q", "x"})
	m.Clock += 600_000
	m.Reap()
	if got := await(m, 1, "BLPOP", "q", "0"); got != want {
		t.Errorf("after ten minutes without a majority: %q", got)
	}
	for range 31 {
		m.Clock += 1000
		m.Reap()
	}
	if got := await(m, 1, "BLPOP", "q", "0"); got != "+WAITING" {
		t.Errorf("31 seconds later: %q", got)
	}
}

// One client waits for many keys, and another one changes all of them. That takes time in proportion to their number.
func TestManyAwaitedKeys(t *testing.T) {
	keys := need.Count(10_000, 100_000)
	wait, set := []string{"BLPOP"}, []string{"MSET"}
	for i := range keys {
		wait, set = append(wait, fmt.Sprint("key", i)), append(set, fmt.Sprint("key", i), "x")
	}
	m, alone := conversation.NewMachine(), conversation.NewMachine()
	if got := await(m, 1, append(wait, "0")...); got != "+WAITING" {
		t.Fatal(got)
	}
	run := func(m *conversation.Machine) time.Duration {
		begun := time.Now()
		m.Run(0, set)
		m.Run(0, []string{"SWAPDB", "0", "1"})
		return time.Since(begun)
	}
	if plain, awaited := run(alone), run(m); awaited > 30*plain { // 100 times if each key is searched for
		need.TooSlow(t, "the keys changed in %v, and in %v when a client waits for them", plain, awaited)
	}
}

// What the keyspace keeps for clients that wait is not counted as keys. So it has limits of its own.
func TestMemoryOfWaiters(t *testing.T) {
	const mb = 1 << 20
	long := strings.Repeat("x", mb)
	m := conversation.NewMachine()
	for i := range 200 {
		await(m, i, "BLPOP", "q", "0")
		m.Run(0, []string{"RPUSH", "q", long})
	}
	kept := 0
	m.EachServed(1, func(_ uint64, reply fsm.Reply) { kept += len(reply) })
	if kept < 30*mb || kept > 50*mb {
		t.Errorf("%d MB of answers are kept", kept/mb)
	}
	m.Run(0, []string{"DEL", "q"})

	waiting := 0
	for i := range 200 {
		if await(m, 1000+i, "BLPOP", fmt.Sprint(i, long), "0") == "+WAITING" {
			waiting++
		}
	}
	if waiting < 20 || waiting > 100 {
		t.Errorf("%d clients wait for a key with a name of 1 MB", waiting)
	}
	m.Write(fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("UNAWAIT"), []byte("1000")}}}})
	if got := await(m, 2000, "BLPOP", long, "0"); got != "+WAITING" {
		t.Errorf("after one has gone: %s", got)
	}
}

// A client waits to move an element, but the destination is no list. It gets the error, as in Redis, and the element goes
// to the next client. A client that waits for a list goes on when the key gets a value of another type.
func TestWrongTypes(t *testing.T) {
	m := conversation.NewMachine()
	m.Run(0, []string{"SET", "text", "x"})
	await(m, 1, "BZPOPMIN", "q", "0")
	await(m, 2, "BLMOVE", "q", "text", "LEFT", "LEFT", "0")
	await(m, 3, "BLPOP", "q", "0")
	m.Run(0, []string{"RPUSH", "q", "a"})
	var got []string
	for _, s := range m.Served() {
		got = append(got, fmt.Sprintf("%d %.10q", s.Number, s.Reply))
	}
	if want := `[2 "-WRONGTYPE" 3 "*2\r\n$1\r\nq\r"]`; fmt.Sprint(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
