package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/wire"
)

// dedupTable ensures that a request is applied at most once, however often it is sent.
//
// A node or agent (the sender) that gets no answer, as after a leader change, cannot know whether its request was
// committed. It resubmits the request, so the log can hold several copies. The table, which is replicated state,
// recognizes the later copies and answers them with the reply to the first. It implements the client sessions of
// Ongaro, "Consensus: Bridging Theory and Practice", section 6.3, with nodes and agents as the clients.
//
// At each start, a sender registers in the log. The index of that entry is its incarnation, and a request's id is the
// incarnation plus a sequence number that the sender assigns. Each batch (Section) also carries the sender's low-water
// mark: the number up to which all its requests are answered or abandoned. Machine.applyOnce enforces these invariants:
//
//  1. A request runs only if its incarnation is registered, its number is above the low-water mark, and no reply is
//     retained for that number.
//  2. The entry that runs a request also retains its reply and outcome. A deferral is retained too: the sender
//     resubmits a deferred request under a new number, so a late copy under the old number would apply it twice.
//  3. A retained reply is dropped only by raising the low-water mark past it, and that mark never falls. A copy that
//     arrives afterwards gets a nil reply, but does not run. The same rule keeps an abandoned request from running
//     after its client has moved on.
//  4. A sender has one registration at a time. A new one replaces the old by compare-and-set, so a delayed registration
//     cannot displace a newer one. Incarnations are never reused, so a restarted sender can count from 1 again, and
//     requests of its earlier incarnation get FateReplaced instead of running.
//  5. The table is part of every snapshot. Otherwise a restored node would run a copy that the other nodes skip.
//  6. Memory is bounded even if an agent never advances its low-water mark, and the bounds sacrifice replies but never
//     rule 1. Beyond maxRetainedBytes, an error is retained in place of a long reply. Beyond a limit for all senders,
//     the table raises the largest holder's low-water mark itself. Replies with popped elements are exempt: see errNoRoom.
//
// A cluster may have thousands of agents, so no operation on one registration visits the others.
//
// TestRequestCountsOnce, TestDedup and TestRepliesThatNobodyTakes guard these rules. The sender's side is package
// cluster/outbox. See docs/internals/replication.md#request-ids.
type dedupTable struct {
	ids    map[uint64]*registration                    // all registrations, by incarnation
	names  [registrationKinds]map[string]*registration // the registrations of each kind, by name
	groups map[uint64]*nonceGroup                      // by nonce; no group is empty
	bytes  int                                         // memory of the retained replies of all registrations
}

// registration is the dedup table's record of one incarnation of a node or agent. It retains the replies to that
// sender's requests until the sender's low-water mark passes them, so that a resubmitted request is answered without
// running again.
type registration struct {
	nodeID string
	id     uint64 // the incarnation: the log index of the entry that registered it
	// nonce is a number that a node chooses at each start. All agents of one ACL user share one nonce, and so share the
	// quotas that are counted per nonce.
	nonce      uint64
	lowWater   uint64                          // low-water mark: no request up to this number may run any more
	replies    []retainedReply                 // sorted by seq, all above lowWater
	outOfOrder container.Sorted[retainedReply] // replies that would sort far before the end of replies, or nil: see retain
	bytes      int                             // memory of this registration's retained replies

	// peakBytes is at least bytes, and orders the registration in its group. It falls only in nonceGroup.largest, so
	// that a typical request does not reorder the group.
	peakBytes int
	heapAt    int32
	group     *nonceGroup
}

// retainedOverhead is the memory counted for a retained reply in addition to its length, in bytes.
const retainedOverhead = 64

// maxRetainedBytes bounds the bytes of replies that one registration retains in full. Beyond that, an error is retained
// in place of each long reply. Clients rarely see that error: a node needs a retained reply only if it has neither
// received the leader's answer nor applied the log entry itself.
const maxRetainedBytes = 64 << 20

// retainedReply is the result of the request with the sequence number seq, kept for answering duplicates.
type retainedReply struct {
	seq     uint64
	reply   Reply
	outcome Fate // FateUnstated if the reply was retained before the cluster version retainedOutcomes
}

