package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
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
	loginInterval = 5 * time.Second        // between two logins if the nodes refuse the agent's own user
	leaderless    = 300 * time.Millisecond // after which the agent looks for a node that knows a leader
	avoidedDelay  = 50 * time.Millisecond  // by which the agent asks a node later than the others: see avoid
	avoidedTime   = time.Second            // for how long it does so
	longestPause  = 500 * time.Millisecond // between two attempts to find a node
)

// nodes knows the nodes of the cluster. The agent uses one of them at a time.
type nodes struct {
	agent    *Agent
	busy     atomic.Int64                 // Unix nanoseconds until when the nodes count as busy: see awaitLate
	accepted atomic.Bool                  // the last login of the agent's own user at a node in use succeeded
	noNode   atomic.Pointer[outbox.Error] // what clients get while there is no node

	mu        sync.Mutex
	said      welcome              // what a node has said last
	current   *node                // nil while there is none
	left      int64                // how many nodes have been current before
	changed   chan struct{}        // closed when current changes
	avoided   map[string]time.Time // by address: until when
	cluster   string               // the agent's own; "" until a node has named it
	strangers map[string]stranger  // by address, since the last admitted connection
}

// node is a node for the time in which the agent uses it.
type node struct {
	address     string
	endpoint    atomic.Pointer[string] // the IP address and port that address led to: see reach
	cluster     string                 // that the agent has to adopt for this node
	refusal     error                  // why the search got no monitor
	used        context.Context        // ends when the agent does not use it any more
	leave       context.CancelFunc
	dialTimeout time.Duration // for the answers to a new connection
	heard       atomic.Int64  // Unix nanoseconds: when it has last sent something
	monitor     *conn         // only for the question whether the node is alive; nil if the agent's own user cannot log in

	mu    sync.Mutex
	conns map[*conn]struct{} // nil when the agent does not use the node any more
}

func newNode(address string) *node {
	used, leave := context.WithCancel(context.Background())
	return &node{address: address, dialTimeout: dialTimeout, used: used, leave: leave, conns: map[*conn]struct{}{}}
}

func newNodes(a *Agent) *nodes {
	rand.Shuffle(len(a.config.Nodes), func(i, j int) { // so agents spread over the nodes while none leads
		a.config.Nodes[i], a.config.Nodes[j] = a.config.Nodes[j], a.config.Nodes[i]
	})
	s := &nodes{agent: a, changed: make(chan struct{}), avoided: map[string]time.Time{}, strangers: map[string]stranger{}}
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

var errNoNode = outbox.NewError("CLUSTERDOWN", "the agent cannot reach a node; the command did not run")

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
	if s.current = n; old != nil {
		s.left++
	}
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	if old != nil {
		old.mu.Lock()
		conns := old.conns
		old.conns = nil
		old.mu.Unlock()
		old.leave()
		for c := range conns {
			c.Close()
		}
	}
	return true
}

// leave stops using a node.
func (s *nodes) leave(n *node, why error) {
	if s.replace(n, nil) && s.agent.ctx.Err() == nil {
		s.agent.config.Logger.Info("disconnecting from node", "node", n.address, "reason", why)
	}
}

// avoid leaves a node that is alive. For a short time, find prefers the others.
func (s *nodes) avoid(n *node, why error) {
	s.mu.Lock()
	s.avoided[n.address] = time.Now().Add(avoidedTime)
	s.mu.Unlock()
	s.leave(n, why)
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
		if n = s.watch(n); n == nil {
			n = s.find(s.agent.ctx, nil)
		}
	}
}

// use makes a node that find has returned the one in use.
func (s *nodes) use(n *node) {
	s.adopt(n.cluster)
	if n.refusal != errSlowLogin { // watch tries again
		s.loggedIn(n, n.monitor, n.refusal)
	}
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
	if w := &n.monitor.welcome; w.protocol > status.AgentProtocol || w.commands > uint64(fsm.CountCommands()) {
		s.agent.limitedLog.Warn("this agent is older than the nodes and may lack their newer commands; upgrade it", "node", n.address, "version", w.version)
	}
}

