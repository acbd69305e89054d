package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// streamText returns the content of a stream, with its groups.
func streamText(s *stream) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %d, last %s, deleted %s", s.n, s.added, s.last, s.deleted)
	for e := range s.entries(streamID{}, lastStreamID, false) {
		fmt.Fprintf(&b, " | %s", e.id)
		e.pairs(func(name, value []byte) { fmt.Fprintf(&b, " %s=%s", name, value) })
	}
	for g := range s.groups.all() {
		fmt.Fprintf(&b, " | group %s at %s, read %d", g.name, g.last, g.read)
		for c := range s.groups.consumersOf(g) {
			fmt.Fprintf(&b, ", %s seen %d", c.name, c.seen)
			for p := range s.groups.ownedBy(c.consumerName, streamID{}) {
				fmt.Fprintf(&b, " %s@%d*%d", p.id, p.delivered, p.deliveries)
			}
		}
	}
	return b.String()
}

// modelEntry is an entry of a stream as a test expects it.
type modelEntry struct {
	id    streamID
	pairs string
}

// A stream behaves like a sorted slice. Clones of it do not change.
func TestStream(t *testing.T) {
	rand := Rand{5}
	s, frozen := newStream(), newStream()
	var model, frozenModel []modelEntry
	next := streamID{ms: 5}
	for step := range 20000 {
		at := 0
		if len(model) > 0 {
			at = rand.IntN(len(model))
		}
		switch n := rand.IntN(100); {
		case n < 70:
			next.seq += uint64(rand.IntN(3)) + 1
			if rand.IntN(10) == 0 {
				next = streamID{next.ms + uint64(rand.IntN(1000)) + 1, uint64(rand.IntN(5))}
			}
			pairs := [][]byte{[]byte("name"), fmt.Append(nil, step), []byte("5"), []byte(strings.Repeat("v", rand.IntN(40)))}
			switch rand.IntN(50) {
			case 0:
				pairs[0] = []byte("other")
			case 1:
				pairs = pairs[:2]
			case 2:
				pairs[3] = make([]byte, rand.IntN(2*standardLimits.streamBytes))
			}
			s.add(next, pairs, &standardLimits)
			model = append(model, modelEntry{next, fmt.Sprintf("%q", pairs)})
		case n < 97 && len(model) > 0:
			if !s.delete(model[at].id) || s.delete(model[at].id) {
				t.Fatalf("%s was not there, or still is", model[at].id)
			}
			model = slices.Delete(model, at, at+1)
		case n == 97 && rand.IntN(10) == 0:
			left := max(0, len(model)-rand.IntN(400))
			if got := s.trim(trimming{maxLen: int64(left)}); got != int64(len(model)-left) {
				t.Fatalf("%d deleted, want %d", got, len(model)-left)
			}
			model = model[len(model)-left:]
		case n == 98 && len(model) > 0 && rand.IntN(10) == 0:
			at /= 4
			if got := s.trim(trimming{byID: true, minID: model[at].id}); got != int64(at) {
				t.Fatalf("%d deleted, want %d", got, at)
			}
			model = model[at:]
		case n == 99 && len(model) > 0 && rand.IntN(10) == 0:
			left := max(0, len(model)-rand.IntN(400))
			deleted := int(s.trim(trimming{maxLen: int64(left), approx: true}))
			if more := len(model) - deleted - left; more < 0 || more >= standardLimits.streamEntries {
				t.Fatalf("%d entries too many", more)
			}
			model = model[deleted:]
		}
		if step%500 == 499 {
			checkStream(t, s, model, &rand)
			checkStream(t, frozen, frozenModel, &rand)
			frozen, frozenModel = s, slices.Clone(model)
			s = s.clone().(*stream)
		}
	}
	if s.blocks.Len() < 20 {
		t.Errorf("only %d blocks", s.blocks.Len())
	}
}

func checkStream(t *testing.T, s *stream, model []modelEntry, rand *Rand) {
	t.Helper()
	from, to := 0, len(model)
	first, last := streamID{}, lastStreamID
	if len(model) > 0 {
		from = rand.IntN(len(model))
		to = from + rand.IntN(len(model)-from) + 1
		first, last = model[from].id, model[to-1].id
	}
	bytes := 0
	for b := range s.blocks.From(0) {
		bytes += sizeClass(len(b.b))
	}
	if s.n != len(model) || s.bytes != bytes {
		t.Fatalf("%d entries in %d bytes, want %d in %d", s.n, s.bytes, len(model), bytes)
	}
	for _, backward := range []bool{false, true} {
		var got []modelEntry
		for e := range s.entries(first, last, backward) {
			var pairs [][]byte
			e.pairs(func(name, value []byte) { pairs = append(pairs, slices.Clone(name), slices.Clone(value)) })
			got = append(got, modelEntry{e.id, fmt.Sprintf("%q", pairs)})
		}
		if backward {
			slices.Reverse(got)
		}
		if !slices.Equal(got, model[from:to]) {
			t.Fatalf("backward %v, from %s to %s: %d entries, want %d, or others", backward, first, last, len(got), to-from)
		}
	}
}

