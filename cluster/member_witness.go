package cluster

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"holdfast/cluster/tick"
)

// witness remembers how far the other members' directories have come. A directory never goes back,
// so one that reports less is an old copy, such as a VM's snapshot: it has the right identity, but
// has forgotten votes or acknowledged entries.
type witness struct {
	mu      sync.Mutex
	marks   map[string]highWater // by node id
	unsaved bool
}

// highWater is a lower bound of what one directory holds.
type highWater struct {
	Directory string
	Term      uint64
	Acked     uint64 // the last index acknowledged to this node in Term; a later leader may truncate it
	Applied   uint64 // an index that is committed, which nobody truncates

	checked uint64 // the boot of the last process that had all this
	stale   error  // why the process staleBoot did not
	// The verdict is about a process, since the operator may bring the right directory back.
	staleBoot uint64
}

// check returns why a hello that was written after the mark was read comes from an old copy, or nil.
func (m highWater) check(h hello) error {
	least := m.Applied
	if h.Term == m.Term {
		least = max(least, m.Acked)
	}
	if h.Directory == "" || h.Directory != m.Directory || h.Term >= m.Term && h.LastIndex >= least {
		return nil
	}
	return fmt.Errorf("%sthe data directory of node %q is an old copy: it is at term %d, index %d, but had reached term %d, index %d",
		superseded, h.NodeID, h.Term, h.LastIndex, m.Term, max(m.Applied, m.Acked))
}

func (w *witness) of(id string) highWater {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.marks[id]
}

// dialled judges a member's answer by its mark from before the dial. That also catches a VM that was
// resumed with its memory, and so with the same process.
func (w *witness) dialled(before highWater, h hello) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.marks[h.NodeID]
	if m.Directory != h.Directory {
		m, w.unsaved = highWater{Directory: h.Directory}, true
	}
	return w.judge(m, before.check(h), h)
}

// accepted judges the hello of a member that has dialled this node. The hello of a process that was
// checked already may be older than the mark.
func (w *witness) accepted(h hello) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	m, known := w.marks[h.NodeID]
	switch {
	case !known || m.Directory != h.Directory:
		return nil
	case m.checked == h.Boot:
		return w.judge(m, nil, h)
	}
	return w.judge(m, m.check(h), h)
}

func (w *witness) judge(m highWater, verdict error, h hello) error {
	switch {
	case m.staleBoot == h.Boot:
		return m.stale
	case verdict != nil:
		m.staleBoot, m.stale = h.Boot, verdict
	default:
		m.checked = h.Boot
	}
	if w.marks == nil {
		w.marks = map[string]highWater{}
	}
	w.marks[h.NodeID] = m
	return verdict
}

// saw raises the mark of a process that has passed dialled.
func (w *witness) saw(h *hello, term, acked, applied uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.marks[h.NodeID]
	if h.Directory == "" || before.Directory != h.Directory {
		return
	}
	m := before
	if term > m.Term {
		m.Term, m.Acked = term, 0
	}
	if term == m.Term {
		m.Acked = max(m.Acked, acked)
	}
	m.Applied = max(m.Applied, applied)
	w.marks[h.NodeID] = m
	w.unsaved = w.unsaved || m.Term != before.Term || m.Acked != before.Acked || m.Applied != before.Applied
}

// takeUnsaved returns the marks of the members, or nil if none has changed since the last call.
func (w *witness) takeUnsaved(isMember func(id string) bool) map[string]highWater {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.unsaved {
		return nil
	}
	w.unsaved = false
	maps.DeleteFunc(w.marks, func(id string, _ highWater) bool { return !isMember(id) })
	return maps.Clone(w.marks)
}

const (
	witnessInterval = time.Second // between two RPCs to each member
	witnessSaves    = 5           // intervals between two writes of the marks
)

// watchPositions keeps the marks current, and on disk, until the node closes. The leader also raises
// them with each acknowledgement: see transport.AppendEntries.
func (n *Node) watchPositions() {
	for round, closing := 1, false; !closing; round++ {
		select {
		case <-tick.Next(witnessInterval):
			n.askPositions()
		case <-n.closing:
			closing = true
		}
		if round%witnessSaves != 0 && !closing || n.logHealth.Unfit() != nil {
			continue
		}
		marks := n.witness.takeUnsaved(func(id string) bool { _, member := n.member(id); return member })
		if marks == nil {
			continue
		}
		if err := n.storage.SavePeers(marks); err != nil {
			n.bus.log.Warn("log positions of the other members not saved", "error", err)
		}
	}
}

func (n *Node) askPositions() {
	ctx, cancel := context.WithTimeout(n.ctx, probeTimeout)
	defer cancel()
	var ids []string
	for _, p := range n.peers.all() {
		ids = append(ids, p.id)
	}
	for l, answer := range callAll(ctx, n.peers.links(ids), rpcLogState, nil) {
		if state, err := decodeLogState(answer); err == nil {
			n.witness.saw(&l.peer, state.term, 0, state.applied)
			l.progress.applied.Store(state.applied)
		}
	}
}
