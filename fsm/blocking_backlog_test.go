package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// servingTwin is a machine that records all answers to blocked clients.
type servingTwin struct {
	*Machine
	seq     uint64
	answers map[uint64]string
}

func newServingTwin() *servingTwin {
	return &servingTwin{Machine: newVersioned(LatestVersion).Machine, answers: map[uint64]string{}}
}

// apply applies an entry with a section for each request, so that no deferral spreads.
func (m *servingTwin) apply(at Millis, requests ...Request) []Result {
	var sections []Section
	for _, r := range requests {
		m.seq++
		sections = append(sections, Section{Incarnation: 1, LowWater: m.seq - 1, Count: 1, Requests: AppendRequest(nil, m.seq, r)})
	}
	results := m.Apply(m.Index()+1, Stamp(AppendEntry(nil, at, 1, sections), LatestVersion))
	for _, s := range m.Served() {
		m.answers[s.Number] = string(s.Reply)
	}
	return results
}

// answersUnlike describes the answers that another machine has not given.
func (m *servingTwin) answersUnlike(other *servingTwin) (unlike []string) {
	for number, answer := range m.answers {
		if other.answers[number] != answer {
			unlike = append(unlike, fmt.Sprintf("%d: %q", number, answer))
		}
	}
	return unlike
}

// servingLoad draws requests for a few keys, on which many clients block.
type servingLoad struct {
	*rand.Rand
	number int
}

func (l *servingLoad) line(templates ...string) Request {
	var words []string
	for word := range strings.SplitSeq(templates[l.IntN(len(templates))], "|") {
		switch word {
		case "%l", "%z", "%s", "%g", "%o":
			word = fmt.Sprint(word[1:], l.IntN(3))
		case "%k":
			word = fmt.Sprint(string("lllzso"[l.IntN(6)]), l.IntN(4))
		case "%d": // l3 is only ever a destination
			word = fmt.Sprint("l", l.IntN(4))
		case "%t":
			word = []string{"0", "0", "0.02", "0.2"}[l.IntN(4)]
		case "%n":
			l.number++
			word = fmt.Sprint(l.number)
		}
		words = append(words, word)
	}
	r := line(words...)
	r.Calls[0].DB = uint8(l.IntN(8) / 7)
	return r
}

func (l *servingLoad) write() Request {
	if l.IntN(3) > 0 {
		return l.line("RPUSH|%l|%n|%n|%n|%n", "RPUSH|%l|%n|%n|%n|%n|%n|%n|%n|%n", "ZADD|%z|%n|%n|%n|%n|%n|%n", "XADD|%s|%n|f|v",
			"XGROUP|CREATE|%s|%g|$|MKSTREAM", "PEXPIRE|%k|5", "INCR|%o")
	}
	return l.line("LPOP|%d", "LLEN|%d", "ZPOPMIN|%z", "LMOVE|%d|%d|LEFT|LEFT", "LMPOP|2|%l|%d|RIGHT", "XREADGROUP|GROUP|%g|c|STREAMS|%s|>",
		"DEL|%k", "DEL|%l|%d", "RENAME|%k|%k", "MOVE|%k|1", "COPY|%k|%k|DB|0|REPLACE", "SORT|%d|STORE|%l", "XGROUP|DESTROY|%s|%g",
		"FLUSHDB", "SWAPDB|0|1", "EVAL|return redis.call('lpop', ARGV[1])|0|%d", "FENCED|x|LPOP|%d")
}

func (l *servingLoad) request() Request {
	switch l.IntN(10) {
	case 0, 1, 2, 3, 4, 5:
		return l.line("AWAIT|%n|BLPOP|%l|%l|%t", "AWAIT|%n|BRPOP|%l|%t", "AWAIT|%n|BLMOVE|%l|%d|LEFT|RIGHT|%t", "AWAIT|%n|BRPOPLPUSH|%l|%d|%t",
			"AWAIT|%n|BLMPOP|%t|2|%l|%l|LEFT|COUNT|2", "AWAIT|%n|BZPOPMIN|%z|%z|%t", "AWAIT|%n|BZMPOP|%t|1|%z|MAX|COUNT|2",
			"AWAIT|%n|XREADGROUP|GROUP|%g|c|COUNT|1|BLOCK|0|STREAMS|%s|>")
	case 6:
		return Request{Multi: true, Calls: slices.Concat(l.write().Calls, l.write().Calls, l.write().Calls)}
	}
	return l.write()
}

