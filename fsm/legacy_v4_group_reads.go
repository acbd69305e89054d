package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/wire"
)

// GroupReads are the reads between the writes of a group, as a follower of 0.2.0 sends them to its leader. Only the
// writes are in the log. Each read has to see the writes before it, and none behind it. So the reads run
// while the writes are applied: see Machine.ApplyWithReads.
//
// A group can be in the log twice, because it is sent again when the leader changes. The reads run
// only where it is applied for the first time. Later states have writes that the reads must not
// see.
type GroupReads struct {
	Incarnation uint64 // with First: the id of the group's first write
	First       uint64
	Encoded     []byte // each read written by AppendRead

	Applied bool    // the writes have been applied: a read without a reply gets none any more
	Replies []Reply // to the first reads, usually to all
}

// AppendRead encodes a read of a group. writes is the number of writes between it and the read before
// it:
//
//	read: writes | db u8 | count | { argument }
func AppendRead(buf []byte, writes int, call Call) []byte {
	e := wire.Encoder{Buf: buf}
	e.Uint(uint64(writes))
	appendCall(&e, call)
	return e.Buf
}

// EncodeGroup encodes the writes of a group, with numbers from first on, and the reads between them as in
// GroupReads. The writes are appended to buf.
func EncodeGroup(buf []byte, group []Request, first uint64) (writes, reads []byte) {
	writes = buf
	between := 0
	for _, r := range group {
		if r.Read {
			reads = AppendRead(reads, between, r.Calls[0])
			between = 0
			continue
		}
		writes = AppendRequest(writes, first, r)
		first++
		between++
	}
	return writes, reads
}

// GroupReplies puts the replies to the writes and to the reads of a group in the order of its requests. A
// read that has none has nil.
func GroupReplies(group []Request, writes, reads []Reply) []Reply {
	if len(writes) == len(group) {
		return writes
	}
	all := make([]Reply, len(group))
	for i, r := range group {
		switch {
		case !r.Read && len(writes) == 0:
			return all[:i] // the others have not run
		case !r.Read:
			all[i], writes = writes[0], writes[1:]
		case len(reads) > 0:
			all[i], reads = reads[0], reads[1:]
		}
	}
	return all
}

// The replies to the reads of one group, and to those of all groups in an entry, have about this many
// bytes at most. GroupLength keeps groups far below that, unless a value becomes much longer while the
// group is on its way.
const (
	maxGroupReadBytes = 16 << 20
	maxEntryReadBytes = 128 << 20
	maxEntryReadWork  = 4 * maxEntryWork
)

// betweenWrites runs the reads of groups while an entry is applied.
type betweenWrites struct {
	groups  []*GroupReads // sorted by id
	tx      Tx            // with its own dice: those of the writes must be the same on every node
	scratch scratch
	bytes   int // of all replies

	// The group whose writes are being applied.
	group      *GroupReads // nil if it has no reads left
	next       uint64      // number of its next write
	left       wire.Decoder
	skip       uint64 // the number of writes before the next read
	groupBytes int    // of replies
}

func newBetweenWrites(m *Machine, seed uint64, groups []*GroupReads) *betweenWrites {
	if len(groups) == 0 {
		return nil
	}
	slices.SortFunc(groups, func(a, b *GroupReads) int { return a.compare(b.Incarnation, b.First) })
	return &betweenWrites{groups: groups, tx: Tx{m: m, now: m.clock, rand: Rand{seed}, readOnly: true}}
}

func (g *GroupReads) compare(incarnation, first uint64) int {
	return cmp.Or(cmp.Compare(g.Incarnation, incarnation), cmp.Compare(g.First, first))
}

// before is called before each write is applied. from is the incarnation's origin, or nil.
func (b *betweenWrites) before(from *origin, incarnation, seq uint64) {
	if b == nil || b.group != nil && incarnation == b.group.Incarnation && seq == b.next {
		return
	}
	b.group = nil
	i, found := slices.BinarySearchFunc(b.groups, seq, func(g *GroupReads, seq uint64) int { return g.compare(incarnation, seq) })
	if !found || b.groups[i].Applied {
		return
	}
	g := b.groups[i]
	g.Applied = true
	if from == nil {
		return
	}
	if _, answered := from.answered(seq); answered {
		return // the group has been applied by an earlier entry
	}
	b.group = g
	b.next = seq
	b.groupBytes = 0
	b.left = wire.Decoder{Buf: g.Encoded}
	b.skip = b.left.Uint()
	b.run()
}

// after is called after each write has been applied.
func (b *betweenWrites) after() {
	if b != nil && b.group != nil {
		b.next++
		b.skip--
		b.run()
	}
}

// run runs the reads that come before the next write. The encoded reads may come from another node. If
// they are malformed, the rest of them gets no reply.
func (b *betweenWrites) run() {
	for b.skip == 0 {
		b.scratch.args = b.scratch.args[:0]
		call := decodeCall(&b.left, &b.scratch)
		if b.left.Err != nil || b.groupBytes > maxGroupReadBytes || b.bytes > maxEntryReadBytes || b.tx.work > maxEntryReadWork {
			b.group = nil
			return
		}
		reply := b.tx.run(call)
		b.group.Replies = append(b.group.Replies, reply)
		b.groupBytes += len(reply)
		b.bytes += len(reply)
		if b.left.Left() == 0 {
			b.group = nil
			return
		}
		b.skip = b.left.Uint()
	}
}

// end adds the keys that the reads have looked up to the counters of INFO.
func (b *betweenWrites) end() {
	if b != nil {
		b.tx.m.hits.Add(b.tx.hits)
		b.tx.m.misses.Add(b.tx.misses)
	}
}
