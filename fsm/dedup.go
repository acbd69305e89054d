package fsm

import (
	"cmp"
	"slices"

	"holdfast/fsm/internal/container"
	"holdfast/fsm/wire"
)

// dedupTable applies a request once, however often it is sent. It implements the client sessions of Ongaro, "Consensus:
// Bridging Theory and Practice", section 6.3. The clients of the log are nodes and agents; each start of one registers a new origin.
type dedupTable struct {
	list  []*origin // sorted by id, because each new one has a higher id
	bytes int       // of all replies
}

// origin keeps the replies to a node's requests until the node has them. A request
// that is sent again is answered from here.
type origin struct {
	nodeID   string
	id       uint64                       // of the node's incarnation: the index of the entry that registered it
	nonce    uint64                       // chosen by the node at its start
	lowWater uint64                       // the node has the replies to all requests up to this number
	replies  []savedReply                 // by seq, all above lowWater
	late     container.Sorted[savedReply] // those that belong far before the end of replies, or nil: see save
	bytes    int                          // of replies
	total    *int                         // dedupTable.bytes
}

// savedOverhead is what a saved reply takes beside its bytes.
const savedOverhead = 64

// maxSavedBytes bounds the long replies that an origin saves. Beyond it, an error is saved in the place of
// each. Saved replies are needed only if a node misses both the leader's answer and the entry.
const maxSavedBytes = 64 << 20

type savedReply struct {
	seq   uint64
	reply Reply
	fate  Fate // unstated if it was saved before savedFates
}

func (r savedReply) Compare(other savedReply) int { return cmp.Compare(r.seq, other.seq) }

func (c *dedupTable) byID(id uint64) *origin {
	i, found := slices.BinarySearchFunc(c.list, id, func(s *origin, id uint64) int { return cmp.Compare(s.id, id) })
	if !found {
		return nil
	}
	return c.list[i]
}

func (c *dedupTable) byNode(nodeID string) *origin {
	for _, s := range c.list {
		if s.nodeID == nodeID {
			return s
		}
	}
	return nil
}

// nonceOf returns the nonce of an origin, or 0.
func (c *dedupTable) nonceOf(id uint64) uint64 {
	if s := c.byID(id); s != nil {
		return s.nonce
	}
	return 0
}

// maxOrigins is for nodes and agents together. The origins with one nonce may be as many as they leave: see originQuota.
const maxOrigins = 8192

// hasRoom reports whether there may be one more origin with a nonce: always if it is the first one.
func (c *dedupTable) hasRoom(nonce uint64) bool {
	same := 0
	for _, s := range c.list {
		if s.nonce == nonce {
			same++
		}
	}
	return same == 0 || same < maxOrigins-len(c.list)
}

// register replaces a node's origin by a new one and returns the id of the old one, or 0.
// It does nothing if the node's present origin is not prev (0: none), if it already has
// this nonce, or if there are too many.
func (c *dedupTable) register(index uint64, nodeID string, nonce, prev uint64) (replaced uint64) {
	present := c.byNode(nodeID)
	var presentID uint64
	if present != nil {
		presentID = present.id
	}
	if presentID != prev || present != nil && present.nonce == nonce {
		return 0
	}
	if present == nil && !c.hasRoom(nonce) {
		return 0
	}
	c.drop(nodeID)
	c.list = append(c.list, &origin{nodeID: nodeID, id: index, nonce: nonce, total: &c.bytes})
	return presentID
}

// drop ends a node's origin and returns its id, or 0 if there was none.
func (c *dedupTable) drop(nodeID string) (dropped uint64) {
	if s := c.byNode(nodeID); s != nil {
		dropped = s.id
		c.bytes -= s.bytes
	}
	c.list = slices.DeleteFunc(c.list, func(s *origin) bool { return s.nodeID == nodeID })
	return dropped
}

// raiseLowWater drops the replies up to lowWater.
func (s *origin) raiseLowWater(lowWater uint64) {
	if lowWater <= s.lowWater {
		return
	}
	s.lowWater = lowWater
	n, found := s.find(lowWater)
	if found {
		n++
	}
	for _, r := range s.replies[:n] {
		s.grow(-len(r.reply) - savedOverhead)
	}
	k := copy(s.replies, s.replies[n:])
	clear(s.replies[k:])
	s.replies = s.replies[:k]
	for s.late != nil && s.late.At(0).seq <= lowWater {
		r, _ := s.late.Delete(s.late.At(0))
		s.grow(-len(r.reply) - savedOverhead)
		if s.late.Len() == 0 {
			s.late = nil
		}
	}
}

func (s *origin) grow(bytes int) {
	s.bytes += bytes
	*s.total += bytes
}

