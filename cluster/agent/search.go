package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"holdfast/internal/ctxtime"
)

// leaderWait is how long find waits for the leader to answer too, after a follower has answered.
const leaderWait = 20 * time.Millisecond

// search is the state of one call of find, which seeks a node to use. It polls each address on its own schedule, so
// that a slow DNS lookup or dropped packets delay no other address, and decides by the latest result of each.
type search struct {
	*nodes
	addresses []string
	current   *node            // the node in use, for which a better one is sought; nil if the agent has none
	answers   map[string]*node // latest result for each address; nil for a node that is down or unusable
	waited    bool             // leaderWait has passed since the first usable node answered
	settled   bool             // every address has a result, or the dial timeout has passed since the first answer
}

// find returns the node to use next, or nil when ctx ends. If current is not nil, it returns only a different node that
// accepts the agent's user and knows a leader.
func (s *nodes) find(ctx context.Context, current *node) (found *node) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &search{nodes: s, addresses: s.addresses(), current: current, answers: map[string]*node{}}
	defer func() {
		for _, n := range f.answers {
			if n != found {
				n.close()
			}
		}
	}()
	answers := make(chan pollResult)
	for i, address := range f.addresses {
		if current != nil && address == current.address {
			f.answers[address] = nil
			continue
		}
		go s.pollAddress(ctx, address, s.delay(i, address), answers)
	}
	var waited, settled <-chan time.Time
	for found == nil {
		select {
		case a := <-answers:
			f.answers[a.address].close()
			f.answers[a.address] = a.node
			f.settled = f.settled || len(f.answers) == len(f.addresses)
			if a.node != nil && settled == nil {
				// Use a ticker so that search.choose runs repeatedly, because a node that it has rejected may become
				// eligible later.
				settled = time.Tick(s.timeout(dialTimeout))
			}
			if a.node != nil && waited == nil && f.isOf(a.node, s.clusterID()) {
				waited = time.After(leaderWait)
			}
		case <-waited:
			f.waited = true
		case <-settled:
			f.settled = true
		case <-ctx.Done():
			return nil
		}
		found = f.choose()
	}
	return found
}

// choose returns the best node so far, or nil if the search must continue. It prefers the leader, which saves every
// request two hops, then a node that knows a leader, then one that does not, and last one that refuses the agent's
// user.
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
		if chosen == nil || n.hasLeader() && !chosen.hasLeader() || n.leads() && !chosen.leads() {
			chosen = n
		}
	}
	switch {
	case chosen.leads():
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

// pollResult is the result of one attempt to log in at an address. Its node is nil if no usable node answered.
type pollResult struct {
	address string
	node    *node
}

// pollAddress tries to log in at an address until ctx ends, and sends each result to answers. It retries quickly at
// first, because clients are waiting, and then backs off, because there may be many agents.
func (s *nodes) pollAddress(ctx context.Context, address string, delay time.Duration, answers chan<- pollResult) {
	begun, authTimeout := time.Now(), quickLoginTimeout
	for {
		ctxtime.Sleep(ctx, delay)
		if ctx.Err() != nil {
			return
		}
		n := s.try(ctx, address, authTimeout)
		delay = min(max(checkInterval, time.Since(begun)/10), maxPollPause)
		switch {
		case n == nil:
		case errors.Is(n.firstLogin.err, errSlowLogin):
			authTimeout = loginTimeout
		case n.firstLogin.err != nil:
			delay = loginInterval // retry slowly, because wrong passwords slow down all logins from this host
		}
		select {
		case answers <- pollResult{address, n}:
		case <-ctx.Done():
			n.close()
		}
	}
}

// try connects to an address and logs in for health checks. It returns nil if no member of a cluster answers, and a
// node without a monitorConn if the login was refused or timed out.
func (s *nodes) try(ctx context.Context, address string, authTimeout time.Duration) *node {
	n := newNode(address)
	n.firstLogin = s.openMonitor(ctx, n, authTimeout)
	n.monitorConn = n.firstLogin.monitorConn
	switch err := n.firstLogin.err; {
	case err == nil, errors.Is(err, errSlowLogin):
		return n
	case isRefusal(err):
		s.agent.limitedLog.Warn("a node refuses this agent's user", "node", address, "user", n.firstLogin.user.name, "reason", err)
		return n
	case ctx.Err() != nil:
	case err == errNotHoldfast:
		s.explain(address + " is " + err.Error())
		s.agent.limitedLog.Error("an address in --nodes is "+err.Error(), "node", address)
	default:
		if errors.Is(err, io.EOF) {
			// The address may be a node's bus port, which closes a client's connection, so suggest checking the port.
			err = fmt.Errorf("it closed the connection: is this its client port, and does that require TLS? (%w)", err)
		}
		s.agent.limitedLog.Warn("cannot use a node", "node", address, "error", err)
	}
	return nil
}

// backgroundSearch runs find for a better node while monitorNode keeps checking the node in use. The zero value is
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
