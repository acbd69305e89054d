package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// node is a node for the time in which the agent uses it.
type node struct {
	address  string
	endpoint atomic.Pointer[string] // the IP address and port that address led to: see reach
	cluster  string                 // that the agent has to adopt for this node
	found    attempt                // of the search
	isChosen bool                   // by a survey
	used     context.Context        // ends when the agent does not use it any more
	leave    context.CancelFunc
	moved    chan struct{} // closed before used ends if the agent moves to a better node
	deposed  chan struct{} // tells scout that the node has stopped leading
	trips    roundTrips
	reports  chan error               // see report
	doubts   chan time.Duration       // see doubt
	errands  chan func(monitor *conn) // that watch runs: see askMonitor
	fullAt   atomic.Int64             // Unix nanoseconds: when it last refused a connection because of maxclients
	monitor  *conn                    // only for the question whether the node is alive; nil if no user can log in

	mu    sync.Mutex
	conns map[*conn]struct{} // nil after closeConns

	firstDenied, lastDenied time.Time // of the connections that have failed in a row
}

func newNode(address string) *node {
	used, leave := context.WithCancel(context.Background())
	return &node{address: address, reports: make(chan error, 1), used: used, leave: leave, conns: map[*conn]struct{}{},
		moved: make(chan struct{}), deposed: make(chan struct{}, 1), doubts: make(chan time.Duration), errands: make(chan func(*conn))}
}

func (n *node) hasLeader() bool { return n != nil && n.monitor != nil && n.monitor.welcome.HasLeader }

func (n *node) leads() bool { return n.hasLeader() && n.monitor.welcome.Leads }

func (n *node) close() {
	if n != nil && n.monitor != nil {
		n.monitor.Close()
	}
}

// add registers a connection, so that it ends when the agent leaves the node. It returns false if that has
// happened already.
func (n *node) add(c *conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil || n.hasMoved() {
		return false
	}
	n.conns[c] = struct{}{}
	n.firstDenied = time.Time{}
	return true
}

func (n *node) remove(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// closeConns ends the use of the node and all its connections, except for the monitor.
func (n *node) closeConns() {
	n.mu.Lock()
	conns := n.conns
	n.conns = nil
	n.mu.Unlock()
	n.leave()
	for c := range conns {
		c.Close()
	}
}

func (n *node) hasConns() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns) > 0
}

// deny notes a connection that the node has turned down or that has not come about.
func (n *node) deny() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastDenied = time.Now()
	if n.firstDenied.IsZero() {
		n.firstDenied = n.lastDenied
	}
}

// starves reports whether the node has for a while given the agent nothing but its monitor. Then leaving it costs nobody anything.
func (n *node) starves() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	deniedForLong := !n.firstDenied.IsZero() && n.lastDenied.Sub(n.firstDenied) > silence
	return len(n.conns) == 0 && deniedForLong && time.Since(n.lastDenied) < loginInterval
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