func (r retainedReply) Compare(other retainedReply) int { return cmp.Compare(r.seq, other.seq) }

// raiseLowWater advances the low-water mark to lowWater, unless it is higher already, and drops the retained replies up
// to it.
func (s *registration) raiseLowWater(lowWater uint64) {
	if lowWater <= s.lowWater {
		return
	}
	s.lowWater = lowWater
	n, found := s.find(lowWater)
	if found {
		n++
	}
	for _, r := range s.replies[:n] {
		s.grow(-len(r.reply) - retainedOverhead)
	}
	k := copy(s.replies, s.replies[n:])
	clear(s.replies[k:])
	s.replies = s.replies[:k]
	for s.outOfOrder != nil && s.outOfOrder.At(0).seq <= lowWater {
		r, _ := s.outOfOrder.Delete(s.outOfOrder.At(0))
		s.grow(-len(r.reply) - retainedOverhead)
		if s.outOfOrder.Len() == 0 {
			s.outOfOrder = nil
		}
	}
}

func (s *registration) grow(bytes int) {
	s.bytes += bytes
	s.group.bytes += bytes
	s.group.table.bytes += bytes
	if s.bytes > s.peakBytes {
		s.peakBytes = s.bytes
		s.group.members.Fix(s)
	}
}

// all returns all retained replies, sorted by sequence number.
func (s *registration) all() []retainedReply {
	if s.outOfOrder == nil {
		return s.replies
	}
	all := slices.AppendSeq(slices.Clone(s.replies), s.outOfOrder.From(0))
	slices.SortFunc(all, retainedReply.Compare)
	return all
}

// find returns the index of a sequence number in s.replies and true, or the index where it belongs and false.
func (s *registration) find(seq uint64) (int, bool) {
	if n := len(s.replies); n == 0 || s.replies[n-1].seq < seq {
		return n, false // the common case: sequence numbers arrive in ascending order
	}
	return slices.BinarySearchFunc(s.replies, seq, func(r retainedReply, seq uint64) int { return cmp.Compare(r.seq, seq) })
}

// answered reports whether the request with this number must not run, because it has a retained reply or lies at or
// below the low-water mark. In the second case the returned reply is nil.
func (s *registration) answered(seq uint64) (retainedReply, bool) {
	if seq <= s.lowWater {
		return retainedReply{}, true
	}
	if i, found := s.find(seq); found {
		return s.replies[i], true
	}
	if s.outOfOrder != nil {
		return s.outOfOrder.Get(retainedReply{seq: seq})
	}
	return retainedReply{}, false
}

// retain stores the reply to a request. Sequence numbers usually ascend, but an agent may send them in any order. A
// reply that sorts far before the end therefore goes into the tree outOfOrder, because inserting each into a long slice
// would be slow.
func (s *registration) retain(r retainedReply) {
	const near = 64
	if s.bytes >= maxRetainedBytes {
		r.reply = LeftOut(r.reply)
	}
	s.grow(len(r.reply) + retainedOverhead)
	i, _ := s.find(r.seq)
	if len(s.replies)-i > near {
		if s.outOfOrder == nil {
			s.outOfOrder = container.NewTree[retainedReply]()
		}
		s.outOfOrder.Set(r)
		return
	}
	s.replies = slices.Insert(s.replies, i, r)
}

// leaveOutLongReplies replaces the long retained replies by errors. A resent pipeline then still gets its other replies,
// whereas a single dropped one makes it fail as a whole.
func (s *registration) leaveOutLongReplies() {
	s.replies, s.outOfOrder = s.all(), nil
	for i := range s.replies {
		r := &s.replies[i]
		short := LeftOut(r.reply)
		s.grow(len(short) - len(r.reply))
		r.reply = short
	}
}

// dropOldest drops the oldest retained replies until at most maxBytes are left. It does so by raising the low-water
// mark, so those requests cannot run again.
func (s *registration) dropOldest(maxBytes int) {
	s.replies, s.outOfOrder = s.all(), nil
	low, left := s.lowWater, s.bytes
	for _, r := range s.replies {
		if left <= maxBytes {
			break
		}
		left -= len(r.reply) + retainedOverhead
		low = r.seq
	}
	s.raiseLowWater(low)
}