// addresses returns those of the settings and those that nodes have told.
func (s *nodes) addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.agent.config.Nodes)
	for _, address := range s.said.nodes {
		if !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// learn takes what a node has said. An address that means "this machine" is of no use on another one.
func (s *nodes) learn(from *node, said welcome) {
	local := isLocal(from.address)
	incomplete := slices.Contains(said.nodes, "") // a restarted node lacks the addresses of members that are down
	said.nodes = slices.DeleteFunc(said.nodes, func(address string) bool { return address == "" || isLocal(address) && !local })
	s.mu.Lock()
	for _, address := range s.said.nodes {
		if incomplete && !slices.Contains(said.nodes, address) {
			said.nodes = append(said.nodes, address)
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

// isRefusal reports whether a node has refused a user or its password.
func isRefusal(err error) bool { return hasCode(err, "NOAUTH", "WRONGPASS") }

// loggedIn takes the outcome of a login of the agent's own user. A node that refuses it is alive, and other users may log
// in.
func (s *nodes) loggedIn(n *node, monitor *conn, refusal error) {
	if n.monitor != monitor {
		n.close()
	}
	n.monitor = monitor
	s.agent.refused.Store(refusal != nil)
	s.accepted.Store(refusal == nil)
	if refusal != nil {
		s.agent.limitedLog.Warn("the nodes refuse this agent's user; its clients must AUTH themselves", "user", s.agent.name, "reason", refusal)
		return
	}
	s.agent.learnRights(monitor.welcome.user)
	s.learn(n, monitor.welcome)
}

// ask asks a node whether it is alive, and what it knows.
func (s *nodes) ask(ctx context.Context, n *node) error {
	if n.monitor == nil {
		c, err := reach(ctx, n, &s.agent.config, func(*conn) error { return nil })
		if err == nil {
			c.Close()
		}
		return err
	}
	n.monitor.SetDeadline(time.Now().Add(s.timeout(answerTimeout)))
	err := n.monitor.open(&s.agent.config)
	switch {
	case err == nil:
		s.loggedIn(n, n.monitor, nil)
	case isRefusal(err):
		s.loggedIn(n, nil, err)
	default:
		return err
	}
	return nil
}

func (n *node) hasLeader() bool { return n != nil && n.monitor != nil && n.monitor.welcome.hasLeader }

func (n *node) leads() bool { return n.hasLeader() && n.monitor.welcome.leads }

func (n *node) close() {
	if n != nil && n.monitor != nil {
		n.monitor.Close()
	}
}

// login is the outcome of a login of the agent's own user.
type login struct {
	monitor *conn
	refusal error
}

// login logs the agent's own user in. The answer may take long, and watch goes on meanwhile.
func (s *nodes) login(n *node, outcome chan<- login) {
	monitor, err := dial(s.agent.ctx, n, &s.agent.config, s.agent.credentials, loginTimeout)
	if err != nil && !isRefusal(err) {
		return // watch asks whether the node is alive
	}
	if stranger := s.admit(n, monitor, err); stranger != err {
		s.leave(n, stranger)
		return
	}
	select {
	case outcome <- login{monitor, err}:
	case <-n.used.Done():
		(&node{monitor: monitor}).close()
	}
}

// watch returns when the agent does not use the node any more. It leaves a node that does not answer in time.
// It also leaves one that has known no leader for a while, or refuses the agent's user, for a better one, and returns that.
func (s *nodes) watch(n *node) (next *node) {
	defer n.close()
	asked, led, wasLeader := time.Now(), time.Now(), n.leads()
	logins := make(chan login)
	var tried time.Time // when the last login began
	if s.agent.refused.Load() {
		tried = asked
	}
	var better lookout
	defer better.stop()
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		current, changed := s.state()
		if current != n {
			return nil
		}
		select {
		case <-ticker.C:
		case <-changed:
			continue
		case l := <-logins:
			s.loggedIn(n, l.monitor, l.refusal)
		case other := <-better.found:
			s.leave(n, errors.New("it knows no leader, or refuses this agent's user"))
			return other
		case <-s.agent.ctx.Done():
			return nil
		}
		if n.monitor == nil && time.Since(tried) > loginInterval {
			tried = time.Now()
			s.agent.wg.Go(func() { s.login(n, logins) })
		}
		interval := idleInterval
		if n.waits() > slowAnswer || n.monitor != nil && !n.hasLeader() {
			interval = slowAnswer
		}
		now := time.Now()
		if now.Sub(asked) < interval {
			continue
		}
		asked = now
		if err := s.ask(s.agent.ctx, n); err != nil {
			if monitor := n.monitor; monitor != nil && errors.Is(err, os.ErrDeadlineExceeded) {
				n.monitor = nil
				s.agent.wg.Go(func() { s.awaitLate(monitor) })
			}
			s.leave(n, err)
			return nil
		}
		switch {
		case n.hasLeader():
			led, wasLeader = now, n.leads()
			better.stop()
		case n.monitor != nil && (wasLeader || now.Sub(led) > s.timeout(leaderless)), // a deposed leader may be cut off
			now.Sub(led) > loginInterval:
			better.start(s, n)
		}
	}
}

// awaitLate waits a little longer for an answer that has not come in time. If it comes, the node was only busy. The next one
// will soon be as busy, because it gets the same requests. So all nodes get more time for a while: otherwise the agent would
// take long requests from one to the next, and none would end.
func (s *nodes) awaitLate(monitor *conn) {
	defer monitor.Close()
	monitor.SetDeadline(time.Now().Add(lateAnswer))
	if _, err := monitor.receive(); err == nil {
		s.busy.Store(time.Now().Add(busyTime).UnixNano())
	}
}

// timeout returns how long a node may take to answer, if it is usual when the nodes are not busy.
func (s *nodes) timeout(usual time.Duration) time.Duration {
	if time.Now().UnixNano() < s.busy.Load() {
		return busyTimeout
	}
	return usual
}

// add registers a connection, so that it ends when the agent leaves the node. It returns false if that has
// happened already.
func (n *node) add(c *conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		return false
	}
	n.conns[c] = struct{}{}
	return true
}

func (n *node) remove(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// waits returns for how long the slowest question has been without an answer.
func (n *node) waits() (longest time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now().UnixNano()
	for c := range n.conns {
		if since := c.since.Load(); since != 0 {
			longest = max(longest, time.Duration(now-since))
		}
	}
	return longest
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
