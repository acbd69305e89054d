package session

import (
	"cmp"
	"iter"

	"holdfast/fsm/wire"
)

// Revocation is a revoke that still drops writes. A fence cannot stand for it, because a revoke finds no key while a request
// is between deleting its session's old id and saving the new one. Whatever descends from a mark that the revocation covers
// is dropped, on any key.
type Revocation struct {
	User   User   // Nobody stands for all users
	Prefix Handle // the HandleOf the prefix, which is "" for all
	Except Handle // the key that the revoke has kept, or 0
	Before int64  // if not 0, logins from this time on are kept
	DB     uint16 // a database, or AnyDatabase

	Kept     Mark   // the mark of the kept session, which need not lead to its key if it is from an earlier version, or compressed
	Returned bool   // User has logged in since the revoke
	Since    uint64 // the revoke's own fencing token
	Until    int64  // when it ends, on the clock of the fences
}

// AppliesTo reports whether the revocation concerns the keys of a rule in a database.
func (v Revocation) AppliesTo(db int, rule *Rule) bool {
	isPrefix := func(prefix string) bool { return v.Prefix == HandleOf([]byte(prefix)) }
	return (v.DB == AnyDatabase || int(v.DB) == db) && (isPrefix("") || isPrefix(rule.App) || isPrefix(rule.Prefix))
}

// Covers reports whether the revoke has ended the login that has a mark and began at the given time. key is where that
// login is being saved.
func (v Revocation) Covers(mark Mark, began int64, key Handle) bool {
	isKept := v.Except != 0 && (key == v.Except || mark == v.Kept || mark.IsOf(v.Except)) || v.Before != 0 && began >= v.Before
	return mark.IsLogin() && mark.Token() < v.Since && !isKept
}

// LeftNoSession reports whether the user has had no session since the revoke, so that only a request from before it can
// act for them.
func (v Revocation) LeftNoSession() bool {
	return v.User != Nobody && v.Except == 0 && v.Before == 0 && !v.Returned
}

func (v Revocation) lead() uint64 { return v.User[0] }
func (v Revocation) compare(b Revocation) int {
	return cmp.Or(v.User.compare(b.User), cmp.Compare(v.Prefix, b.Prefix), cmp.Compare(v.DB, b.DB),
		cmp.Compare(v.Except, b.Except), cmp.Compare(v.Before, b.Before))
}

type timedRevocation Revocation

func (v timedRevocation) lead() uint64 { return uint64(v.Until) }
func (v timedRevocation) compare(b timedRevocation) int {
	return cmp.Or(cmp.Compare(v.Until, b.Until), Revocation(v).compare(Revocation(b)))
}

// Revocations holds the revocations of all databases. The zero value is empty.
type Revocations struct {
	byUser setData[Revocation]
	byTime setData[timedRevocation]
}

const (
	revocationBytes = 164

	// maxRevocations bounds their memory, because a revoke runs even at maxmemory. The sessions that a displaced one has
	// found keep their fences.
	maxRevocations = 100_000
)

// Len returns the number of revocations, including expired ones that Reap has yet to remove.
func (r *Revocations) Len() int { return r.byUser.len }

// Bytes returns the memory that the revocations count for against maxmemory.
func (r *Revocations) Bytes() int { return r.Len() * revocationBytes }

// Add stores a revocation in place of any with the same user and options. At the limit, it displaces the next to expire.
func (r *Revocations) Add(added Revocation, undo Undo) {
	old, replaces := asSet(&r.byUser).get(added)
	if !replaces && r.Len() >= maxRevocations {
		first, _ := asSet(&r.byTime).first()
		old, replaces = Revocation(first), true
	}
	if replaces {
		r.delete(old)
		undo(func() { r.put(old) })
	}
	r.put(added)
	undo(func() { r.delete(added) })
}

func (r *Revocations) put(v Revocation) {
	asSet(&r.byUser).put(v)
	asSet(&r.byTime).put(timedRevocation(v))
}

func (r *Revocations) delete(v Revocation) {
	asSet(&r.byUser).delete(v)
	asSet(&r.byTime).delete(timedRevocation(v))
}

// Of iterates over the revocations of a user, or for Nobody over those of all users at once, that have not expired at now.
// They must not change during the iteration.
func (r *Revocations) Of(user User, now int64) iter.Seq[Revocation] {
	return func(yield func(Revocation) bool) {
		for v := range asSet(&r.byUser).from(Revocation{User: user}) {
			if v.User != user || v.Until > now && !yield(v) {
				return
			}
		}
	}
}

// Next returns the earliest Until of all revocations, or false if there are none.
func (r *Revocations) Next() (at int64, ok bool) {
	first, ok := asSet(&r.byTime).first()
	return first.Until, ok
}

// Reap removes up to limit revocations that have expired at now. It cannot be rolled back.
func (r *Revocations) Reap(now int64, limit int) {
	for range limit {
		first, ok := asSet(&r.byTime).first()
		if !ok || first.Until > now {
			return
		}
		r.delete(Revocation(first))
	}
}

// Freeze captures the revocations for a snapshot, as Index.Freeze does for an index. A piece is:
//
//	{ user | prefix | except | before | database | kept | returned | since | until }
func (r *Revocations) Freeze() func(write func(piece []byte)) {
	all := asSet(&r.byUser).frozen()
	return func(write func([]byte)) {
		e := encoder{write: write}
		for v := range all.all() {
			e.hashes(v.User[0], v.User[1], uint64(v.Prefix), uint64(v.Except))
			e.Uint(uint64(v.Before))
			e.Uint(uint64(v.DB))
			e.Uint(uint64(v.Kept))
			e.Bool(v.Returned)
			e.Uint(v.Since)
			e.Uint(uint64(v.Until))
			e.flush(pieceBytes)
		}
		e.flush(0)
	}
}

// Decode adds the revocations in a piece that Freeze has written.
func (r *Revocations) Decode(piece []byte) error {
	d := decoder{wire.Decoder{Buf: piece}}
	for d.Left() > 0 && d.Err == nil {
		v := Revocation{d.user(), Handle(d.hash()), Handle(d.hash()), d.time(), uint16(d.Uint()), Mark(d.Uint()), d.Bool(), d.Uint(), d.time()}
		r.Add(v, func(func()) {})
	}
	return d.Err
}

// Clone returns an independent copy of the revocations.
func (r *Revocations) Clone() (clone Revocations) {
	r.Freeze()(func(piece []byte) { _ = clone.Decode(piece) })
	return clone
}
