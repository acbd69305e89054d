package healthcheck

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// testWrites remembers the outcomes of the health check's recent test writes.
type testWrites struct {
	mu        sync.Mutex
	committed time.Time  // when the last committed test write began
	refused   time.Time  // when the last test write that was refused with OOM began
	memory    fsm.Memory // the keyspace's memory figures at the last OOM refusal
	oom       bool       // the most recent test write was refused with OOM
}

const (
	testWriteTTL = 250 * time.Millisecond // how long health checks rely on a committed test write instead of making a new one
	refusalTTL   = time.Minute
)

var errNoAnswer = fmt.Errorf("it was not committed within %v", testWriteTimeout)

// testWrite commits fsm.Probe, a write that changes nothing, and returns an error if it is not committed in time. It
// writes nothing if another test write has just succeeded.
func (c *Checker) testWrite(ctx context.Context) error {
	others, need := c.Group.OtherVoters()
	leader, _ := c.Leader.Current()
	cutOff := len(c.Peers.Links(others)) < need && c.Peers.Link(leader) == nil
	if c.Group.Raft() == nil || cutOff {
		return outbox.ErrNoLeader // fail at once: without a leader or a majority in reach, waiting is pointless
	}
	if c.testWrites.recent() {
		return nil
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(testWriteTimeout, 4*c.Distance.RoundTrip()))
	defer cancel()
	probe := fsm.Probe()
	probe.Fate = new(fsm.Fate)
	reply, err := c.Writer.WriteCommand(ctx, probe)
	switch {
	case err != nil && ctx.Err() != nil:
		return errNoAnswer
	case err != nil:
		return err
	case *probe.Fate == fsm.FateReplaced:
		// The test write did not run, because this node's incarnation is not registered. The reply alone cannot show
		// that, because fsm.Probe also gets an error reply when it does run.
		return base.ReplyError(reply)
	}
	c.testWrites.record(began, bytes.HasPrefix(reply, []byte("-OOM ")), c.Machine.Memory())
	return nil
}

func (w *testWrites) recent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.committed) < testWriteTTL
}

func (w *testWrites) record(began time.Time, oom bool, m fsm.Memory) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.committed, w.oom = began, oom
	if oom {
		w.refused, w.memory = began, m
	}
}

// refuses reports whether writes currently fail with OOM, given the present memory figures. At the limit, each key that
// expires lets one write through, so a refusal keeps counting for refusalTTL unless something has made room since.
func (w *testWrites) refuses(now fsm.Memory) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	sameRules := now.Limit == w.memory.Limit && now.Policy == w.memory.Policy && now.Evicted == w.memory.Evicted
	stillFull := sameRules && now.Used >= now.Limit-now.Limit/50
	refusalCounts := stillFull && time.Since(w.refused) < refusalTTL
	return w.oom || refusalCounts
}
