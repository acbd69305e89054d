package agent

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/overlap"
)

const (
	dialTimeout   = 500 * time.Millisecond
	checkInterval = 25 * time.Millisecond
	slowAnswer    = 100 * time.Millisecond // after which the agent asks the node whether it is alive
	answerTimeout = 250 * time.Millisecond // within which the node has to answer that
	lateAnswer    = 500 * time.Millisecond // after which it counts as dead, and not as busy
	busyTimeout   = 2 * time.Second        // takes the place of the other timeouts while nodes are busy
	busyTime      = 10 * time.Second       // how long they count as busy after a late answer
	idleInterval  = time.Second            // between such questions while nothing waits
	quickLogin    = 200 * time.Millisecond // after which the agent uses a node that has not answered to its password yet
	loginInterval = 5 * time.Second        // between two logins at a node that refuses the agent
	leaderless    = 300 * time.Millisecond // after which the agent looks for a node that knows a leader
	avoidedDelay  = 50 * time.Millisecond  // by which the agent asks a node later than the others if it lacked messages
	avoidedTime   = time.Second            // for how long it does so
	longestPause  = 500 * time.Millisecond // between two attempts to find a node
)

// nodes knows the nodes of the cluster. The agent uses one of them at a time.
type nodes struct {
	agent    *Agent
	busy     atomic.Int64                 // Unix nanoseconds until when the nodes count as busy: see awaitLate
	accepted atomic.Bool                  // the last login of a monitor was not refused
	noNode   atomic.Pointer[outbox.Error] // what clients get while there is no node

	mu        sync.Mutex
	said      welcome              // what a node has said last
	toNode    overlap.Plan         // the last one for the way to the node: see plan
	current   *node                // nil while there is none
	left      int64                // how many nodes it has left by a failover
	moves     int64                // and how many for a better one
	changed   chan struct{}        // closed when current changes
	avoided   map[string]time.Time // by address: until when
	shunned   map[string]shunning  // by address
	cluster   string               // the agent's own; "" until a node has named it
	strangers map[string]stranger  // by address, since the last admitted connection
}

func newNodes(a *Agent) *nodes {
	rand.Shuffle(len(a.config.Nodes), func(i, j int) { // so agents spread over the nodes while none leads
		a.config.Nodes[i], a.config.Nodes[j] = a.config.Nodes[j], a.config.Nodes[i]
	})
	s := &nodes{agent: a, changed: make(chan struct{}), avoided: map[string]time.Time{}, shunned: map[string]shunning{},
		strangers: map[string]stranger{}}
	s.noNode.Store(errNoNode)
	return s
}

// state returns the node in use, or nil, and a channel that is closed when that changes.
func (s *nodes) state() (current *node, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.changed
}

// wait returns the node in use. It waits while there is none.
func (s *nodes) wait(ctx context.Context) (*node, error) {
	for {
		current, changed := s.state()
		if current != nil {
			return current, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, s.noNode.Load()
		case <-s.agent.ctx.Done():
			return nil, outbox.ErrClosed
		}
	}
}

// whyLate returns the likely cause for a command that has had no answer in time, and did not run.
func (s *nodes) whyLate() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.current == nil:
		return s.noNode.Load()
	case s.accepted.Load() && !s.said.HasLeader:
		return outbox.ErrNoLeader
	case time.Since(time.Unix(0, s.current.fullAt.Load())) < 4*dialPause:
		return errNodeFull
	}
	return errNoAnswer
}

// explain adds a cause that an operator has to remove to the error of clients.
func (s *nodes) explain(cause string) {
	if current, _ := s.state(); current == nil {
		s.noNode.Store(outbox.NewError(errNoNode.Code(), errNoNode.Error()+": "+cause))
	}
}

// replace makes n the node in use, if old has been that until now. It ends all connections to old.
func (s *nodes) replace(old, n *node) bool {
	s.mu.Lock()
	if s.current != old {
		s.mu.Unlock()
		return false
	}
	if old != nil {
		s.left++
	}
	s.setCurrent(n)
	s.mu.Unlock()
	if old != nil {
		old.closeConns()
	}
	return true
}

// setCurrent needs s.mu.
func (s *nodes) setCurrent(n *node) {
	s.current = n
	close(s.changed)
	s.changed = make(chan struct{})
}

// delay returns when find asks the i-th address. If all nodes are equally near, their order decides.
func (s *nodes) delay(i int, address string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := time.Duration(i) * time.Millisecond
	if time.Now().Before(s.avoided[address]) {
		return delay + avoidedDelay
	}
	delete(s.avoided, address)
	return delay
}

// run looks for a node whenever there is none, and watches the one in use.
func (s *nodes) run() {
	for n := s.find(s.agent.ctx, nil); n != nil; {
		s.use(n)
		n = s.keep(n)
		if n == nil {
			n = s.find(s.agent.ctx, nil)
		}
	}
}

// keep watches a node, and each that the agent moves to from there, until one fails. It returns the next node if watch has found one.
func (s *nodes) keep(n *node) *node {
	for {
		next, m, why := s.watch(n)
		s.shun(n.address)
		if m == nil {
			n.close()
			s.leave(n, why)
			return next
		}
		s.move(n, m)
		n = m.to
	}
}

// leave stops using a node. If that is alive, find prefers the others for a short time.
func (s *nodes) leave(n *node, why error) {
	if why == errLacksMessages {
		s.mu.Lock()
		s.avoided[n.address] = time.Now().Add(avoidedTime)
		s.mu.Unlock()
	}
	if replaced := s.replace(n, nil); replaced && s.agent.ctx.Err() == nil {
		s.agent.config.Logger.Info("disconnecting from node", "node", n.address, "reason", why)
	}
}

// use makes a node that find has returned the one in use.
func (s *nodes) use(n *node) {
	s.adopt(n.cluster)
	s.loggedIn(n, n.found)
	s.agent.config.Logger.Info("using a node", "node", n.address)
	s.compareVersions(n)
	s.noNode.Store(errNoNode)
	s.replace(nil, n)
}

// compareVersions warns if the agent should be upgraded.
func (s *nodes) compareVersions(n *node) {
	if n.monitor == nil {
		return
	}
	if w := &n.monitor.welcome; w.Protocol > status.AgentProtocol || w.Commands > uint64(fsm.CountCommands()) {
		s.agent.limitedLog.Warn("this agent is older than the nodes and may lack their newer commands; upgrade it",
			"node", n.address, "version", w.Build)
	}
}

// addresses returns those of the settings and those that nodes have told.
func (s *nodes) addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.agent.config.Nodes)
	for _, address := range s.said.Addresses {
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// learn takes what a node has said. An address that means "this machine" is of no use on another one.
func (s *nodes) learn(from *node, said welcome) {
	s.agent.learn(&said)
	from.trips.add(said.roundTrip)
	local := isLocal(from.address)
	incomplete := slices.Contains(said.Addresses, "") // a restarted node lacks the addresses of members that are down
	said.Addresses = slices.DeleteFunc(said.Addresses, func(address string) bool { return address == "" || isLocal(address) && !local })
	s.mu.Lock()
	for _, address := range s.said.Addresses {
		if incomplete && !slices.Contains(said.Addresses, address) {
			said.Addresses = append(said.Addresses, address)
		}
	}
	s.said = said
	s.mu.Unlock()
}

func isLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "" || host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

// timeout returns how long a node may take to answer, if it is usual when the nodes are not busy.
func (s *nodes) timeout(usual time.Duration) time.Duration {
	if time.Now().UnixNano() < s.busy.Load() {
		return max(usual, busyTimeout)
	}
	return usual
}
