package fsm

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func counted(line string, followers uint32, counts Receivers) Request {
	r := requestOf(line)
	r.Counting = Counting{Offered: true, Followers: followers, Counts: string(counts.Encode())}
	return r
}

// describeCounted returns each reply, or the channels for which it asks.
func describeCounted(results []Result) string {
	var texts []string
	for _, r := range results {
		switch uncounted := UncountedBy(r.Reply); {
		case r.Fate != FateDeferred:
			texts = append(texts, strings.TrimSpace(string(r.Reply)))
		case uncounted != nil:
			texts = append(texts, fmt.Sprint(uncounted.Channels))
		default:
			texts = append(texts, "deferred")
		}
	}
	return strings.Join(texts, ", ")
}

func TestCounting(t *testing.T) {
	const uses = "EVAL|redis.call('incr','n') return redis.call('publish','a','m') + redis.call('spublish','b','m')|0"
	both := Receivers{{Name: "a"}: 3, {Name: "b", Shard: true}: 4}
	incr := requestOf("INCR|n")
	for _, c := range []struct {
		name     string
		requests []Request
		want     string
		messages int
	}{
		{"a script that ignores the result needs no count",
			[]Request{counted("EVAL|redis.call('publish','a','m') redis.pcall('publish','a','m') return 1|0", 0, nil)}, ":1", 2},
		{"a sender that does not count gets 0", []Request{requestOf(uses)}, ":0", 2},
		{"a missing count undoes the script and defers only its group",
			[]Request{counted(uses, 1, nil), incr, incr}, "map[{a false}:0 {b true}:0], deferred, :1", 0},
		{"pcall does not hide a missing count", []Request{counted("EVAL|pcall(redis.call,'publish','a','m') error('x')|0", 0, nil)}, "map[{a false}:0]", 0},
		{"counts hold for the group and no further",
			[]Request{counted(uses, 1, both), counted(uses, 0, nil), counted(uses, 0, nil)}, ":7, :7, map[{a false}:0 {b true}:0]", 4},
		{"a shard channel has its own count", []Request{counted(uses, 0, Receivers{{Name: "a"}: 1, {Name: "b"}: 1})}, "map[{b true}:0]", 0},
	} {
		m := newVersioned(VersionReceivers)
		if got := describeCounted(m.together(c.requests...)); got != c.want || len(m.Events()) != c.messages {
			t.Errorf("%s: got %s and %d messages, want %s and %d", c.name, got, len(m.Events()), c.want, c.messages)
		}
	}
}

func FuzzDecodeReceivers(f *testing.F) {
	f.Add(Receivers{{Name: "a"}: 3, {Name: "a", Shard: true}: 4}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		r := DecodeReceivers(data)
		if again := DecodeReceivers(r.Encode()); !maps.Equal(r, again) {
			t.Errorf("got %v, want %v", again, r)
		}
	})
}
