package agentproto

import (
	"bytes"
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/overlap"
)

// A newer peer may append fields to any message that does not end in a list without a count.
func TestNewerPeers(t *testing.T) {
	golden := readGolden(t)
	openEnded := []string{"PUBLISH", "PUBLISH/shard", "REPORT/denial", "LISTEN/changes/part", "LISTEN/all-changed/part"}
	lacksOptional := []string{"READ", "READ/local", "READ/transaction", "READ/refused", "READ/refused/answer", "LISTEN/all-changed",
		"LISTEN", "LISTEN/resume", "LISTEN/message", "LISTEN/loss", "OPEN/answer", "OPEN/follower/answer", "OPEN/fleet/answer",
		"PULSE", "PULSE/process", "PULSE/client", "PING", "PING/full", "CALL", "LISTEN/filter"}
	for label, want := range goldenValues(golden) {
		if _, isRaw := want.(raw); isRaw || slices.Contains(openEnded, label) || slices.Contains(lacksOptional, label) {
			continue
		}
		if got, err := codecFor(t, want).decode(slices.Concat(golden[label], []byte("\x05later"))); err != nil || !equal(got, want) {
			t.Errorf("%s with a further field: got %+v, %v", label, got, err)
		}
	}
}

func TestOlderPeers(t *testing.T) {
	check := func(message string, want any) {
		t.Helper()
		if got, err := codecFor(t, want).decode([]byte(message)); err != nil || !equal(got, want) {
			t.Errorf("%q: got %+v, %v; want %+v", message, got, err, want)
		}
	}
	ok, answered := repliesOf("+OK\r\n"), fsm.Fates{fsm.FateAnswered}
	check("\x01\x05+OK\r\n", WriteAnswer{Replies: ok})
	check("\x01\x05+OK\r\n\x01\x01", WriteAnswer{Replies: ok, Outcomes: answered})
	check("\x01\x05+OK\r\n", ReadAnswer{Replies: ok})

	message, want := "\x01\x01b\x01u\x01n\x01\x00", Welcome{Protocol: 1, Build: "b", ACLLine: "u", NodeID: "n", HasLeader: true}
	check(message, want)
	for _, next := range []struct {
		field string
		set   func()
	}{
		{"\x07", func() { want.Commands = 7 }},
		{"\x00", func() { want.HasClusterID = true }},
		{"\x01", func() { want.Leads = true }},
		{"\x08", func() { want.MaxStaged = 8 }},
		{"\x09\x01\x01k\x01v", func() { want.MaxMessage, want.Settings = 9, []Setting{{"k", "v"}} }},
		{"\x0a", func() { want.LeaderTrip = 10 * time.Microsecond }},
		{"\x05", func() { want.Version = 5 }},
		{"\x01\x00\x00\x00\x00\x00\x00", func() { want.Plan, want.HasPlan = overlap.Plan{Distant: true}, true }},
		{"\x88\x27\x07\x09", func() { want.Agents, want.Clients, want.ServiceTime = 5000, 7, 9*time.Microsecond }},
	} {
		message += next.field
		next.set()
		check(message, want)
	}
}

