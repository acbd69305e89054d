package fsm

import (
	"slices"
	"strings"
	"testing"
)

// chained applies one request in an entry of its own, and returns its outcome.
func (m *versioned) chained(seq uint64, behind uint32, lowWater uint64, line string) Fate {
	r := requestOf(line)
	r.Behind = behind
	section := Section{Incarnation: 1, LowWater: lowWater, Count: 1, Requests: AppendRequest(nil, seq, r)}
	return m.Apply(m.Index()+1, Stamp(AppendEntry(nil, m.now, 1, []Section{section}), m.v))[0].Fate
}

func TestRequestFollowsPredecessor(t *testing.T) {
	m := newVersioned(VersionChains)
	for _, step := range []struct {
		name          string
		seq, lowWater uint64
		want          Fate
	}{
		{"behind the low-water mark", 101, 100, FateAnswered},
		{"ahead of its predecessor", 103, 100, FateDeferred},
		{"behind one that has run", 102, 100, FateAnswered},
		{"again, after a deferral", 103, 100, FateDeferred},
		{"behind a deferred one", 104, 100, FateDeferred},
		{"the low-water mark passes the deferred ones", 110, 104, FateDeferred},
		{"a late copy, sent under an earlier low-water mark", 105, 100, FateDeferred},
		{"behind one that was given up", 107, 106, FateAnswered},
	} {
		if got := m.chained(step.seq, 1, step.lowWater, "INCR|n"); got != step.want {
			t.Errorf("%s: got outcome %d, want %d", step.name, got, step.want)
		}
	}
}

func TestOnlyQuickRequestsRunInChain(t *testing.T) {
	m := newVersioned(VersionChains)
	long := strings.Repeat("v", maxChainedReply+1)
	m.do("SET|short|v;HSET|small|f|v;SET|long|" + long + ";HSET|large|f|" + long)
	seq := uint64(100)
	for want, lines := range map[Fate]string{
		FateAnswered: "GET|short GET|missing HGETALL|small HGETALL|short HLEN|large EXPIRE|long|100",
		FateDeferred: "GET|long GETDEL|long SET|long|v|GET MGET|short|long HGETALL|large HGET|large|f KEYS|* EVAL|return|0 GET",
	} {
		for line := range strings.FieldsSeq(lines) {
			seq++
			if got := m.chained(seq, 1, seq-1, line); got != want {
				t.Errorf("%s: got outcome %d, want %d", line, got, want)
			}
		}
	}
}

func TestLoggedReadsCountWhereReceived(t *testing.T) {
	for here, want := range map[bool]uint64{true: 1, false: 0} {
		m := newVersioned(LatestVersion)
		m.ReceivedHere = func(uint64) bool { return here }
		m.together(requestOf("GET|k"), requestOf("INCR|k"), requestOf("GET|k"), requestOf("INCR|k"))
		if m.hits.Load() != want || m.misses.Load() != want {
			t.Errorf("received here: %v; %d hits and %d misses", here, m.hits.Load(), m.misses.Load())
		}
	}
}

// Values that are each short enough must not add up to where a pop loses its reply.
func TestChainLosesNoReply(t *testing.T) {
	m := newVersioned(VersionChains)
	m.do("CONFIG|SET|maxmemory|8000000;RPUSH|l" + strings.Repeat("|"+strings.Repeat("v", 50_000), 40))
	pops := slices.Repeat([]Request{requestOf("LPOP|l")}, 40)
	for i := 1; i < len(pops); i++ {
		pops[i].Behind = 1
	}
	for i, result := range m.together(pops...) {
		if result.Reply.IsError() && result.Fate != FateDeferred {
			t.Fatalf("pop %d: %s", i, result.Reply)
		}
	}
}
