package agent

import (
	"context"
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
	dialTimeout       = 500 * time.Millisecond
	checkInterval     = 25 * time.Millisecond
	slowAnswer        = 100 * time.Millisecond // once a request has waited this long, health checks run at this interval
	answerTimeout     = 250 * time.Millisecond // timeout of a health check, before the node's timeoutMargin is added
	lateAnswerTimeout = 500 * time.Millisecond // how long the agent still listens for the health check of a node that it has left
	busyTimeout       = 2 * time.Second        // minimum timeout of checks, dials and requests for busyTime after a late health check
	busyTime          = 10 * time.Second       // how long timeouts stay raised after a health check was answered late
	idleInterval      = time.Second            // interval of health checks while no request is slow
	// timeout of AUTH when seeking or redialing a node; exceeding it does not count as the node's failure
	quickLoginTimeout = 200 * time.Millisecond
	loginInterval     = 5 * time.Second        // interval between logins at a node that refuses the agent's user
	leaderlessTimeout = 300 * time.Millisecond // how long a node may lack a leader before the agent looks for another
	// extra delay in a failover before contacting a node that could not replay missed pub/sub messages
	avoidedDelay = 50 * time.Millisecond
	// how long a failover avoids a node that could not replay missed messages, or is in another cluster
	avoidedTime  = time.Second
	maxPollPause = 500 * time.Millisecond // longest pause between attempts at an unreachable address while seeking a node
)

// nodes chooses the one node that the agent uses, and fails over to another when that node stops serving.
//
// A node can crash, freeze, restart or lose its leader while requests are in flight, and the agent's clients must see
// only a pause. A failover aborts the in-flight requests of all clients, though, which must then be resent, so a single
// slow or bad request must not cause one. Requests therefore only retry and report. One goroutine, the monitor,
// decides, in this loop (see run):
//
//   - Detect. monitorNode sends OPEN on a connection of its own: every second, every 100 ms while a request is slow or
//     the node has no leader (see checkSchedule), and at once when a request reports a broken connection. If that
//     connection breaks, or stays silent for half of answerTimeout, check also opens a new one. The node has failed if
//     the new connection is refused or reaches a restarted process. monitorNode lists the further reasons to leave.
//   - Wait. If the node is merely silent for answerTimeout, new requests block in wait, each until its own deadline.
//     The connections stay open, and the agent continues on them if the node answers before find has found another.
//   - Find. find logs in at the known addresses in parallel. It prefers the agent's favorite (see fleet), then a node
//     that knows a leader.
//   - Leave. leave closes all connections to the old node, so every in-flight request fails at once with a linkError.
//     For a node that has failed, this comes before find.
//   - Resume. use publishes the new node, and each blocked request takes a new connection and is sent again.
//
// These invariants make a failover safe, even if the old node was alive and still runs what it has received:
//
//  1. Only the monitor leaves a node, and only on evidence about the node. Otherwise one client's oversized command or
//     wrong password would interrupt all clients.
//  2. A write stays in the agent's outbox until the cluster has answered it, which happens only after the commit. The
//     death of a node therefore loses neither an acknowledged write nor one in flight.
//  3. Whatever is resent is idempotent. A write keeps its request id, which the keyspace applies at most once (see
//     writes), and a PUBLISH keeps its number (see publishes). Reads change nothing, and subscriptions resume from
//     their positions (see listener). A command that cannot be deduplicated is never resent, and fails with UNCERTAIN
//     (see callOnce).
//  4. A write or PUBLISH that times out fails with CLUSTERDOWN only if no node can have run it, and otherwise with
//     UNCERTAIN. A client that retried after a wrong CLUSTERDOWN would apply it twice.
//  5. The next node belongs to the same cluster, unless that cluster was recovered or another has taken its
//     place (see search.cluster). Otherwise a reused address could lead the clients to other data.
//  6. After a health check is answered late, every timeout grows for a while (see noteLateAnswer). Otherwise an
//     expensive request would move from node to node and never finish.
//  7. A node whose health check is overdue is left only for one that answers, and all new connections share a
//     dialBudget. Otherwise the agents would turn a short overload of all nodes into a lasting one.
//
// TestPipelinesOfAgent, TestEveryCommandRunsOnce and TestFleet in test/sim, TestBusyNodeIsNotDead and
// TestStalledNodesAreKept guard this. See docs/internals/replication.md#failover.
type nodes struct {
	agent     *Agent
	fleet     *fleet
	dials     *dialBudget
	busyUntil atomic.Int64             // Unix nanoseconds until which timeouts are raised: see noteLateAnswer
	hasNode   atomic.Bool              // current is not nil
	accepted  atomic.Bool              // the login for health checks has succeeded, and no node has refused it since
	noNode    atomic.Pointer[obstacle] // why there is no node; never nil

	mu           sync.Mutex
	lastWelcome  welcome                  // latest answer to a health check (AGENT OPEN); kept after the agent leaves that node
	toNode       overlap.Plan             // the latest overlap plan for the path from the agent to its node: see plan
	current      *node                    // the node in use; nil while there is none, or while the agent waits for a silent one
	failed       string                   // address of the node that has last failed or been silent, which a search contacts last
	failovers    int64                    // number of failovers so far
	moves        int64                    // number of moves to a better node so far
	changed      chan struct{}            // closed and replaced whenever current changes
	avoided      map[string]time.Time     // for each address, until when find contacts it later than the other addresses
	holdDowns    map[string]holdDownTimer // for each address, how long the agent must not move there
	cluster      string                   // id of the agent's cluster; "" until a node has reported it
	former       []string                 // ids of the clusters that the agent has left
	foreignNodes map[string]foreignNode   // nodes found to be outside the cluster, by address; cleared when nodes.admit accepts a node
}