// all returns all replies by seq.
func (s *origin) all() []savedReply {
	if s.late == nil {
		return s.replies
	}
	all := slices.AppendSeq(slices.Clone(s.replies), s.late.From(0))
	slices.SortFunc(all, savedReply.Compare)
	return all
}

// find returns the position of a reply, or the position where it belongs.
func (s *origin) find(seq uint64) (int, bool) {
	if n := len(s.replies); n == 0 || s.replies[n-1].seq < seq {
		return n, false // the common case: numbers rise
	}
	return slices.BinarySearchFunc(s.replies, seq, func(r savedReply, seq uint64) int { return cmp.Compare(r.seq, seq) })
}

// answered reports whether a request was applied before, and returns its reply. The reply is
// nil if the node already has it.
func (s *origin) answered(seq uint64) (savedReply, bool) {
	if seq <= s.lowWater {
		return savedReply{}, true
	}
	if i, found := s.find(seq); found {
		return s.replies[i], true
	}
	if s.late != nil {
		return s.late.Get(savedReply{seq: seq})
	}
	return savedReply{}, false
}

// save keeps the reply to a request. Numbers usually rise. An agent may send any, and to make room in a long list for each
// would take long.
func (s *origin) save(r savedReply) {
	const near = 64
	if s.bytes >= maxSavedBytes {
		r.reply = LeftOut(r.reply)
	}
	s.grow(len(r.reply) + savedOverhead)
	i, _ := s.find(r.seq)
	if len(s.replies)-i > near {
		if s.late == nil {
			s.late = container.NewTree[savedReply]()
		}
		s.late.Set(r)
		return
	}
	s.replies = slices.Insert(s.replies, i, r)
}

// shorten drops the oldest replies, until half of the bytes are left. A request whose reply was dropped does not run again.
func (s *origin) shorten() {
	s.replies, s.late = s.all(), nil
	low, left := s.lowWater, s.bytes
	for _, r := range s.replies {
		if left <= s.bytes/2 {
			break
		}
		left -= len(r.reply) + savedOverhead
		low = r.seq
	}
	s.raiseLowWater(low)
}

// limit drops replies if all origins together have more than most bytes: from the origin that has most. That happens only
// if an origin never confirms that it has them.
func (c *dedupTable) limit(most int) {
	for c.bytes > most {
		slices.MaxFunc(c.list, func(a, b *origin) int { return cmp.Compare(a.bytes, b.bytes) }).shorten()
	}
}

func (c *dedupTable) clone() *dedupTable {
	copied := &dedupTable{bytes: c.bytes}
	for _, s := range c.list {
		from := *s
		from.replies, from.late, from.total = slices.Clone(s.all()), nil, &copied.bytes
		copied.list = append(copied.list, &from)
	}
	return copied
}

// encode writes the origins for an AUX field of the snapshot:
//
//	count | { node id | id | nonce | low water | count | { seq | reply } } | [fates]
//
// The fates are those of all replies, and are left out unless one is stated.
func (c *dedupTable) encode() []byte {
	var e wire.Encoder
	var fates Fates
	e.Uint(uint64(len(c.list)))
	for _, s := range c.list {
		e.String(s.nodeID)
		e.Uint(s.id)
		e.Uint(s.nonce)
		e.Uint(s.lowWater)
		replies := s.all()
		e.Uint(uint64(len(replies)))
		for _, r := range replies {
			e.Uint(r.seq)
			e.Bytes(r.reply)
			fates = append(fates, r.fate)
		}
	}
	if slices.ContainsFunc(fates, func(f Fate) bool { return f != FateUnstated }) {
		AppendFates(&e, fates)
	}
	return e.Buf
}

func decodeDedupTable(data []byte) (*dedupTable, error) {
	c := &dedupTable{}
	d := wire.Decoder{Buf: data}
	for range d.Count() {
		s := &origin{nodeID: d.String(), id: d.Uint(), nonce: d.Uint(), lowWater: d.Uint(), total: &c.bytes}
		for range d.Count() {
			seq, reply := d.Uint(), d.Bytes()
			if seq <= s.lowWater || len(s.replies) > 0 && seq <= s.replies[len(s.replies)-1].seq {
				d.Fail()
			}
			s.replies = append(s.replies, savedReply{seq: seq, reply: append(Reply(nil), reply...)})
			s.grow(len(reply) + savedOverhead)
		}
		if n := len(c.list); n > 0 && s.id <= c.list[n-1].id {
			d.Fail()
		}
		c.list = append(c.list, s)
	}
	fates, next := ReadFates(&d), 0
	for _, s := range c.list {
		for i := range s.replies {
			s.replies[i].fate = fates.At(next)
			next++
		}
	}
	if fates != nil && len(fates) != next {
		d.Fail()
	}
	return c, d.Err
}
