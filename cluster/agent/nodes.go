package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	agent *Agent
	busy  atomic.Int64 // Unix nanoseconds until when the nodes count as busy: see awaitLate

	mu      sync.Mutex
	said    welcome              // what a node has said last
	current *node                // nil while there is none
	changed chan struct{}        // closed when current changes
	avoided map[string]time.Time // by address: until when
}

// node is a node for the time in which the agent uses it.
type node struct {
	address     string
	used        context.Context // ends when the agent does not use it any more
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
	rand.Shuffle(len(a.config.Nodes), func(i, j int) { // so agents spread over the nodes
		a.config.Nodes[i], a.config.Nodes[j] = a.config.Nodes[j], a.config.Nodes[i]
	})
	return &nodes{agent: a, changed: make(chan struct{}), avoided: map[string]time.Time{}}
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
			return nil, errNoNode
		case <-s.agent.ctx.Done():
			return nil, outbox.ErrClosed
		}
	}
}

var errNoNode = outbox.NewError("CLUSTERDOWN", "the agent cannot reach a node; the command did not run")

// replace makes n the node in use, if old has been that until now. It ends all connections to old.
func (s *nodes) replace(old, n *node) bool {
	s.mu.Lock()
	if s.current != old {
		s.mu.Unlock()
		return false
	}
	s.current = n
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
		s.agent.config.Logger.Info("leaving a node", "node", n.address, "reason", why)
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
	var n *node
	lost := time.Now()
	for s.agent.ctx.Err() == nil {
		if n == nil {
			n = s.find()
		}
		if n == nil { // it may be for long: the settings of this agent may be wrong
			sleep(s.agent.ctx, min(max(checkInterval, time.Since(lost)/10), longestPause))
			continue
		}
		s.agent.config.Logger.Info("using a node", "node", n.address)
		s.compareVersions(n)
		s.replace(nil, n)
		n = s.watch(n)
		lost = time.Now()
	}
	n.close()
}

// compareVersions warns if the agent should be upgraded.
func (s *nodes) compareVersions(n *node) {
	if n.monitor == nil {
		return
	}
	if w := &n.monitor.welcome; w.protocol > status.AgentProtocol || w.commands > uint64(fsm.CountCommands()) {
		s.agent.limitedLog.Warn("this agent is older than the nodes: what is new there may be missing here", "node", n.address, "version", w.version)
	}
}

// find connects to all nodes at the same time. It returns the first one that knows a leader, or else one that
// answers, or nil.
func (s *nodes) find() (found *node) {
	ctx, cancel := context.WithTimeout(s.agent.ctx, s.timeout(dialTimeout))
	defer cancel()
	addresses := s.addresses()
	answers := make(chan *node)
	for i, address := range addresses {
		go func() {
			sleep(ctx, s.delay(i, address))
			n := s.try(ctx, address)
			select {
			case answers <- n:
			case <-ctx.Done():
				n.close()
			}
		}()
	}
	var patience <-chan time.Time
	for range addresses {
		select {
		case n := <-answers:
			switch {
			case n == nil:
			case n.hasLeader():
				found.close()
				return n
			case found == nil:
				found, patience = n, time.After(20*time.Millisecond)
			default:
				n.close()
			}
		case <-patience:
			return found
		case <-ctx.Done(): // those that have not answered yet do not do so any more
			return found
		}
	}
	return found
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
	said.nodes = slices.DeleteFunc(said.nodes, func(address string) bool { return address == "" || isLocal(address) && !local })
	s.mu.Lock()
	s.said = said
	s.mu.Unlock()
}

func isLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "" || host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

// try connects to a node. It returns nil if the node does not answer.
func (s *nodes) try(ctx context.Context, address string) *node {
	n := newNode(address)
	n.dialTimeout = s.timeout(dialTimeout)
	monitor, err := dial(ctx, n, &s.agent.config, s.agent.credentials, quickLogin)
	switch {
	case err == errSlowLogin: // it is alive, and watch tries again
	case err == nil, isRefusal(err):
		s.loggedIn(n, monitor, err)
	default:
		if ctx.Err() == nil {
			if errors.Is(err, io.EOF) { // also the answer of the port for other nodes
				err = fmt.Errorf("it closed the connection: is this its port for clients, and does that need TLS? (%w)", err)
			}
			s.agent.limitedLog.Warn("cannot use a node", "node", address, "error", err)
		}
		return nil
	}
	return n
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
	if refusal != nil {
		s.agent.limitedLog.Warn("the nodes refuse this agent's user: its clients have to log in", "user", s.agent.name, "reason", refusal)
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
	err := n.monitor.open()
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
	select {
	case outcome <- login{monitor, err}:
	case <-n.used.Done():
		(&node{monitor: monitor}).close()
	}
}

// watch returns when the agent does not use the node any more. It leaves a node that does not answer in time.
// It also leaves one that has known no leader for a while if another one does, and returns that.
func (s *nodes) watch(n *node) (next *node) {
	defer n.close()
	asked, led := time.Now(), time.Now()
	logins := make(chan login)
	var tried time.Time // when the last login began
	if s.agent.refused.Load() {
		tried = asked
	}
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
		if n.hasLeader() || n.monitor == nil {
			led = now
		} else if now.Sub(led) > s.timeout(leaderless) {
			other := s.find()
			if other.hasLeader() && other.address != n.address {
				s.leave(n, errors.New("it knows no leader"))
				return other
			}
			other.close()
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