func newNodes(a *Agent) *nodes {
	s := &nodes{agent: a, fleet: newFleet(), changed: make(chan struct{}), avoided: map[string]time.Time{},
		holdDowns: map[string]holdDownTimer{}, foreignNodes: map[string]foreignNode{}}
	s.dials = newDialBudget(s.fleet)
	s.noNode.Store(noObstacle)
	return s
}

// state returns the node in use, or nil, and a channel that is closed when the node in use changes.
func (s *nodes) state() (current *node, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current, s.changed
}

// wait returns the node in use. While there is none, it blocks until ctx ends or the agent closes.
func (s *nodes) wait(ctx context.Context) (*node, error) {
	for {
		current, changed := s.state()
		if current != nil {
			return current, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, s.noNode.Load().err
		case <-s.agent.ctx.Done():
			return nil, outbox.ErrClosed
		}
	}
}

// timeoutError returns the CLUSTERDOWN error that names the likely cause for a command that has timed out without
// running.
func (s *nodes) timeoutError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.current == nil:
		return s.noNode.Load().err
	case s.accepted.Load() && !s.lastWelcome.HasLeader:
		return outbox.ErrNoLeader
	case s.current.isFull():
		return errNodeFull
	}
	return errNoAnswer
}

// publish makes n, which may be nil, the node to which requests go. It closes no connection.
func (s *nodes) publish(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil && n == nil {
		s.failed = s.current.address
	}
	if n != nil {
		s.noNode.Store(noObstacle)
	}
	s.setCurrent(n)
}

// inUse reports whether requests currently go to n.
func (s *nodes) inUse(n *node) bool {
	current, _ := s.state()
	return current == n
}

// setCurrent sets the node in use and wakes the callers of wait. The caller must hold s.mu.
func (s *nodes) setCurrent(n *node) {
	s.current = n
	s.hasNode.Store(n != nil)
	close(s.changed)
	s.changed = make(chan struct{})
}

// avoidance returns how long a search waits before it contacts an address that could not replay missed messages, and 0
// for any other address.
func (s *nodes) avoidance(address string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.avoided[address]) {
		return avoidedDelay
	}
	delete(s.avoided, address)
	return 0
}

