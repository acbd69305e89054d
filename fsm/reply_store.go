package fsm

import (
	"cmp"
	"iter"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/quota"
	"holdfast/fsm/wire"
)

// replyStore keeps replies until their node or agent (the sender) has confirmed them, so that the sender can fetch one
// from any node if the first delivery fails.
//
// A reply with elements that have left the keyspace is their only copy, so the store never drops one to make room. Its
// users ask hasRoom first, and leave the elements where they are if there is none. Such a reply is freed when its sender
// confirms it, when the sender's incarnation ends, or after ReplyRetention. A null or an error is expendable instead: it
// needs no room, and the oldest ones give way.
type replyStore struct {
	byID       container.Sorted[*keptReply]
	precious   container.Heap[*keptReply] // the replies with elements, oldest first
	expendable container.Heap[*keptReply] // the other replies, oldest first
	arrivals   uint64

	senders         quota.Table[uint64] // bytes of the precious replies, by incarnation
	holders         holderQuota         // the same bytes, by holder
	expendableBytes int
}

// keptReply is a reply in a replyStore.
type keptReply struct {
	id      clientID // the sender's incarnation, and the number under which the sender asks for the reply
	reply   Reply
	at      Millis // when the reply was given, on the steady clock
	holder  uint64 // whose quota the reply counts against, or 0 if its incarnation has ended: see holderQuota
	arrival uint64
	heapAt  int32
}

const (
	// ReplyRetention is how long a reply is kept for a node or agent that does not confirm it.
	ReplyRetention Millis = 30_000

	// KeptReplyOverhead is the memory, in bytes, that is counted for each such reply in addition to its length.
	KeptReplyOverhead = 256
)

// Compare orders replies by incarnation and number.
func (k *keptReply) Compare(other *keptReply) int {
	return cmp.Or(cmp.Compare(k.id.incarnation, other.id.incarnation), cmp.Compare(k.id.number, other.id.number))
}
func (k *keptReply) HeapIndex() *int32            { return &k.heapAt }
func (k *keptReply) Before(other *keptReply) bool { return k.arrival < other.arrival }

// IsExpendable reports whether a reply is a null or an error, with which no element can be lost.
func (r Reply) IsExpendable() bool { return isNull(r) || r.IsError() }

func newReplyStore() *replyStore { return &replyStore{byID: container.NewTree[*keptReply]()} }

// bytes returns the memory of all replies.
func (s *replyStore) bytes() int { return int(s.senders.Total()) + s.expendableBytes }

// hasRoom reports whether a sender may be given one more reply with elements, of any length, if such replies have a pool
// of the given size. A holder gets half of what the other holders leave, and a sender half of what the holder's other
// senders leave of that. A sender that confirms nothing therefore stops only itself.
func (s *replyStore) hasRoom(incarnation, holder uint64, pool int) bool {
	return s.senders.Of(incarnation)+s.holders.Of(holder)+s.holders.Total() < int64(pool)
}

// get returns the reply with the given id, or nil.
func (s *replyStore) get(id clientID) *keptReply {
	if s.byID.Len() == 0 {
		return nil
	}
	k, _ := s.byID.Get(&keptReply{id: id})
	return k
}

// of returns the replies of an incarnation, by ascending number. The store must not change meanwhile.
func (s *replyStore) of(incarnation uint64) iter.Seq[*keptReply] {
	return func(yield func(*keptReply) bool) {
		for k := range s.byID.From(s.byID.Rank(&keptReply{id: clientID{incarnation, 0}})) {
			if k.id.incarnation != incarnation || !yield(k) {
				return
			}
		}
	}
}

// add stores a reply as the newest one. Its id must be new.
func (s *replyStore) add(k *keptReply) {
	s.arrivals++
	k.arrival = s.arrivals
	s.insert(k)
}

// insert stores a reply at the place that its field arrival gives it.
func (s *replyStore) insert(k *keptReply) {
	s.byID.Set(k)
	s.queueOf(k).Add(k)
	s.count(k, 1)
}

func (s *replyStore) remove(k *keptReply) {
	s.byID.Delete(k)
	s.queueOf(k).Remove(k)
	s.count(k, -1)
}

