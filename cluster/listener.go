package cluster

import (
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// Listener receives what a node reports apart from replies: broadcasts, keyspace events, key changes and latencies.
// Other goroutines wait for its methods, so these must not block on clients, disks or the network.
type Listener interface {
	// Receive handles and answers a message that a node, possibly this one, has broadcast. at is the message's source
	// and sequence number.
	Receive(message []byte, at status.Position) (answer []byte)

	// Missed reports that Receive will never get the outstanding messages that a node has published up to a position,
	// which is zero if that node is not known. None of them was published after the given time.
	Missed(upTo status.Position, published time.Time)

	// Events reports the keyspace events of the log entry at index. After a restart, the events of the last entries in
	// the log are reported again, which has ended when Node.CatchUp returns.
	Events(index uint64, events []fsm.Event)

	// Changed reports the names of the keys that the log entry at index has changed; all means every key. It must be
	// enabled with Node.TrackChanges.
	Changed(index uint64, keys []string, all bool)

	// WatchScript returns a watcher for a script that a client of this node has sent.
	WatchScript() fsm.ScriptWatcher

	// Skipped reports that this node will never see the events of the entries up to index, because it has restored a
	// snapshot, or its state has diverged.
	Skipped(index uint64)

	// Took reports a latency that commands were exposed to: a write to the log's disk (event "aof-fsync-always"), or
	// the start of a snapshot ("rdb-snapshot").
	Took(event string, took time.Duration)
}

// authorListener is implemented by a Listener that also wants to know which request has made each change. ChangedBy is
// then called in place of Changed.
type authorListener interface {
	ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool)
}

// forwardListener is implemented by a Listener that also wants to know which node has forwarded a message that an agent
// has published. For such a message, ReceiveForwarded is then called in place of Receive. via is that node's source and
// its own sequence number for the message.
type forwardListener interface {
	ReceiveForwarded(message []byte, at, via status.Position) (answer []byte)
}

// Listen sets the node's Listener. Reports from before the call are dropped, and it is told which published messages it
// has thus missed.
func (n *Node) Listen(l Listener) {
	n.listener.to.Store(&l)
	n.broadcasts.ReportMissed()
}

// TrackChanges turns the reporting of changed keys to Listener.Changed on or off.
func (n *Node) TrackChanges(on bool) { n.machine.TrackChanges(on) }

// watchScript returns the Listener's watcher for a script that this node or one of its agents has received, and nil for
// any other script. origin is the incarnation that identifies the script's sender, or 0 for a read-only script, which
// runs outside the log. A node that is loading watches no script of the log, since it may have shown that one before.
func (n *Node) watchScript(origin uint64) fsm.ScriptWatcher {
	l := n.listener.to.Load()
	if l == nil || origin != 0 && (!n.receivedHere(origin) || n.replica.Loading()) {
		return nil
	}
	return (*l).WatchScript()
}

// receivedHere reports whether the sender with this incarnation is this node, or an agent that has recently written
// through it.
func (n *Node) receivedHere(incarnation uint64) bool {
	return incarnation == n.outbox.Incarnation() || n.agents.WritesHere(incarnation)
}

// listenerProxy forwards the reports of the node's parts to the Listener, and drops them until one is set.
type listenerProxy struct{ to atomic.Pointer[Listener] }

func (r *listenerProxy) Receive(message []byte, at, via status.Position) []byte {
	l := r.to.Load()
	if l == nil {
		return nil
	}
	if withVia, ok := (*l).(forwardListener); ok && via != at {
		return withVia.ReceiveForwarded(message, at, via)
	}
	return (*l).Receive(message, at)
}

func (r *listenerProxy) Missed(upTo status.Position, published time.Time) {
	if l := r.to.Load(); l != nil {
		(*l).Missed(upTo, published)
	}
}

func (r *listenerProxy) Events(index uint64, events []fsm.Event) {
	if l := r.to.Load(); l != nil {
		(*l).Events(index, events)
	}
}

func (r *listenerProxy) Changed(index uint64, keys []string, all bool) {
	r.ChangedBy(index, keys, nil, all)
}

func (r *listenerProxy) ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool) {
	l := r.to.Load()
	if l == nil {
		return
	}
	if withAuthors, ok := (*l).(authorListener); ok {
		withAuthors.ChangedBy(index, keys, authors, all)
		return
	}
	(*l).Changed(index, keys, all)
}

func (r *listenerProxy) Skipped(index uint64) {
	if l := r.to.Load(); l != nil {
		(*l).Skipped(index)
	}
}

func (r *listenerProxy) TookSince(event string, since time.Time) {
	if l := r.to.Load(); l != nil {
		(*l).Took(event, time.Since(since))
	}
}