// limit drops old replies until all registrations together retain at most maxBytes. That is needed only if senders fail
// to advance their low-water marks.
func (c *dedupTable) limit(maxBytes int, v Version) {
	for c.bytes > maxBytes {
		s := c.largest(v)
		half := s.bytes / 2
		if v >= VersionReceipts {
			s.leaveOutLongReplies()
		}
		s.dropOldest(half)
	}
}

// largest returns the registration that has to give up replies under cluster version v: the one that retains the most.
// From VersionFleets on, it is chosen within the nonceGroup that retains the most, or else an ACL user could shift the
// loss to others by spreading its replies over many registrations.
func (c *dedupTable) largest(v Version) (largest *registration) {
	for _, g := range c.groups {
		s := g.largest()
		switch {
		case largest == nil:
			largest = s
		case v >= VersionFleets && g.bytes != largest.group.bytes:
			if g.bytes > largest.group.bytes {
				largest = s
			}
		case s.Before(largest):
			largest = s
		}
	}
	return largest
}

// frozenRegistrations is a copy of the dedup table's registrations, in any order, that later entries do not change.
type frozenRegistrations []registration

func (c *dedupTable) freeze() frozenRegistrations {
	frozen := make(frozenRegistrations, 0, len(c.ids))
	for _, s := range c.ids {
		frozen = append(frozen, registration{nodeID: s.nodeID, id: s.id, nonce: s.nonce, lowWater: s.lowWater, replies: slices.Clone(s.all())})
	}
	return frozen
}

// encode serializes the table for an AUX field of the snapshot:
//
//	count | { node id | id | nonce | low-water mark | count | { seq | reply } } | [outcomes]
//
// The registrations are sorted by id. The outcomes are those of all replies, in order. They are omitted if all are
// FateUnstated.
func (frozen frozenRegistrations) encode() []byte {
	sorted := slices.SortedFunc(slices.Values(frozen), func(a, b registration) int { return cmp.Compare(a.id, b.id) })
	var e wire.Encoder
	var outcomes Fates
	e.Uint(uint64(len(sorted)))
	for _, s := range sorted {
		e.String(s.nodeID)
		e.Uint(s.id)
		e.Uint(s.nonce)
		e.Uint(s.lowWater)
		replies := s.all()
		e.Uint(uint64(len(replies)))
		for _, r := range replies {
			e.Uint(r.seq)
			e.Bytes(r.reply)
			outcomes = append(outcomes, r.outcome)
		}
	}
	if slices.ContainsFunc(outcomes, func(f Fate) bool { return f != FateUnstated }) {
		AppendFates(&e, outcomes)
	}
	return e.Buf
}

func decodeDedupTable(data []byte) (*dedupTable, error) {
	c := newDedupTable()
	d := wire.Decoder{Buf: data}
	var sorted []*registration
	for range d.Count() {
		s := &registration{nodeID: d.String(), id: d.Uint(), nonce: d.Uint(), lowWater: d.Uint()}
		if n := len(sorted); n > 0 && s.id <= sorted[n-1].id || c.byNode(s.nodeID) != nil {
			d.Fail()
		}
		if d.Err != nil {
			return nil, d.Err
		}
		c.add(s)
		sorted = append(sorted, s)
		for range d.Count() {
			seq, reply := d.Uint(), d.Bytes()
			if seq <= s.lowWater || len(s.replies) > 0 && seq <= s.replies[len(s.replies)-1].seq {
				d.Fail()
			}
			s.replies = append(s.replies, retainedReply{seq: seq, reply: append(Reply(nil), reply...)})
			s.grow(len(reply) + retainedOverhead)
		}
	}
	outcomes, next := ReadFates(&d), 0
	for _, s := range sorted {
		for i := range s.replies {
			s.replies[i].outcome = outcomes.At(next)
			next++
		}
	}
	if outcomes != nil && len(outcomes) != next {
		d.Fail()
	}
	return c, d.Err
}
