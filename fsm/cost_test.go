package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// workMachine returns a machine with a set of 10,000 members, and a function that applies writes of one node as an entry
// whose work is limited. The first write has a number.
func workMachine() (m *Machine, apply func(first uint64, writes ...string) string) {
	m = New()
	m.Apply(1, AppendRegistration(nil, 1, "a", 1, 0))
	add := []string{"SADD s"}
	for i := range 10_000 {
		add = append(add, fmt.Sprint("m", i))
	}
	apply = func(first uint64, writes ...string) (replies string) {
		section, _ := groupOf(1, first, strings.Join(writes, ";"))
		section.LowWater = 0
		for _, r := range m.Apply(m.Index()+1, AppendEntry(nil, 1, 1, []Section{LimitsWork, section})) {
			replies += strings.ReplaceAll(string(r.Reply), "\r\n", " ")
		}
		return replies
	}
	apply(1, strings.Join(add, " "))
	return m, apply
}

// The requests behind much work wait for a later entry. Each runs once, however often it is sent.
func TestWorkOfEntry(t *testing.T) {
	m, apply := workMachine()
	long := "SUNIONSTORE d" + strings.Repeat(" s", maxEntryWork/10_000/elementWork+1)
	deferred := strings.TrimSpace(string(deferredReply)) + " "
	want := ":1 :10000 " + deferred + deferred
	for range 2 {
		if got := apply(2, "INCR n", long, "INCR n", "WATCHED"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := apply(4, "INCR n", "INCR n", "INCR n"); got != deferred+deferred+deferred {
		t.Errorf("a new request behind two that were put off: %q", got)
	}
	if got := apply(7, "INCR n"); got != ":2 " {
		t.Errorf("in the next entry: %q", got)
	}
	section, _ := groupOf(1, 8, long+";INCR n")
	results := m.Apply(m.Index()+1, AppendEntry(nil, 1, 1, []Section{section}))
	if got := string(results[1].Reply); got != ":3\r\n" {
		t.Errorf("in an entry of an older version: %q", got)
	}
}

// A command that visits too much is refused before it changes anything, also in a transaction.
func TestWorkOfRequest(t *testing.T) {
	m, apply := workMachine()
	half := "SUNIONSTORE d" + strings.Repeat(" s", maxRequestWork/10_000/elementWork/2+1)
	refused := strings.TrimSpace(string(ErrorReply(errTooMuchWork))) + " "
	if got := apply(2, half+strings.TrimPrefix(half, "SUNIONSTORE d")); got != refused {
		t.Errorf("got %.100q", got)
	}
	calls := []Call{callOf("INCR n"), callOf(half), callOf(half), callOf("INCR n")}
	section := Section{Incarnation: 1, Count: 1, Requests: AppendRequest(nil, 3, Request{Multi: true, Calls: calls})}
	got := m.Apply(m.Index()+1, AppendEntry(nil, 1, 1, []Section{LimitsWork, section}))[0].Reply
	if want := "*4\r\n:1\r\n:10000\r\n" + string(ErrorReply(errTooMuchWork)); !bytes.HasPrefix(got, []byte(want)) {
		t.Errorf("in a transaction: %.200q", got)
	}
}

// Each of these pairs converts a hash of 512 fields. Without a charge for that, one command could hold up the cluster for minutes.
func TestWorkOfConversions(t *testing.T) {
	t.Parallel()
	const fill = "EVAL|for i=1,512 do redis.call('hset','h',i,i) end|0;CONFIG|SET|write-max-instructions|1000000;"
	line := "HSET|h" + strings.Repeat("|1|"+strings.Repeat("v", maxPackedBytes+1)+"|1|short", 50)
	for v, want := range map[Version]string{Version3: "$5 short", Version4: "$1 1"} {
		m := newVersioned(v)
		reply := m.do(fill + line)
		if got := m.do("HGET|h|1"); got != want || strings.Contains(reply, WriteWorkSetting) != (v == Version4) {
			t.Errorf("version %d: got %q and then %q, want %q", v, reply, got, want)
		}
	}
}

// Reads may do more, because they hold up only the clients of one node. But the reads of a transaction, and one that names a key
// very often, would go on for hours.
func TestWorkOfReads(t *testing.T) {
	m, _ := workMachine()
	times := func(n int) Call { return callOf(fmt.Sprint("SINTERCARD ", n, strings.Repeat(" s", n), " LIMIT 1")) }
	const most = maxReadingWork / 10_000 / elementWork
	refused := ErrorReply(errLongRead)
	for _, test := range []struct {
		calls []Call
		want  []Reply
	}{
		{[]Call{times(most + 1)}, []Reply{refused}},
		{[]Call{times(most / 2), times(most / 3), times(most / 2), callOf("GET x")}, []Reply{Int(1), Int(1), refused, refused}},
	} {
		if replies, _ := m.Read(1, 1, test.calls); fmt.Sprint(replies) != fmt.Sprint(test.want) {
			t.Errorf("got %q, want %q", replies, test.want)
		}
	}
}

// A command that can wait visits no more than the same one that cannot, however long the queue is.
func TestWorkOfWaiting(t *testing.T) {
	m, apply := workMachine()
	list, zset := "RPUSH l", "ZADD z"
	for i := range 10_000 {
		list, zset = list+" x", zset+fmt.Sprint(" 1 m", i)
	}
	apply(2, list, zset, "XGROUP CREATE s2 g 0 MKSTREAM")
	for i := range 10 {
		apply(uint64(5+1000*i), strings.TrimSuffix(strings.Repeat("XADD s2 * a b;", 1000), ";"))
	}
	for i, command := range []string{"BLPOP l 0", "BLMPOP 0 1 l LEFT", "BLMOVE l l LEFT RIGHT 0", "BZPOPMIN z 0", "BZMPOP 0 1 z MIN",
		"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s2 >"} {
		reply := apply(uint64(20_000+i), fmt.Sprint("AWAIT ", i, " ", command))
		if reply[0] == '-' || m.work > 5000 {
			t.Errorf("%s: work %d, reply %.100q", command, m.work, reply)
		}
	}
}

// Looking for entries costs little, also beside one with very many fields.
func TestWorkBesideLongEntry(t *testing.T) {
	s, limits := newStream(), settings(nil).encodingLimits()
	pairs := make([][]byte, 200_000)
	for i := range pairs {
		pairs[i] = []byte("x")
	}
	s.add(streamID{5, 0}, pairs, &limits)
	for i := range uint64(100_000) {
		if s.delete(streamID{5, 1 + i}) || s.delete(streamID{4, i}) {
			t.Fatal("an entry that is not there was deleted")
		}
	}
	if !s.delete(streamID{5, 0}) {
		t.Error("the entry was not found")
	}
}

// Each entry that becomes pending, or is not any more, counts: also if the stream has deleted it.
func TestWorkOfPending(t *testing.T) {
	const entries = 1000
	m, apply := workMachine()
	apply(2, strings.TrimSuffix(strings.Repeat("XADD q * a b;", entries), ";"), "XGROUP CREATE q g 0")
	for i, command := range []string{"XREADGROUP GROUP g c STREAMS q >", "XREADGROUP GROUP g c STREAMS q 0", "XAUTOCLAIM q g d 0 0 COUNT 1000 JUSTID",
		"XTRIM q MAXLEN 0", "XREADGROUP GROUP g d STREAMS q 0", "XAUTOCLAIM q g c 0 0 COUNT 1000"} {
		if apply(uint64(entries+10+i), command); m.work < entries*pendingWork && !strings.HasPrefix(command, "XTRIM") {
			t.Errorf("%s: work %d", command, m.work)
		}
	}
}

// A client can restore a stream that begins with very many deleted entries. They are not passed again for each entry that a
// group gets, nor for each group.
func TestWorkBesideDeletedEntries(t *testing.T) {
	const entries = 50_000
	s, limits := newStream(), encodingLimits{streamEntries: 2 * entries, streamBytes: 1 << 30}
	for i := range uint64(2 * entries) {
		s.add(streamID{1, i}, [][]byte{{'a'}, {'b'}}, &limits)
	}
	s.trim(trimming{maxLen: entries})
	s.deleted = s.last
	for i := range entries {
		s.groups.createGroup(fmt.Append(nil, i), streamID{}, unknownRead)
	}
	m, apply := workMachine()
	(&Tx{m: m, now: 1}).put([]byte("q"), s, 0)
	if got := apply(2, "XREADGROUP GROUP 0 c STREAMS q >"); !strings.HasPrefix(got, "&1 $1 q *50000 ") {
		t.Errorf("got %.100q", got)
	}
	if replies, _ := m.Read(1, 1, []Call{callOf("XINFO GROUPS q")}); !strings.HasPrefix(string(replies[0]), "*50000\r\n") {
		t.Errorf("got %.100q", replies[0])
	}
}

// A blocking command is charged for what it visits, not for the whole queue.
func TestWorkOfBlockingCommand(t *testing.T) {
	_, apply := workMachine()
	for i := range uint64(10) {
		apply(2+i, "RPUSH q"+strings.Repeat(" x", 10_000))
	}
	if got := apply(30, "AWAIT 2 BLPOP q 0", "LPOP q"); got != "*2 $1 q $1 x $1 x " {
		t.Errorf("got %q", got)
	}
}
