package agent

import (
	"context"
	"slices"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/jitter"
)

// favoriteWait is how long find waits for the agent's favorite node to answer too, after another node has answered.
const favoriteWait = 20 * time.Millisecond

// search is the state of one call of find, which seeks a node to use. It polls each address on its own schedule, so
// that a slow DNS lookup or dropped packets delay no other address, and decides by the latest result of each.
type search struct {
	*nodes
	addresses []string // in the order in which the search contacts them
	current   *node    // the node in use, for which a better one is sought; nil if the agent has none
	results   chan pollResult
	begun     time.Time

	answers map[string]*node // latest result for each address; nil for a node that is down or unusable
	asking  map[string]bool  // addresses whose connection the poller is using
	waited  bool             // favoriteWait has passed since the first usable node answered
	settled bool             // every address has a result, or the dial timeout has passed since the first answer
}

// find returns the node to use next, or nil when ctx ends. If current is not nil, it returns only a different node that
// accepts the agent's user and knows a leader.
func (s *nodes) find(ctx context.Context, current *node) (found *node) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &search{nodes: s, addresses: s.searchOrder(), current: current, results: make(chan pollResult), begun: time.Now(),
		answers: map[string]*node{}, asking: map[string]bool{}}
	defer func() {
		for _, n := range f.answers {
			if n != found {
				n.close()
			}
		}
	}()
	endStagger := f.startPolling(ctx)
	defer endStagger()
	var waited, settled <-chan time.Time
	for found == nil {
		select {
		case r := <-f.results:
			f.record(r)
			if !f.mayWaitFor(r.node) {
				endStagger()
			}
			if r.node != nil && settled == nil {
				// Use a ticker so that search.choose runs repeatedly, because a node that it has rejected may become
				// eligible later.
				settled = time.Tick(s.timeout(dialTimeout))
			}
			if r.node != nil && waited == nil {
				waited = f.waitForFavorite(r.node)
			}
		case <-waited:
			f.waited = true
		case <-settled:
			f.settled = true
		case <-ctx.Done():
			return nil
		}
		found = f.choose()
		if found == nil && f.settled {
			endStagger()
		}
	}
	return found
}

// searchOrder returns all addresses in the agent's order of preference, except that those of the node that has last
// failed come last.
func (s *nodes) searchOrder() []string {
	s.mu.Lock()
	failed := s.failed
	s.mu.Unlock()
	var first, last []string
	for _, address := range s.addresses() {
		if failed != "" && s.dials.isSameNode(address, failed) {
			last = append(last, address)
		} else {
			first = append(first, address)
		}
	}
	return append(first, last...)
}

// startPolling starts a poller for each address except that of f.current. The pollers begin one after the other, so that
// the order of the addresses decides among equally near nodes, and the agents of a large fleet open only one connection
// each if that is enough. The returned function makes the remaining pollers begin at once.
func (f *search) startPolling(ctx context.Context) (endStagger func()) {
	stagger, endStagger := context.WithCancel(ctx)
	var delay time.Duration
	for i, address := range f.addresses {
		if !f.fleet.known.Load() && i == len(f.addresses)/2+1 {
			delay += maxOpenTimeout / 2 // a majority decides the cluster, and a whole fleet may be starting with this agent
		}
		if f.current != nil && address == f.current.address {
			f.answers[address] = nil
			continue
		}
		go func(delay time.Duration) {
			ctxtime.Sleep(stagger, delay)
			ctxtime.Sleep(ctx, f.avoidance(address))
			f.pollAddress(ctx, address)
		}(delay)
		delay += time.Millisecond + 2*f.fleet.spread()
	}
	return endStagger
}

// mayWaitFor reports whether the search may continue to contact the other addresses one by one, after one has yielded
// n. That is only worthwhile in a large fleet, and only if n may turn out to be usable.
func (f *search) mayWaitFor(n *node) bool {
	return n != nil && f.isOf(n, f.clusterID()) && n.monitorConn.welcome.members != 1 && f.fleet.spread() > 0
}

