package endings

import (
	"math"
	"slices"

	"holdfast/fsm/session"
)

// block is a run of consecutive entries of a queue. It never changes once the queue has closed it.
type block struct {
	opened int64 // when the first entry was added, on the clock that is never set back
	latest int64 // the highest Entry.At
	rows   []row
	labels []Label
	filter *filter // the users and handles of the rows; nil in the open block and in a bulk
	span   *span   // nil in the open block
	place  int     // the number of blocks before this one that have the same span

	// A bulk is a block for all sessions of a database. It has one row for each rule, with the rule's session.Group in
	// row.user. members lists those sessions, unless they were too many.
	isBulk  bool
	members session.Members
}

// row is an Entry as a block stores it. It has no pointers, so the garbage collector skips it.
type row struct {
	user   uint64
	handle session.Handle
	at     int64
	began  uint32 // Unix seconds
	label  uint16 // index in block.labels
	cause  Cause  // may have causeFlags
	db     uint8
}

// The bits of a stored cause that stand for the fields of Entry with the same names.
const (
	allDatabases Cause = 0x80
	mayBeNewID   Cause = 0x40

	causeFlags = allDatabases | mayBeNewID
)

// storedCause returns the entry's cause with its causeFlags.
func (e *Entry) storedCause() Cause {
	stored := e.Cause
	if e.AllDatabases {
		stored |= allDatabases
	}
	if e.MayBeNewID {
		stored |= mayBeNewID
	}
	return stored
}

// setStoredCause is the inverse of storedCause.
func (e *Entry) setStoredCause(stored Cause) {
	e.Cause = stored &^ causeFlags
	e.AllDatabases = stored&allDatabases != 0
	e.MayBeNewID = stored&mayBeNewID != 0
}

const blockRows = 128

// Bytes that each part of a block counts for, apart from the texts of labels. Changing these numbers needs a new cluster
// version.
const (
	blockBytes = 400
	rowBytes   = 32
	labelBytes = 80
)

func (b *block) bytes() int {
	bytes := blockBytes + len(b.rows)*rowBytes + b.members.Bytes()
	for _, l := range b.labels {
		bytes += labelBytes + len(l.Prefix) + len(l.App) + len(l.Command) + len(l.By)
	}
	return bytes
}

// newBulk returns a bulk: see Log.AddBulk.
func newBulk(e Entry, rules []*session.Rule, members session.Members, now int64) *block {
	bulk := &block{opened: now, isBulk: true, members: members}
	for _, rule := range rules {
		e.User, e.Prefix, e.App = uint64(rule.Group), rule.Prefix, rule.App
		bulk.add(&e)
	}
	return bulk
}

// add appends an entry. It overwrites nothing, so an earlier copy of the block stays valid.
func (b *block) add(e *Entry) {
	label := slices.Index(b.labels, e.Label)
	if label < 0 {
		label = len(b.labels)
		b.labels = append(b.labels, e.Label)
	}
	r := row{e.User, e.Handle, e.At, uint32(min(e.Began/1000, math.MaxUint32)), uint16(label), e.storedCause(), e.DB}
	b.rows = append(b.rows, r)
	b.latest = max(b.latest, e.At)
}

func (b *block) entry(r row) Entry {
	e := Entry{At: r.at, Began: int64(r.began) * 1000, User: r.user, Handle: r.handle, DB: r.db, Label: b.labels[r.label]}
	e.setStoredCause(r.cause)
	return e
}

// find yields the entries that a query selects, the last added first. It returns false if yield does.
func (b *block) find(q Query, yield func(Entry) bool) bool {
	if b.isBulk {
		return b.findInBulk(q, yield)
	}
	if b.filter != nil && !mayHave(b.filter[:], q.hash()) {
		return true
	}
	for _, r := range slices.Backward(b.rows) {
		cause := r.cause &^ causeFlags
		if q.selects(r.user, r.handle) && (cause < UserOrder || cause == Continued) && !yield(b.entry(r)) {
			return false
		}
	}
	return true
}

func (b *block) findInBulk(q Query, yield func(Entry) bool) bool {
	if b.members.Len() == 0 {
		for _, r := range b.rows {
			e := b.entry(r)
			e.Unlisted = true
			if !yield(e) {
				return false
			}
		}
		return true
	}
	sessions := b.members.WithHandle(q.Handle)
	if q.User != session.Nobody {
		sessions = b.members.Of(q.User)
	}
	for s := range sessions {
		i := slices.IndexFunc(b.rows, func(r row) bool { return r.user == uint64(s.Group) })
		if i < 0 {
			continue // the session's policy had been deleted, and the reindexing pass had yet to reach it
		}
		e := b.entry(b.rows[i])
		e.Handle = s.Handle
		if !yield(e) {
			return false
		}
	}
	return true
}

// filter is a Bloom filter of hashes, which lets a lookup skip about 19 of 20 blocks. All bits of a hash are in one
// word, so a test costs one cache miss.
type filter [32]uint64

func filterOf(rows []row) *filter {
	f := new(filter)
	for _, r := range rows {
		for _, hash := range [...]uint64{r.user, uint64(r.handle)} {
			word, bits := place(f[:], hash)
			*word |= bits
		}
	}
	return f
}

// place returns where a filter or a span notes a hash.
func place(words []uint64, hash uint64) (word *uint64, bits uint64) {
	return &words[hash>>32&uint64(len(words)-1)], 1<<(hash>>8%64) | 1<<(hash>>16%64) | 1<<(hash>>24%64)
}

func mayHave(words []uint64, hash uint64) bool {
	word, bits := place(words, hash)
	return *word&bits == bits
}