// A machine that serves only a client or two per entry gives the same replies as one without limits, if that gets the
// requests which the first has not deferred. The first is restored from snapshots meanwhile.
func TestServingInSteps(t *testing.T) {
	seed := need.Seed(t)
	var deferred, passed, waitingReads int
	for run := range uint64(need.Count(40, 1000)) {
		load := &servingLoad{Rand: rand.New(rand.NewPCG(seed, run))}
		limited, unlimited := newServingTwin(), newServingTwin()
		maxBytes, maxLookups := []int{1, 40, 1000}[load.IntN(3)], 1+load.IntN(4)
		now := limited.Clock()
		for step := range 300 {
			fail := func(format string, args ...any) {
				t.Helper()
				t.Fatalf("HOLDFAST_SEED=%d, run %d, step %d: %s", seed, run, step, fmt.Sprintf(format, args...))
			}
			if limited.IsServing() && load.IntN(4) == 0 {
				limited.Machine = restore(t, limited.Machine)
			}
			limited.waiters.maxBytes, limited.waiters.maxLookups = maxBytes, maxLookups
			now += Millis(load.IntN(8))

			requests := []Request{load.request(), load.request(), load.request()}[:load.IntN(4)]
			wasServing := limited.IsServing()
			var ran []Request
			var replies []Reply
			for i, result := range limited.apply(now, requests...) {
				if result.Fate == FateDeferred {
					deferred++
					continue
				}
				ran, replies = append(ran, requests[i]), append(replies, result.Reply)
				if wasServing && limited.IsServing() {
					passed++
				}
			}
			for i, want := range unlimited.apply(now, ran...) {
				if !bytes.Equal(replies[i], want.Reply) {
					fail("%q: got %q, want %q", ran[i].Calls[0].Args, replies[i], want.Reply)
				}
			}
			if !limited.IsServing() && !maps.Equal(limited.answers, unlimited.answers) {
				fail("blocked clients got %s, want %s", limited.answersUnlike(unlimited), unlimited.answersUnlike(limited))
			}

			read := load.line("LRANGE|%d|0|-1", "ZCARD|%z", "XPENDING|%s|%g", "EXISTS|%k", "GET|%o", "KEYS|l3").Calls
			got, due := limited.Read(now, 1, read)
			if want, _ := unlimited.Read(now, 1, read); due == 0 && !bytes.Equal(got[0], want[0]) {
				fail("%q: got %q, want %q", read[0].Args, got[0], want[0])
			}
			if due != 0 {
				waitingReads++
			}
		}
	}
	t.Logf("during backlogs, %d requests were deferred, %d ran, and %d reads waited", deferred, passed, waitingReads)
	if min(deferred, passed, waitingReads) == 0 {
		t.Error("the test proves nothing")
	}
}

// A backlog defers only the requests that may use a key of a blocked client, and the leader can tell which.
func TestServingDefersOnlyConflicts(t *testing.T) {
	requests := map[string]Request{"a watching transaction": {Multi: true, Watch: 1, Calls: requestOf("SET|k|v").Calls},
		"a staged transaction": {Multi: true, Stage: Stage{Number: 1}}}
	for want, names := range map[Fate]string{
		FateAnswered: "SET|k|v;RPUSH|other|x;AWAIT|9|BLPOP|other|0;AWAIT|1|BLPOP|q|0;AWAIT|3|BRPOPLPUSH|q|done|0;UNAWAIT|3;" +
			"WATCH|1|k;UNWATCH|1;SCRIPT|LOAD|return 1",
		FateDeferred: "LPOP|q;LPOP|done;AWAIT|9|BLPOP|other|q|0;WATCH|1|k|done;DBSIZE;FLUSHALL;EVAL|return 1|0;a watching transaction;a staged transaction",
	} {
		for name := range strings.SplitSeq(names, ";") {
			r, ok := requests[name]
			if !ok {
				r = requestOf(name)
			}
			m := newServingTwin()
			m.waiters.maxBytes = 1
			m.apply(0, requestOf("AWAIT|1|BLPOP|q|0"), requestOf("AWAIT|2|BLPOP|q|0"), requestOf("AWAIT|3|BRPOPLPUSH|q|done|0"))
			if push := m.apply(0, requestOf("RPUSH|q|a|b|c"))[0]; push.Load < FullLoad {
				t.Fatalf("the request that causes a backlog has the load %d", push.Load)
			}
			waits := m.WaitsForServing(Section{Incarnation: 1, Count: 1, Requests: AppendRequest(nil, 1, r)})
			got := m.apply(0, r)[0].Fate
			if got == FatePopped {
				got = FateAnswered
			}
			if got != want || waits != (want == FateDeferred) {
				t.Errorf("%s: got outcome %d, and it waits: %v; want outcome %d", name, got, waits, want)
			}
		}
	}
}

// overtakesWaiters is the trial of the rule orderedServing: the reply to an LPOP behind a push that fills its entry.
func overtakesWaiters(m *versioned) string {
	m.do("AWAIT|1|BLPOP|q|0;AWAIT|2|BLPOP|q|0")
	m.waiters.maxBytes = 1
	return string(m.together(requestOf("RPUSH|q|a|b"), requestOf("LPOP|q"))[1].Reply)
}