// record applies a poller's result to the search.
func (f *search) record(r pollResult) {
	if old := f.answers[r.address]; old != r.node {
		old.close()
	}
	f.answers[r.address], f.asking[r.address] = r.node, r.asking
	f.settled = f.settled || len(f.answers) == len(f.addresses)
	if r.update != nil {
		r.node.monitorConn.welcome = *r.update
	}
	if r.node != nil && r.node.monitorConn != nil && f.isOf(r.node, f.clusterID()) {
		f.fleet.learn(&r.node.monitorConn.welcome)
	}
}

// waitForFavorite returns a timer for favoriteWait if n is a usable node of the agent's cluster, and otherwise nil.
func (f *search) waitForFavorite(n *node) <-chan time.Time {
	if !f.isOf(n, f.clusterID()) {
		return nil
	}
	return time.After(favoriteWait)
}

// isFavorite reports whether no other node could be a better choice than n. That is the leader, which saves every
// request two hops, or for most agents of a large fleet the first address, provided that it knows a leader.
func (f *search) isFavorite(n *node) bool {
	if f.fleet.prefersLeader() {
		return n.leads()
	}
	return n.hasLeader() && n.address == f.addresses[0]
}

// choose returns the best node so far, or nil if the search must continue. It prefers the agent's favorite, then a
// node that knows a leader, then one that does not, and last one that refuses the agent's user.
func (f *search) choose() (chosen *node) {
	cluster, decided := f.cluster()
	if !decided {
		return nil
	}
	for _, address := range f.addresses {
		n := f.answers[address]
		if n == nil || !f.isOf(n, cluster) || f.mayBeStaleSingleton(n, cluster) {
			continue
		}
		if chosen == nil || n.hasLeader() && !chosen.hasLeader() || f.isFavorite(n) && !f.isFavorite(chosen) {
			chosen = n
		}
	}
	switch {
	case chosen != nil && f.asking[chosen.address]:
		return nil
	case f.isFavorite(chosen):
	case f.current != nil && !chosen.hasLeader():
		return nil
	case chosen != nil && !f.waited && !f.settled:
		return nil
	case chosen == nil && f.settled:
		chosen = f.refusing(cluster)
	}
	if chosen == nil {
		f.reportForeignNodes(cluster)
		return nil
	}
	chosen.cluster = cluster
	return chosen
}

// refusing returns a node that is alive but has not accepted the agent's own user, or nil. Such a node can still serve
// clients that log in themselves. If the password has worked so far, a refusing node more likely belongs to another
// cluster, so a majority of the addresses must refuse before the agent assumes that the password has changed.
func (f *search) refusing(cluster string) *node {
	var refusing []*node
	for _, address := range f.addresses {
		if n := f.answers[address]; n != nil && n.monitorConn == nil {
			refusing = append(refusing, n)
		}
	}
	if len(refusing) == 0 || f.accepted.Load() && 2*len(refusing) <= len(f.addresses) {
		return nil
	}
	if i := slices.IndexFunc(refusing, func(n *node) bool { return cluster != "" && f.clusterOf(n) == cluster }); i >= 0 {
		return refusing[i]
	}
	n := slices.MinFunc(refusing, func(a, b *node) int { return f.foreignNode(a.address).at.Compare(f.foreignNode(b.address).at) })
	if time.Since(f.foreignNode(n.address).at) < avoidedTime {
		return nil
	}
	return n
}

// backgroundSearch runs find while the monitor keeps checking or awaiting the node in use. The zero value is
// stopped.
type backgroundSearch struct {
	found  chan *node // delivers the better node; nil while the search is stopped
	cancel context.CancelFunc
}

func (l *backgroundSearch) start(s *nodes, current *node) {
	if l.found != nil {
		return
	}
	ctx, cancel := context.WithCancel(s.agent.ctx)
	found := make(chan *node)
	l.found, l.cancel = found, cancel
	s.agent.wg.Go(func() {
		if current != nil { // the node still answers, and may recover before all agents of a large fleet have begun to search
			ctxtime.Sleep(ctx, jitter.UpTo(s.fleet.spread()/2))
		}
		if n := s.find(ctx, current); n != nil {
			select {
			case found <- n:
			case <-ctx.Done():
				n.close()
			}
		}
	})
}

func (l *backgroundSearch) stop() {
	if l.found != nil {
		l.cancel()
		*l = backgroundSearch{}
	}
}
