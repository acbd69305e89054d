package broadcast

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// pastTime is the age from which a process has seen all that is recent itself. It is twice the time from which an agent may
// resume its subscriptions.
const pastTime = 20 * time.Second

// past records whether this process knows of the publications that were acknowledged shortly before it started. Its own
// subscribers do not need those, but an agent that comes from another node may lack one. The process learns of them from
// other nodes that know their own past, provided that every majority includes one of those. That fails after a majority has
// restarted, because the publication may have been forgotten everywhere.
type past struct {
	known atomic.Bool

	mu         sync.Mutex
	informants map[string]bool // ids of the nodes that have reported their positions while they knew their past
}

// KnowsPast reports whether the Listener has been told of every recent publication from before this process started.
func (b *Broadcaster) KnowsPast() bool {
	return b.past.known.Load() || time.Since(b.started) > pastTime
}

func (p *past) noteInformant(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.informants == nil {
		p.informants = map[string]bool{}
	}
	p.informants[id] = true
}

// hasInformants reports whether the reports so far have announced every publication from before this process started.
func (b *Broadcaster) hasInformants() bool {
	b.past.mu.Lock()
	ids := slices.Collect(maps.Keys(b.past.informants))
	b.past.mu.Unlock()
	return b.othersMeetEveryMajority(ids)
}
