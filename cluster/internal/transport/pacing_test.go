package transport

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestPacing(t *testing.T) { synctest.Test(t, testPacing) }

func testPacing(t *testing.T) {
	const commitIndex = 7
	committed := []*raft.Log{{Index: commitIndex}}
	soon := func(f func()) { time.AfterFunc(time.Millisecond, f) }
	for _, test := range []struct {
		name    string
		entries []*raft.Log
		before  func(*pacing)
		want    time.Duration
	}{
		{"the majority was there without it", committed, nil, pacingDelay},
		{"a commit waits for it", []*raft.Log{{Index: commitIndex}, {Index: commitIndex + 1}}, nil, 0},
		{"a heartbeat", nil, nil, 0},
		{"the first entry of a leader", []*raft.Log{{Index: commitIndex, Type: raft.LogNoop}}, nil, 0},
		{"it catches up", slices.Repeat(committed, raft.DefaultConfig().MaxAppendEntries), nil, 0},
		{"a long entry", []*raft.Log{{Index: commitIndex, Data: make([]byte, maxPacedBytes+1)}}, nil, 0},
		{"it is needed", committed, func(p *pacing) { p.need("a") }, 0},
		{"another one is needed", committed, func(p *pacing) { p.need("b") }, pacingDelay},
		{"it was needed some time ago", committed, func(p *pacing) { p.need("a"); time.Sleep(hurryDuration) }, pacingDelay},
		{"it is needed meanwhile", committed, func(p *pacing) { soon(func() { p.need("a") }) }, time.Millisecond},
		{"a request to another one fails", committed, func(p *pacing) { soon(p.endDelays) }, time.Millisecond},
	} {
		p := newPacing()
		if test.before != nil {
			test.before(p)
		}
		begun := time.Now()
		p.delay("a", test.entries, commitIndex)
		if got := time.Since(begun); got != test.want {
			t.Errorf("%s: delayed by %v, want %v", test.name, got, test.want)
		}
	}
}
