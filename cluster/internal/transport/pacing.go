package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
)

// pacing sends entries less often to the followers that a majority does not need. A request costs a follower an fsync,
// and both nodes some system calls, whether it has one short entry or ten.
//
// If entries are already committed when a follower acknowledges them, raft gets the response a little later. Its next
// request to that follower then carries all entries appended meanwhile. Raft sees only a slow network, so safety does
// not depend on it. The followers whose acknowledgements committed the latest entry are never delayed, and they form a
// majority with the leader. If one of them stalls, a commit takes at most pacingDelay longer.
type pacing struct {
	mu      sync.Mutex
	delayed map[string]base.Signal // followers whose response is being delayed, by node id; the signal ends the delay
	needed  map[string]time.Time   // time until which each follower is exempt from pacing, by node id
}

func newPacing() *pacing {
	return &pacing{delayed: map[string]base.Signal{}, needed: map[string]time.Time{}}
}

const (
	pacingDelay   = 5 * time.Millisecond
	hurryDuration = 100 * time.Millisecond

	// The response to an AppendEntries request with more entries or bytes than these limits is never delayed: requests
	// that large gain little from more entries, and their follower may be catching up.
	maxPacedEntries = 48
	maxPacedBytes   = 1 << 20
)

// delay is called when the follower id has acknowledged entries. If they are already committed, it may block for up to
// pacingDelay before raft gets the response.
func (p *pacing) delay(id string, entries []*raft.Log, commitIndex uint64) {
	if !isPaced(entries, commitIndex) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.needed[id]) {
		return
	}
	end := base.NewSignal()
	p.delayed[id] = end
	p.mu.Unlock()
	select {
	case <-end:
	case <-time.After(pacingDelay):
	}
	p.mu.Lock()
	delete(p.delayed, id)
}

func isPaced(entries []*raft.Log, commitIndex uint64) bool {
	bytes := 0
	for _, entry := range entries {
		if entry.Index > commitIndex || entry.Type != raft.LogCommand {
			return false
		}
		bytes += len(entry.Data)
	}
	return len(entries) > 0 && len(entries) <= maxPacedEntries && bytes <= maxPacedBytes
}

// need exempts the given followers from pacing for hurryDuration, and ends their current delays.
func (p *pacing) need(ids ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.needed[id] = time.Now().Add(hurryDuration)
		if end, ok := p.delayed[id]; ok {
			end.Send()
		}
	}
}

// endDelays ends the current delays of all followers. It is called when a request to one follower has failed, because
// another may have to take its place in the majority.
func (p *pacing) endDelays() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, end := range p.delayed {
		end.Send()
	}
}