func (s *replyStore) queueOf(k *keptReply) *container.Heap[*keptReply] {
	if k.reply.IsExpendable() {
		return &s.expendable
	}
	return &s.precious
}

// count adds a reply's memory to the totals if sign is 1, and subtracts it if sign is -1.
func (s *replyStore) count(k *keptReply, sign int) {
	bytes := sign * (len(k.reply) + KeptReplyOverhead)
	if k.reply.IsExpendable() {
		s.expendableBytes += bytes
		return
	}
	s.senders.Add(k.id.incarnation, int64(bytes))
	s.holders.add(k.holder, bytes)
}

// setHolder makes a reply count against another holder's quota.
func (s *replyStore) setHolder(k *keptReply, holder uint64) {
	s.count(k, -1)
	k.holder = holder
	s.count(k, 1)
}

// removeUpTo frees the replies of an incarnation whose number is at most last.
func (s *replyStore) removeUpTo(incarnation, last uint64) {
	if s.byID.Len() == 0 {
		return
	}
	for at := s.byID.Rank(&keptReply{id: clientID{incarnation, 0}}); at < s.byID.Len(); {
		k := s.byID.At(at)
		if k.id.incarnation != incarnation || k.id.number > last {
			return
		}
		s.remove(k)
	}
}

// oldest returns the reply that was added first, or nil if the store is empty.
func (s *replyStore) oldest() *keptReply {
	precious, _ := s.precious.First()
	expendable, ok := s.expendable.First()
	if !ok || precious != nil && precious.Before(expendable) {
		return precious
	}
	return expendable
}

// expire frees the replies that are older than ReplyRetention at the given time of the steady clock.
func (s *replyStore) expire(now Millis) {
	for k := s.oldest(); k != nil && k.at+ReplyRetention <= now; k = s.oldest() {
		s.remove(k)
	}
}

// limitExpendable frees the oldest expendable replies until they take at most maxBytes.
func (s *replyStore) limitExpendable(maxBytes int) {
	for s.expendableBytes > maxBytes {
		k, _ := s.expendable.First()
		s.remove(k)
	}
}

// extendRetention keeps the replies longer after a long gap between two consecutive log entries. Such a gap probably
// means that there was no quorum, so no sender could fetch a reply. Only the first 10 s of a gap therefore count towards
// ReplyRetention.
func (s *replyStore) extendRetention(gap Millis) {
	const counts = 10_000
	if gap <= counts {
		return
	}
	for k := range s.byID.From(0) {
		k.at += gap - counts
	}
}

// frozenReplies is a copy of a replyStore's replies, in any order, that later entries do not change.
type frozenReplies []keptReply

// freeze returns a copy that shares the bytes of the replies, which can be long and never change.
func (s *replyStore) freeze() frozenReplies {
	frozen := make(frozenReplies, 0, s.byID.Len())
	for k := range s.byID.From(0) {
		frozen = append(frozen, *k)
	}
	return frozen
}

// encode appends the replies in order of arrival:
//
//	count | { incarnation | number | at | reply }
func (frozen frozenReplies) encode(e *wire.Encoder) {
	e.Uint(uint64(len(frozen)))
	for _, k := range slices.SortedFunc(slices.Values(frozen), func(a, b keptReply) int { return cmp.Compare(a.arrival, b.arrival) }) {
		e.Uint(k.id.incarnation)
		e.Uint(k.id.number)
		e.Uint(uint64(k.at))
		e.Bytes(k.reply)
	}
}

// decodeReplyStore reads what frozenReplies.encode has written. The holders are unknown until Machine.countQuotas.
func decodeReplyStore(d *wire.Decoder) *replyStore {
	s := newReplyStore()
	for range d.Count() {
		k := &keptReply{id: clientID{d.Uint(), d.Uint()}, at: Millis(d.Uint()), reply: append(Reply(nil), d.Bytes()...)}
		if s.get(k.id) != nil {
			d.Fail()
		}
		if d.Err != nil {
			break
		}
		s.add(k)
	}
	return s
}
