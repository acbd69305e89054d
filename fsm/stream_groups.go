package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"holdfast/fsm/internal/container"
)

// streamGroups holds the consumer groups of a stream. All groups share four trees, instead of each having its own, so
// that container.Tree provides copy-on-write and rollback for all of them. The trees are nil until the first group is
// created.
type streamGroups struct {
	byName     *container.Tree[streamGroup]
	consumers  *container.Tree[streamConsumer] // all consumers, ordered by group number and name
	pending    *container.Tree[pendingEntry]   // all pending entries, ordered by group number and id
	owned      *container.Tree[ownedEntry]     // index of the pending entries, ordered by consumer number and id
	lastNumber uint64                          // last internal number given to a group or a consumer; clients never see it
	bytes      int                             // memory of the group and consumer names, rounded up to Go's size classes
}

// streamGroup is a consumer group, which delivers each new entry of the stream to one of its consumers.
type streamGroup struct {
	name   string
	number uint64
	last   streamID // id of the last entry delivered to the group
	read   int64    // Redis's entries-read: how many entries were ever added up to the last delivered id; unknownRead if not known
}

const unknownRead = -1

// streamConsumer is a consumer in a stream's consumer group.
type streamConsumer struct {
	*consumerName
	seen Millis // seen-time: when the consumer last read or claimed entries
}

// consumerName is the immutable identity of a consumer, which its pending entries point to: its group's number, its own
// number and its name.
type consumerName struct {
	group, number uint64
	name          string
}

// pendingEntry records a stream entry that was delivered to a consumer and is not yet acknowledged (Redis: the PEL).
// The entry itself may have been deleted from the stream.
type pendingEntry struct {
	group      uint64
	id         streamID
	consumer   *consumerName
	delivered  Millis // time of the last delivery
	deliveries int64
}

// ownedEntry is an item in the index of pending entries by consumer: the consumer's internal number and the entry's id.
type ownedEntry struct {
	consumer uint64
	id       streamID
}

func (a streamGroup) Compare(b streamGroup) int { return strings.Compare(a.name, b.name) }

func (a streamConsumer) Compare(b streamConsumer) int {
	return cmp.Or(cmp.Compare(a.group, b.group), strings.Compare(a.name, b.name))
}

func (a pendingEntry) Compare(b pendingEntry) int {
	if a.group != b.group {
		return cmp.Compare(a.group, b.group)
	}
	return a.id.compare(b.id)
}

func (a ownedEntry) Compare(b ownedEntry) int {
	if a.consumer != b.consumer {
		return cmp.Compare(a.consumer, b.consumer)
	}
	return a.id.compare(b.id)
}

func (g streamGroups) clone() streamGroups {
	if g.byName != nil {
		g.byName, g.consumers, g.pending, g.owned = g.byName.Clone(), g.consumers.Clone(), g.pending.Clone(), g.owned.Clone()
	}
	return g
}

func (g *streamGroups) owners() []*container.Owner {
	if g.byName == nil {
		return nil
	}
	return []*container.Owner{g.byName.Owner(), g.consumers.Owner(), g.pending.Owner(), g.owned.Owner()}
}

func (g *streamGroups) len() int {
	if g.byName == nil {
		return 0
	}
	return g.byName.Len()
}

func (g *streamGroups) group(name []byte) (group streamGroup, ok bool) {
	if g.byName == nil {
		return group, false
	}
	return g.byName.Get(streamGroup{name: string(name)})
}

// all iterates over the consumer groups in the order of their names.
func (g *streamGroups) all() iter.Seq[streamGroup] {
	if g.byName == nil {
		return func(func(streamGroup) bool) {}
	}
	return g.byName.From(0)
}

// createGroup adds a consumer group, whose name must be new. last is its last delivered id, and read its entries-read
// counter.
func (g *streamGroups) createGroup(name []byte, last streamID, read int64) streamGroup {
	if g.byName == nil {
		g.byName, g.consumers = container.NewTree[streamGroup](), container.NewTree[streamConsumer]()
		g.pending, g.owned = container.NewTree[pendingEntry](), container.NewTree[ownedEntry]()
	}
	g.lastNumber++
	group := streamGroup{name: string(name), number: g.lastNumber, last: last, read: read}
	g.byName.Set(group)
	g.bytes += sizeClass(len(name))
	return group
}

func (g *streamGroups) destroyGroup(group streamGroup) {
	for _, c := range slices.Collect(g.consumersOf(group)) {
		g.deleteConsumer(c)
	}
	g.byName.Delete(group)
	g.bytes -= sizeClass(len(group.name))
}

func (g *streamGroups) consumer(group streamGroup, name []byte) (c streamConsumer, ok bool) {
	return g.consumers.Get(streamConsumer{consumerName: &consumerName{group: group.number, name: string(name)}})
}

// consumersOf iterates over the consumers of a group in the order of their names.
func (g *streamGroups) consumersOf(group streamGroup) iter.Seq[streamConsumer] {
	rank := g.consumers.Rank(streamConsumer{consumerName: &consumerName{group: group.number}})
	return while(g.consumers.From(rank), func(c streamConsumer) bool { return c.group == group.number })
}

func (g *streamGroups) countConsumers(group streamGroup) int {
	of := func(number uint64) streamConsumer { return streamConsumer{consumerName: &consumerName{group: number}} }
	return g.consumers.Rank(of(group.number+1)) - g.consumers.Rank(of(group.number))
}

