package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/fsm"
)

const (
	testWriteTimeout = 2 * time.Second         // several elections at the default timeout
	healthTimeout    = 2400 * time.Millisecond // of the whole check; the console's page waits for three seconds
	overdueTimeout   = 200 * time.Millisecond  // a member that is known to hang must not hold up every check
	examineInterval  = 20 * time.Millisecond
)

// Health tries the cluster out, and returns the facts for package health: it commits a write as a client of this node would,
// waits until each member has stored it, and collects the members' reports. It takes at most 2.4 s, unless a script holds the
// keyspace. Nothing is written while nobody asks.
func (n *Node) Health(ctx context.Context) *health.Facts {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	writeErr := n.testWrite(ctx)
	written := n.milestone()
	reports := n.examineMembers(ctx, written)
	stored := n.awaitOwnLog(ctx, written)

	s := n.Status()
	f := n.knownFacts(&s)
	n.describeKeyspace(f, &s)
	f.WriteError = errorText(writeErr)
	f.Waiting = n.formation.String()
	for i := range f.Members {
		m := &f.Members[i]
		m.Report = reports[m.ID]
		if m.ID == f.Self {
			m.Report, m.Stores = n.healthReport(), stored
		}
		m.Diverged = m.Diverged || m.Quarantined
	}
	return f
}

// examineMembers asks all other members at once, and returns the reports of those that have sent one.
func (n *Node) examineMembers(ctx context.Context, written milestone) map[string]health.Report {
	var mu sync.Mutex
	var asking sync.WaitGroup
	reports := map[string]health.Report{}
	for _, l := range n.memberLinks() {
		asking.Go(func() {
			report := n.examine(ctx, l, written)
			mu.Lock()
			defer mu.Unlock()
			reports[l.peer.NodeID] = report
		})
	}
	asking.Wait()
	return reports
}

// examine renews the standing of a member, and returns its report. An earlier release has none.
func (n *Node) examine(ctx context.Context, l *link, written milestone) (report health.Report) {
	patience := healthTimeout
	if l.standing.overdue() {
		patience = overdueTimeout + 2*n.clocks.roundTrip(l.peer.NodeID)
	}
	own, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, answer := range callAll(own, []*link{l}, rpcHealthReport, nil) {
		json.Unmarshal(answer, &report) // what cannot be read stays unknown
	}
	reached := retryUntil(own, func() bool {
		for _, answer := range callAll(own, []*link{l}, rpcLogState, nil) {
			return l.standing.saw(answer, written)
		}
		return false
	})
	if !reached && !errors.Is(own.Err(), context.Canceled) { // a caller that has left proves nothing
		l.standing.missed(written)
	}
	return report
}

// awaitOwnLog reports whether this node has reached a milestone in time.
func (n *Node) awaitOwnLog(ctx context.Context, m milestone) bool {
	return retryUntil(ctx, func() bool {
		state, err := n.logState()
		return err != nil || m.reachedBy(state) // a node that has not joined has no log to wait for
	})
}

// retryUntil reports whether done has returned true before ctx ended. It calls done at least once.
func retryUntil(ctx context.Context, done func() bool) bool {
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(examineInterval):
		}
	}
	return true
}

// testWrites remembers the outcomes of testWrite.
type testWrites struct {
	mu        sync.Mutex
	committed time.Time  // when the last one that was committed began
	refused   time.Time  // when the last one got OOM
	memory    fsm.Memory // at that time
	oom       bool       // the last one got OOM
}

const (
	testWriteLasts = 250 * time.Millisecond // so that many callers do not add many entries
	refusalLasts   = time.Minute
)

var errNoAnswer = fmt.Errorf("it was not committed within %v", testWriteTimeout)

// testWrite commits fsm.Probe.
func (n *Node) testWrite(ctx context.Context) error {
	others, need := n.otherVoters()
	leader, _ := n.leader.current()
	cutOff := len(n.peers.links(others)) < need && n.peers.link(leader) == nil
	if n.raft() == nil || cutOff {
		return ErrNoLeader // without waiting for it
	}
	if n.testWrites.recent() {
		return nil
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, testWriteTimeout)
	defer cancel()
	probe := fsm.Probe()
	probe.Fate = new(fsm.Fate)
	reply, err := n.writeCommand(ctx, probe)
	switch {
	case err != nil && ctx.Err() != nil:
		return errNoAnswer
	case err != nil:
		return err
	case *probe.Fate == fsm.FateReplaced: // a probe that has run gets an error too, so other errors show nothing
		return replyError(reply)
	}
	n.testWrites.record(began, bytes.HasPrefix(reply, []byte("-OOM ")), n.machine.Memory())
	return nil
}

func (w *testWrites) recent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.committed) < testWriteLasts
}

func (w *testWrites) record(began time.Time, oom bool, m fsm.Memory) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.committed, w.oom = began, oom
	if oom {
		w.refused, w.memory = began, m
	}
}

// refuses reports whether writes fail with OOM. At the limit each key that expires lets one write through, so a refusal counts
// for a while, unless something has made room since.
func (w *testWrites) refuses(now fsm.Memory) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	sameRules := now.Limit == w.memory.Limit && now.Policy == w.memory.Policy && now.Evicted == w.memory.Evicted
	return w.oom || time.Since(w.refused) < refusalLasts && sameRules && now.Used >= now.Limit-now.Limit/50
}
