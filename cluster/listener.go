package cluster

import (
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// Listener hears what a node has to report besides replies. Other goroutines wait for its methods,
// so they must not wait for clients, disks or the network.
type Listener interface {
	// Receive answers a message that a node, perhaps this one, has broadcast.
	Receive(message []byte, at status.Position) (answer []byte)

	// Events reports what the entry at an index has done to keys. After a restart, the events of the last
	// entries in the log are reported again.
	Events(index uint64, events []fsm.Event)

	// Changed reports the names of the keys that the entry at an index has changed; all means every key. See
	// TrackChanges.
	Changed(index uint64, keys []string, all bool)

	// WatchScript returns a watcher for a script that a client of this node has sent.
	WatchScript() fsm.ScriptWatcher

	// Skipped says that this node does not know the events up to an index, because it has restored a
	// snapshot.
	Skipped(index uint64)

	// Took reports how long commands had to wait for something: for the log's way to the disk
	// ("aof-fsync-always"), or for the beginning of a snapshot ("rdb-snapshot").
	Took(event string, took time.Duration)
}

// authorListener is a Listener that also wants to know which request has made each change. ChangedBy is called in place of Changed.
type authorListener interface {
	ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool)
}

// Listen sets the listener. Nothing is reported before that.
func (n *Node) Listen(l Listener) { n.listener.to.Store(&l) }

// TrackChanges makes the node report changes of keys to its listener, or not any more.
func (n *Node) TrackChanges(on bool) { n.machine.TrackChanges(on) }

// watchScript returns the watcher of a script that this node or one of its agents has received.
// One that only reads has no origin.
func (n *Node) watchScript(origin uint64) fsm.ScriptWatcher {
	l := n.listener.to.Load()
	if l == nil || origin != 0 && !n.receivedHere(origin) {
		return nil
	}
	return (*l).WatchScript()
}

// receivedHere reports whether the requests of an incarnation come from this node or one of its agents.
func (n *Node) receivedHere(incarnation uint64) bool {
	return incarnation == n.outbox.Incarnation() || n.agents.WritesHere(incarnation)
}

// relay passes the parts' reports on to the Listener, and drops them until there is one.
type relay struct{ to atomic.Pointer[Listener] }

func (r *relay) Receive(message []byte, at status.Position) []byte {
	if l := r.to.Load(); l != nil {
		return (*l).Receive(message, at)
	}
	return nil
}

func (r *relay) Events(index uint64, events []fsm.Event) {
	if l := r.to.Load(); l != nil {
		(*l).Events(index, events)
	}
}

func (r *relay) Changed(index uint64, keys []string, all bool) { r.ChangedBy(index, keys, nil, all) }

func (r *relay) ChangedBy(index uint64, keys []string, authors fsm.Authors, all bool) {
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

func (r *relay) Skipped(index uint64) {
	if l := r.to.Load(); l != nil {
		(*l).Skipped(index)
	}
}

func (r *relay) TookSince(event string, since time.Time) {
	if l := r.to.Load(); l != nil {
		(*l).Took(event, time.Since(since))
	}
}