// Each value is the first beyond a limit.
func TestLimits(t *testing.T) {
	for name, value := range map[string]any{
		"keepalives less than hourly":     Keepalive{Interval: time.Hour + time.Millisecond},
		"a distance of more than an hour": Ping{Distance: time.Hour + time.Microsecond},
		"a write without requests":        decodedWrite{},
		"a read without calls":            Read{},
		"a read without replies":          ReadAnswer{},
		"an empty pipeline":               []fsm.Call{},
		"too few replies":                 Replies{},
		"too many publications":           Publish{Count: MaxPublications + 1, Publications: make([]byte, 3*(MaxPublications+1))},
		"too many updates":                Listen{Updates: make([]Update, 4)},
		"too many clients":                Listen{Updates: []Update{{Clients: math.MaxInt32 + 1}}},
		"an unknown kind of subscription": Listen{Updates: []Update{{Subscription: Subscription{Kind: ToChanges + 1}}}},
		"an unknown kind of event":        Event{Kind: EventGap + 1},
		"too many gaps":                   Listen{ByNode: true, Gaps: make([]Gap, MaxGaps+1)},
		"too many updates of a filter":    Listen{Filtered: true, Filter: make([]FilterUpdate, MaxFilterUpdates+1)},
		"too long a key":                  Listen{Filtered: true, Filter: []FilterUpdate{{FilterEntry{false, strings.Repeat("k", MaxFilterKey+1)}, true}}},
		"too long a prefix":               Listen{Filtered: true, Filter: []FilterUpdate{{FilterEntry{true, strings.Repeat("k", MaxFilterPrefix+1)}, true}}},
		"a denial without a command":      Report{},
	} {
		c := codecFor(t, value)
		if _, err := c.decode(c.encode(value)); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, err := DecodeCall(EncodeCalls(slices.Concat(callsOf("PING"), callsOf("PING")))); err == nil {
		t.Error("CALL accepts two commands")
	}
}

func TestUnreadableChangesInvalidateAll(t *testing.T) {
	for _, body := range []string{"", "\x00\x05k", "\x02\x09"} {
		if got := DecodeKeyChanges([]byte(body)); !got.All {
			t.Errorf("%q: got %+v", body, got)
		}
	}
}

// The messages of every write, read and touch allocate only the buffer and the slices that they return.
func TestAllocations(t *testing.T) {
	golden := readGolden(t)
	write := Write{Secret: make([]byte, 32), Section: fsm.Section{Count: 1, Requests: make([]byte, 1000)}}
	calls, replies, outcomes := callsOf("GET k"), repliesOf(strings.Repeat("x", 1000)), fsm.Fates{fsm.FateAnswered}
	part, writeAnswer, readAnswer := ReadPart(calls), golden["WRITE/answer"], golden["READ/answer"]
	for _, test := range []struct {
		name string
		most float64
		run  func()
	}{
		{"Write.Encode", 1, func() { write.Encode() }},
		{"ReadPart", 1, func() { ReadPart(calls) }},
		{"Read.EncodeParts", 1, func() { Read{}.EncodeParts(1, part) }},
		{"EncodeCalls", 1, func() { EncodeCalls(calls) }},
		{"ReadAnswer.Encode", 2, func() { ReadAnswer{Replies: replies, Outcomes: outcomes, HasIndex: true}.Encode() }}, // 1 without -race
		{"WriteAnswer.Encode", 3, func() { WriteAnswer{Replies: replies, Outcomes: outcomes, HasPlan: true}.Encode() }},
		{"DecodeReadAnswer", 2, func() { DecodeReadAnswer(readAnswer) }},
		{"DecodeWriteAnswer", 3, func() { DecodeWriteAnswer(writeAnswer) }},
		{"the estimates", 0, func() { WriteMemory(golden["WRITE"]); PeekRead(golden["READ"]); CallsMemory(golden["TOUCH"]) }},
	} {
		if got := testing.AllocsPerRun(100, test.run); got > test.most {
			t.Errorf("%s: %v allocations, want at most %v", test.name, got, test.most)
		}
	}
}

// No input makes a decoder panic or allocate out of proportion, and whatever a decoder accepts survives a round trip.
func FuzzDecoders(f *testing.F) {
	for _, message := range readGolden(f) {
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		WriteMemory(message)
		PeekRead(message)
		CallsMemory(message)
		ListenMemory(message)
		decoded := map[string]any{}
		for name, c := range codecs {
			if value, err := c.decode(message); err == nil {
				decoded[name] = value
			}
		}
		runtime.ReadMemStats(&after)
		if got, most := after.TotalAlloc-before.TotalAlloc, uint64(1<<20+1024*len(message)); got > most {
			t.Errorf("the decoders allocate %d bytes for %d, want at most %d", got, len(message), most)
		}
		for name, value := range decoded {
			c := codecs[name]
			encoded := c.encode(value)
			again, err := c.decode(encoded)
			lossy := name == "Welcome" || name == "WriteAnswer" || name == "ReadAnswer" // omitted fields appear, and huge rates are rounded
			if err != nil || !bytes.Equal(c.encode(again), encoded) || !lossy && !equal(again, value) {
				t.Errorf("%s: %+v comes back as %+v, %v", name, value, again, err)
			}
		}
	})
}
