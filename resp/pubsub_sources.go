package resp

import (
	"container/list"
	"time"

	"holdfast/cluster/status"
)

// sourceTable records how far this node has received the numbered pub/sub messages of each source. It orders the sources
// by their latest message, so that neither an agent's ping nor the expiry of sources has to visit them all.
type sourceTable struct {
	byName  map[string]*messageSource
	order   list.List // of *messageSource, the one that was heard longest ago first
	changes uint64    // counts the calls of advance, so that changedSince can find the changed sources
}

// messageSource is what this node knows of the numbered messages from one source: a node, an agent or the log.
type messageSource struct {
	name    string
	last    uint64 // the number of the last message
	heard   time.Time
	changed uint64        // value of sourceTable.changes at the last message
	element *list.Element // in sourceTable.order

	retained     []uint64  // the serial numbers of this source's messages in replayBuffer.list, oldest first
	dropped      uint64    // the messages up to this number have been dropped from replayBuffer.list
	droppedHeard time.Time // arrival time of this source's newest message that has been dropped
	skipped      uint64    // this node has never seen some messages up to this number, which other nodes may have
	skippedHeard time.Time // none of those messages is newer
}

// advance records that a source's messages have arrived up to a position, and returns the source.
func (t *sourceTable) advance(to status.Position, now time.Time) *messageSource {
	s := t.byName[to.Source]
	if s == nil {
		if t.byName == nil {
			t.byName = map[string]*messageSource{}
		}
		s = &messageSource{name: to.Source}
		s.element = t.order.PushBack(s)
		t.byName[s.name] = s
	}
	t.changes++
	s.last, s.heard, s.changed = max(s.last, to.Number), now, t.changes
	t.order.MoveToBack(s.element)
	return s
}

// skip records that a source's outstanding messages up to a position will not arrive. None is newer than published.
func (t *sourceTable) skip(to status.Position, published time.Time) {
	s := t.advance(to, time.Now())
	s.skipped = max(s.skipped, to.Number)
	if published.After(s.skippedHeard) {
		s.skippedHeard = published
	}
}

// changedSince returns the positions of the sources that have advanced since t.changes had the given value.
func (t *sourceTable) changedSince(changes uint64) (positions []status.Position) {
	for e := t.order.Back(); e != nil; e = e.Prev() {
		s := e.Value.(*messageSource)
		if s.changed <= changes {
			break
		}
		positions = append(positions, status.Position{Source: s.name, Number: s.last})
	}
	return positions
}

// expire removes and returns the sources that have been silent for longer than sourceTime.
func (t *sourceTable) expire(now time.Time) (expired []*messageSource) {
	for e := t.order.Front(); e != nil; e = t.order.Front() {
		s := e.Value.(*messageSource)
		if now.Sub(s.heard) <= sourceTime {
			break
		}
		t.order.Remove(e)
		delete(t.byName, s.name)
		expired = append(expired, s)
	}
	return expired
}

// release removes the oldest retained message of a source, which must not have expired.
func (t *sourceTable) release(source string) {
	s := t.byName[source]
	s.retained = s.retained[1:]
}

// markDropped records that a message can no longer be replayed. Its source must not have expired.
func (t *sourceTable) markDropped(at status.Position, heard time.Time) {
	s := t.byName[at.Source]
	s.dropped, s.droppedHeard = max(s.dropped, at.Number), heard
}