// The estimate of a stream's memory is near the memory that it takes, with and without pending entries.
func TestStreamMemory(t *testing.T) {
	for _, test := range []struct {
		name             string
		entries, pending int
	}{{"few entries", 5, 0}, {"many entries", 10_000, 0}, {"all pending", 10_000, 10_000}} {
		t.Run(test.name, func(t *testing.T) {
			before := heapBytes()
			streams := make([]*stream, 200_000/(test.entries+1000))
			said := 0
			for i := range streams {
				s := newStream()
				for ms := range uint64(test.entries) {
					s.add(streamID{ms: 1_700_000_000_000 + ms}, [][]byte{[]byte("sensor"), fmt.Append(nil, ms), []byte("value"), []byte("element:00001")}, &standardLimits)
				}
				if test.pending > 0 {
					group := s.groups.createGroup([]byte("group"), s.last, unknownRead)
					c := s.groups.createConsumer(group, []byte("consumer"), 1)
					for e := range s.entries(streamID{}, lastStreamID, false) {
						s.groups.deliver(pendingEntry{group.number, e.id, c.consumerName, 1, 1})
					}
				}
				streams[i] = s
				said += s.memory()
			}
			took := int(heapBytes() - before)
			t.Logf("%d bytes an entry, memory says %d", took/len(streams)/test.entries, said/len(streams)/test.entries)
			if ratio := float64(said) / float64(took); ratio < 0.75 || ratio > 1.34 {
				t.Errorf("memory says %.2f of what it is", ratio)
			}
			runtime.KeepAlive(streams)
		})
	}
}

// Groups and consumers can have long names. Replies with many of them are refused like others that take too much memory.
func TestLongNamesInReplies(t *testing.T) {
	m, apply := workMachine()
	m.settings = settings{{MaxMemorySetting, "8388608"}}
	m.applySettings()
	apply(2, "XGROUP CREATE s2 g $ MKSTREAM")
	long := strings.Repeat("x", 10<<10)
	for i := range uint64(230) {
		if got := apply(3+3*i, "XADD s2 * a b", fmt.Sprint("XREADGROUP GROUP g ", i, long, " STREAMS s2 >"), fmt.Sprint("XGROUP CREATE s2 ", i, long, " $")); strings.Contains(got, "OOM") {
			t.Fatal(got)
		}
	}
	for _, line := range []string{"XINFO GROUPS s2", "XINFO CONSUMERS s2 g", "XINFO STREAM s2 FULL", "XPENDING s2 g", "XPENDING s2 g - + 1000"} {
		if replies, _ := m.Read(1, 1, []Call{callOf(line)}); string(replies[0]) != string(ErrorReply(errLongReply)) {
			t.Errorf("%s: %d bytes, %.80q", line, len(replies[0]), replies[0])
		}
	}
}

// Short commands cannot get long replies, nor make the groups of a stream take much memory. What a refused command has
// done is undone. The size of a stream makes no difference.
func TestStreamLimits(t *testing.T) {
	m := newTimedMachine()
	m.config(MaxMemorySetting, "5000000")
	m.write("XGROUP CREATE s g 0 MKSTREAM")
	name := strings.Repeat("n", 1000) // is in the stream once for many entries, but in replies for each
	for i := range 20_000 {
		m.write(fmt.Sprintf("XADD s %d-1 %s v", i+1, name))
	}
	m.write("XGROUP CREATE small g 0 MKSTREAM")
	for i := range 60_000 {
		m.write(fmt.Sprintf("XADD small %d-1 n v", i+1))
	}
	m.write("SET full " + strings.Repeat("x", 3_900_000))
	tooLong, ids := "-ERR the reply would take too much memory", strings.Repeat(" 1-1", 2000)
	for _, test := range []struct{ line, want string }{
		{"XRANGE s - +", tooLong}, {"XRANGE s - + COUNT 10", "*10"}, {"XREVRANGE s + -", tooLong}, {"XREAD STREAMS s 0", tooLong},
		{"XREAD STREAMS s 19990-1", "&1"}, {"XREAD COUNT 200 STREAMS" + strings.Repeat(" s", 10) + strings.Repeat(" 0", 10), tooLong},
		{"XREADGROUP GROUP g c STREAMS s >", tooLong}, {"XPENDING s g", "*4\r\n:0"}, {"XREADGROUP GROUP g c COUNT 5 STREAMS s >", "&1"},
		{"XCLAIM s g c 0" + ids, tooLong}, {"XCLAIM s g c 0" + ids + " JUSTID", "*2000"}, {"XPENDING s g", "*4\r\n:5"},
		{"XREADGROUP GROUP g c STREAMS small >", "-OOM"}, {"XREADGROUP GROUP g c NOACK COUNT 100 STREAMS small >", "&1"},
	} {
		if got := m.write(test.line); !strings.HasPrefix(got, test.want) {
			t.Errorf("%.60s: got %.100q, want %q", test.line, got, test.want)
		}
	}
	if got, _ := m.read("XRANGE s - +"); !strings.HasPrefix(got, tooLong) {
		t.Errorf("a read gets %.100q", got)
	}
	m.write("DEL full")
	m.write("SET k before")
	script := callOf("EVAL script 1 s")
	script.Args[1] = []byte("redis.call('SET', 'k', 'after') return redis.pcall('XRANGE', KEYS[1], '-', '+')")
	got := m.apply(script)
	if k, _ := m.read("GET k"); !strings.HasPrefix(fmt.Sprint(got), tooLong) || !strings.Contains(k, "before") {
		t.Errorf("a script gets %.100q and leaves %q", fmt.Sprint(got), k)
	}
}
