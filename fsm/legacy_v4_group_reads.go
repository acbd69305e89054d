package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/wire"
)

// GroupReads holds the reads between the writes of a group, as a follower of release 0.2.0 sends them to its leader.
// Only the writes are in the log. Each read must see the writes before it and none after it, so the reads run while the
// writes are applied: see Machine.ApplyWithReads.
//
// A group can be in the log twice, because it is resubmitted after a leader change. The reads run only when the group
// is first applied, since later states contain writes that the reads must not see.
type GroupReads struct {
	Incarnation uint64 // Incarnation and First together are the id of the group's first write
	First       uint64
	Encoded     []byte // the concatenated reads, each encoded by AppendRead

	Applied bool    // the writes have been applied, so a read that has no reply will never get one
	Replies []Reply // replies to the first reads, usually to all of them
}

// AppendRead encodes one read of a group. writes is the number of writes between this read and the previous one:
//
//	read: writes | db u8 | count | { argument }
func AppendRead(buf []byte, writes int, call Call) []byte {
	e := wire.Encoder{Buf: buf}
	e.Uint(uint64(writes))
	appendCall(&e, call)
	return e.Buf
}

// EncodeGroup encodes a group's writes, numbered from first on, and separately the reads between them, as for
// GroupReads.Encoded. The writes are appended to buf.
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

// GroupReplies merges the replies to a group's writes and reads into the order of its requests. A read without a reply
// gets nil.
func GroupReplies(group []Request, writes, reads []Reply) []Reply {
	if len(writes) == len(group) {
		return writes
	}
	all := make([]Reply, len(group))
	for i, r := range group {
		switch {
		case !r.Read && len(writes) == 0:
			return all[:i] // the remaining requests have not run
		case !r.Read:
			all[i], writes = writes[0], writes[1:]
		case len(reads) > 0:
			all[i], reads = reads[0], reads[1:]
		}
	}
	return all
}

// Approximate limits for the reads in GroupReads: the reply bytes of one group, and the reply bytes and the work of all
// groups in an entry. GroupLength keeps groups far below these limits, unless a value grows a lot while the group is in
// flight.
const (
	maxGroupReadBytes = 16 << 20
	maxEntryReadBytes = 128 << 20
	maxEntryReadWork  = 4 * maxEntryWork
)

// betweenWrites runs the reads in GroupReads at their positions among the writes, while an entry is applied.
type betweenWrites struct {
	groups  []*GroupReads // sorted by the id of their first write
	tx      Tx            // runs the reads; has its own random generator, because the writes' generator must advance equally on every node
	scratch scratch
	bytes   int // total length of the read replies of all groups

	// The following fields describe the group whose writes are being applied.
	group      *GroupReads // nil if the current group has no reads left
	next       uint64      // sequence number of the group's next write
	left       wire.Decoder
	skip       uint64 // the number of writes before the next read
	groupBytes int    // total length of the group's read replies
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

// before must be called before each write is applied. If the write is the first of a group, it runs the group's leading
// reads. The parameter from is the registration of the write's sender, or nil if that incarnation is not registered.
func (b *betweenWrites) before(from *registration, incarnation, seq uint64) {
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

// after must be called after each write has been applied. It runs the reads that directly follow the write.
func (b *betweenWrites) after() {
	if b != nil && b.group != nil {
		b.next++
		b.skip--
		b.run()
	}
}

// run runs the current group's reads that precede its next write. The encoded reads may come from another node; if one
// is malformed, it and the remaining reads get no reply.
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

// end adds the reads' keyspace hits and misses to the counters of INFO.
func (b *betweenWrites) end() {
	if b != nil {
		b.tx.m.hits.Add(b.tx.hits)
		b.tx.m.misses.Add(b.tx.misses)
	}
}
