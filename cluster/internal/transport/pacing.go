package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
)

// pacing sends entries less often to the followers that a majority does not need. A request costs a
// follower an fsync, and both nodes some system calls, whether it has one short entry or ten.
//
// If entries are committed already when a follower confirms them, raft gets this answer a little later. Its
// next request to that follower then has all entries since. For raft this is a slow network, so safety
// does not depend on it. The followers that have committed the latest entry are never delayed, and they
// are a majority with the leader. If one of them stalls, a commit takes at most pacingDelay longer.
type pacing struct {
	mu      sync.Mutex
	delayed map[string]base.Signal // by node id; the signal ends the delay
	needed  map[string]time.Time   // by node id: until when it is not delayed
}

func newPacing() *pacing {
	return &pacing{delayed: map[string]base.Signal{}, needed: map[string]time.Time{}}
}

const (
	pacingDelay = 5 * time.Millisecond
	neededFor   = 100 * time.Millisecond

	// A longer request gains little from more entries, and its follower may be catching up.
	maxPacedEntries = 48
	maxPacedBytes   = 1 << 20
)

// delay is called when a follower has confirmed entries. It returns when raft may have the answer.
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

// need lets members get each entry at once, from now on and for a short time.
func (p *pacing) need(ids ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.needed[id] = time.Now().Add(neededFor)
		if end, ok := p.delayed[id]; ok {
			end.Send()
		}
	}
}

// endDelays is called when a request has failed. Another follower may have to take the place of that one.
func (p *pacing) endDelays() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, end := range p.delayed {
		end.Send()
	}
}