func (g *streamGroups) createConsumer(group streamGroup, name []byte, now Millis) streamConsumer {
	g.lastNumber++
	c := streamConsumer{&consumerName{group: group.number, number: g.lastNumber, name: string(name)}, now}
	g.consumers.Set(c)
	g.bytes += sizeClass(len(name))
	return c
}

// deleteConsumer deletes a consumer with its pending entries, and returns how many entries were pending.
func (g *streamGroups) deleteConsumer(c streamConsumer) int {
	pending := slices.Collect(g.ownedBy(c.consumerName, streamID{}))
	for _, p := range pending {
		g.acknowledge(p)
	}
	g.consumers.Delete(c)
	g.bytes -= sizeClass(len(c.name))
	return len(pending)
}

// pendingIn visits the pending entries of a group from an id on.
func (g *streamGroups) pendingIn(group streamGroup, from streamID) iter.Seq[pendingEntry] {
	rank := g.pending.Rank(pendingEntry{group: group.number, id: from})
	return while(g.pending.From(rank), func(p pendingEntry) bool { return p.group == group.number })
}

// nextPending returns the first pending entry of a group from an id on.
func (g *streamGroups) nextPending(group streamGroup, from streamID) (p pendingEntry, ok bool) {
	for p := range g.pendingIn(group, from) {
		return p, true
	}
	return p, false
}

// countPending returns how many pending entries a group has.
func (g *streamGroups) countPending(group streamGroup) int {
	return g.pending.Rank(pendingEntry{group: group.number + 1}) - g.pending.Rank(pendingEntry{group: group.number})
}

// ownedBy visits the pending entries of a consumer from an id on.
func (g *streamGroups) ownedBy(c *consumerName, from streamID) iter.Seq[pendingEntry] {
	rank := g.owned.Rank(ownedEntry{c.number, from})
	return func(yield func(pendingEntry) bool) {
		for o := range g.owned.From(rank) {
			if o.consumer != c.number {
				return
			}
			if p, _ := g.pending.Get(pendingEntry{group: c.group, id: o.id}); !yield(p) {
				return
			}
		}
	}
}

func (g *streamGroups) countOwned(c streamConsumer) int {
	return g.owned.Rank(ownedEntry{consumer: c.number + 1}) - g.owned.Rank(ownedEntry{consumer: c.number})
}

// deliver records p as pending for its consumer. It replaces the group's pending entry with the same id, even if that
// belongs to another consumer.
func (g *streamGroups) deliver(p pendingEntry) {
	old, there := g.pending.Set(p)
	if there && old.consumer != p.consumer {
		g.owned.Delete(ownedEntry{old.consumer.number, p.id})
	}
	if !there || old.consumer != p.consumer {
		g.owned.Set(ownedEntry{p.consumer.number, p.id})
	}
}

// acknowledge removes p from the pending entries of its group and of its consumer.
func (g *streamGroups) acknowledge(p pendingEntry) {
	g.pending.Delete(p)
	g.owned.Delete(ownedEntry{p.consumer.number, p.id})
}

// firstID returns the id of the first live entry, or 0-0 if there is none. It may have to skip many deleted entries, so
// callers compute it once and pass it as the parameter first to hasGapAfter, position, lag and advanceGroup.
func (s *stream) firstID() streamID {
	first, _ := s.edge(false)
	return first.id
}

// hasGapAfter reports whether XDEL has left a gap at or after id, that is, whether it has deleted such an entry while
// an earlier entry still exists. first is the result of stream.firstID.
func (s *stream) hasGapAfter(id, first streamID) bool {
	return s.n > 0 && !s.deleted.before(id) && !s.deleted.before(first)
}

// position returns how many entries were ever added up to and including id, or unknownRead if that cannot be derived.
// first is the stream's firstID.
func (s *stream) position(id, first streamID) int64 {
	switch order := id.compare(s.last); {
	case s.added == 0:
		return 0
	case s.n == 0 && order <= 0, order == 0:
		return int64(s.added)
	case order > 0 || !s.deleted.before(first):
		return unknownRead
	case id.before(first):
		return int64(s.added) - int64(s.n)
	case id == first:
		return int64(s.added) - int64(s.n) + 1
	}
	return unknownRead
}

// lag returns how many entries a group has yet to read. ok is false if that cannot be derived. first is the stream's
// firstID.
func (s *stream) lag(g streamGroup, first streamID) (lag int64, ok bool) {
	read := g.read
	switch {
	case s.added == 0:
		return 0, true
	case read == unknownRead || s.hasGapAfter(g.last, first):
		read = s.position(g.last, first)
	}
	return int64(s.added) - read, read != unknownRead
}

// advanceGroup updates a group's last delivered id and its entries-read counter when the entry with the given id is
// delivered to one of its consumers. first is the stream's firstID.
func (s *stream) advanceGroup(g *streamGroup, id, first streamID) {
	if g.read != unknownRead && !s.hasGapAfter(id, first) {
		g.read++
	} else if s.added > 0 {
		g.read = s.position(id, first)
	}
	g.last = id
}

// while returns the longest prefix of the sequence whose items all satisfy the given predicate.
func while[T any](items iter.Seq[T], holds func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for item := range items {
			if !holds(item) || !yield(item) {
				return
			}
		}
	}
}