// run is the monitor, the one goroutine that chooses and checks nodes. Until the agent closes, it finds a node, uses
// that node until it fails, and finds the next.
func (s *nodes) run() {
	for n := s.find(s.agent.ctx, nil); n != nil; {
		s.use(n)
		n = s.monitorUntilFailover(n)
		if n == nil {
			n = s.find(s.agent.ctx, nil)
		}
	}
}

// monitorUntilFailover monitors n, and each node that the agent moves to from there, until the agent has to fail over.
// It returns the next node if the monitor has already found one, and otherwise nil.
func (s *nodes) monitorUntilFailover(n *node) *node {
	for {
		next, m, why := s.monitorNode(n)
		s.holdDown(n.address)
		if m == nil {
			n.close()
			s.leave(n, why)
			return next
		}
		s.move(n, m)
		n = m.to
	}
}

// leave stops using a node, and closes the connections that requests have to it. If the reason is that the node cannot
// replay missed messages, find prefers other nodes for avoidedTime.
func (s *nodes) leave(n *node, why error) {
	s.mu.Lock()
	s.failovers++
	if why == errLacksMessages {
		s.avoided[n.address] = time.Now().Add(avoidedTime)
	}
	s.mu.Unlock()
	s.publish(nil)
	n.closeConns()
	if s.agent.ctx.Err() == nil {
		s.agent.config.Logger.Info("disconnecting from node", "node", n.address, "reason", why)
	}
}

// use makes n the node in use, at startup or after a failover, and adopts its cluster.
func (s *nodes) use(n *node) {
	s.adopt(n.cluster)
	s.recordLogin(n, n.firstLogin)
	s.agent.config.Logger.Info("using a node", "node", n.address)
	s.compareVersions(n)
	s.publish(n)
}

// compareVersions logs a warning if the node n has a newer agent protocol or more commands than this agent.
func (s *nodes) compareVersions(n *node) {
	if n.monitorConn == nil {
		return
	}
	if w := &n.monitorConn.welcome; w.Protocol > status.AgentProtocol || w.Commands > uint64(fsm.CountCommands()) {
		s.agent.limitedLog.Warn("this agent is older than the nodes and may lack their newer commands; upgrade it",
			"node", n.address, "version", w.Build)
	}
}

// addresses returns the addresses in Config.Nodes and those that the nodes have reported, in this agent's order of
// preference.
func (s *nodes) addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fleet.sorted(slices.Concat(s.agent.config.Nodes, s.lastWelcome.Addresses))
}

// otherAddresses returns all addresses except that of n.
func (s *nodes) otherAddresses(n *node) []string {
	return slices.DeleteFunc(s.addresses(), func(address string) bool { return address == n.address })
}

// learn records a node's answer to a health check (AGENT OPEN). It drops loopback and unspecified addresses that a
// remote node reports, because they would lead to the agent's own host.
func (s *nodes) learn(from *node, said welcome) {
	s.agent.learn(&said)
	s.fleet.learn(&said)
	from.trips.add(said.roundTrip)
	local := isLocal(from.address)
	incomplete := slices.Contains(said.Addresses, "") // a restarted node lacks the addresses of members that are down
	said.Addresses = slices.DeleteFunc(said.Addresses, func(address string) bool { return address == "" || isLocal(address) && !local })
	s.mu.Lock()
	for _, address := range s.lastWelcome.Addresses {
		if incomplete && !slices.Contains(said.Addresses, address) {
			said.Addresses = append(said.Addresses, address)
		}
	}
	s.lastWelcome = said
	s.mu.Unlock()
}

func isLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "" || host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

// timeout returns the given timeout, raised to at least busyTimeout if a node has recently answered a health check
// late: see noteLateAnswer.
func (s *nodes) timeout(usual time.Duration) time.Duration {
	if s.isStrained() {
		return max(usual, busyTimeout)
	}
	return usual
}

// isStrained reports whether a node has answered a health check late within busyTime.
func (s *nodes) isStrained() bool { return time.Now().UnixNano() < s.busyUntil.Load() }
