package keycopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm/session"
	"holdfast/internal/infotext"
)

// This file handles an import's target that is full. The rules are:
//
//  1. If the target refuses any key but a guest's, the import stops. If it refuses guests, the import counts the rest.
//  2. Guests make room as logins do. Under an eviction policy of Redis, they do so only until the import has written
//     three quarters of maxmemory, because that policy would then begin to evict the users who were written before them.
//     If some keys were there already, as in a repeated import, it would evict those first, so guests take only free memory.
//  3. Unread guests take only free memory, because they are worth no more than any session that they would evict.
//  4. Under ANONYMOUS evict, imported guests can evict each other, so the import finally checks that they still exist.

const (
	keyOverhead = 256 // upper bound on the bytes that a session takes at the target, apart from its key and value
	freeDivisor = 50  // free memory ends maxmemory/freeDivisor below the limit, because eviction begins before the limit
)

// room tracks how an import's guests have fared at the target.
type room struct {
	isFull    bool                  // the target has had no room for a guest, so no further ones are tried
	hadKeys   bool                  // the target already had some of the import's keys
	bytes     int64                 // an estimate of the memory of the keys that the import has tried to write
	before    memory                // the target's memory before the first write
	evictable map[int][]copiedGuest // the copied guests that ANONYMOUS evict may have taken, by target database
	left      LeftOut
}

type copiedGuest struct {
	key      string
	deadline time.Time
}

// memory is what INFO says about the target's memory. It is zero if the user may not run INFO.
type memory struct {
	limit, free int64  // in bytes
	evictsAny   bool   // maxmemory-policy is not noeviction
	evictions   string // the counter evicted_keys
}

func (s *side) memory(ctx context.Context) (memory, error) {
	info := newCall("", command{"INFO", "memory", "stats"})
	if err := s.run(ctx, anyDB, info); err != nil || info.refusal != nil {
		return memory{}, err
	}
	fields := infotext.Fields(text(info.replies[0]))
	limit, _ := strconv.ParseInt(fields["maxmemory"], 10, 64)
	used, _ := strconv.ParseInt(fields["used_memory_dataset"], 10, 64)
	return memory{limit, limit - limit/freeDivisor - used, fields["maxmemory_policy"] != "noeviction", fields["evicted_keys"]}, nil
}

// admit sets the outcome of the guests that must not be written, among the items whose values have been read.
func (c *Copier) admit(ctx context.Context, db DB, items []*item) (err error) {
	written := c.room.bytes
	for _, it := range where(items, (*item).isRead) {
		c.room.bytes += it.memory()
	}
	items = where(items, func(it *item) bool { return it.isRead() && it.rank >= guest })
	if len(items) == 0 {
		return nil
	}
	var m memory
	if !c.room.isFull && (c.passes.current == unreadGuest || c.room.before.evictsAny) {
		m, err = c.target.memory(ctx)
	}
	if c.passes.current == guest && !c.room.hadKeys {
		m.free = max(m.free, m.limit*3/4-written)
	}
	for _, it := range items {
		if c.passes.isOutranked(db.To, c.options.Prefix+it.key) {
			it.outcome = Present
			continue
		}
		m.free -= it.memory()
		if c.room.isFull || m.limit > 0 && m.free < 0 {
			it.outcome = noRoom
		}
	}
	return err
}

// memory estimates the bytes that an item, whose value has been read, takes at the target.
func (it *item) memory() int64 {
	n := len(it.key) + keyOverhead + 2*len(it.dump) // a payload is compressed
	for _, e := range it.elements {
		n += e.size()
	}
	return int64(n)
}

// settleRoom takes the items and the error of an attempt, and returns the error that the attempt has once the items
// without room are considered. They are tried again while other items get in, because each write makes some room.
func (c *Copier) settleRoom(items []*item, err error) error {
	has := func(o Outcome) func(*item) bool { return func(it *item) bool { return it.outcome == o } }
	needed := slices.IndexFunc(items, func(it *item) bool { return it.outcome == noRoom && it.rank < guest })
	switch {
	case !slices.ContainsFunc(items, has(noRoom)):
		return err
	case err != nil:
	case slices.ContainsFunc(items, has(Copied)):
		err = errChanged
	case needed >= 0:
		err = retry.Final(items[needed].refusal)
	default:
		c.room.isFull = true
		return nil
	}
	for _, it := range items {
		if it.outcome == noRoom {
			it.outcome = ""
		}
	}
	return err
}

// noteRoom records what the final outcome of an item means for LeftOut.
func (c *Copier) noteRoom(db DB, it *item) {
	switch {
	case it.outcome == Present:
		c.room.hadKeys = true
	case it.outcome == noRoom && it.rank == unreadGuest:
		c.room.left.Unread++
	case it.outcome == noRoom:
		c.room.left.Refused++
	case it.outcome == Copied && it.rank == guest:
		if rule := c.passes.rules.Match(c.options.Prefix + it.key); rule != nil && rule.EvictsAnonymous {
			c.room.evictable[db.To] = append(c.room.evictable[db.To], copiedGuest{it.key, it.deadline})
		}
	}
}

// LeftOut counts the keys of guests that an import's target had no room for.
type LeftOut struct {
	Refused int // not written, and not reported to Options.Report
	Unread  int // the same, for sessions that a backup knows to be unread
	Evicted int // reported as Copied, and then evicted under ANONYMOUS evict

	Notes []string // remarks about evictions that the import cannot count
}

// LeftOut returns what the target had no room for. Call it once, after the last pass of an import.
func (c *Copier) LeftOut(ctx context.Context) (LeftOut, error) {
	if !c.ordersWrites() {
		return LeftOut{}, nil
	}
	var now memory
	err := c.retryCall(ctx, func() (err error) {
		now, err = c.target.memory(ctx)
		return err
	})
	if err != nil || now.evictions != "" && now.evictions == c.room.before.evictions {
		return c.room.left, err
	}
	c.room.left.Notes = c.evictionNotes(now)
	for db, guests := range c.room.evictable {
		for batch := range slices.Chunk(guests, c.options.Batch) {
			if err := c.retryCall(ctx, func() error { return c.countEvicted(ctx, db, batch) }); err != nil {
				return c.room.left, err
			}
		}
	}
	return c.room.left, nil
}

// evictionNotes says which keys the summary may count although they are gone, after the target has evicted some keys.
func (c *Copier) evictionNotes(now memory) []string {
	evictsReadGuests := slices.ContainsFunc(c.passes.rules.All(), func(r *session.Rule) bool { return r.EvictsAnonymous })
	switch {
	case now.evictsAny:
		return []string{"the target has meanwhile evicted keys under its maxmemory-policy, which may include imported sessions of users"}
	case evictsReadGuests && c.room.hadKeys:
		return []string{"ANONYMOUS evict may meanwhile have removed guests that are counted as there already"}
	}
	return nil
}

func (c *Copier) countEvicted(ctx context.Context, db int, guests []copiedGuest) error {
	var calls []*call
	for _, g := range guests {
		calls = append(calls, newCall("", command{"EXISTS", c.options.Prefix + g.key}))
	}
	if err := c.target.run(ctx, db, calls...); err != nil {
		return err
	}
	for i, g := range guests {
		hasExpired := !g.deadline.IsZero() && time.Until(g.deadline) < Tolerance
		if calls[i].replies[0] == int64(0) && !hasExpired {
			c.room.left.Evicted++
		}
	}
	return nil
}

// Reasons returns the counts that are not zero, keyed by their labels in the summary of an import.
func (l LeftOut) Reasons() map[string]int {
	reasons := map[string]int{}
	for reason, n := range map[string]int{NoRoomForGuest: l.Refused, NoRoomForUnread: l.Unread, EvictedGuest: l.Evicted} {
		if n > 0 {
			reasons[reason] = n
		}
	}
	return reasons
}

// The labels of LeftOut.Reasons.
const (
	NoRoomForGuest  = "no room for guests"
	NoRoomForUnread = "no room for guests that never came back"
	EvictedGuest    = "guests that were written, and evicted again under ANONYMOUS evict"
)

// Err returns an error with advice if guests are missing whose browsers may come back, and otherwise nil.
func (l LeftOut) Err() error {
	if l.Refused+l.Evicted == 0 {
		return nil
	}
	return fmt.Errorf("import incomplete: all sessions of users had room, but not %s of guests. Guests are sessions in which the "+
		"policies find no user, such as a cart or a login in progress. The target is full, so it may refuse logins too: %s",
		plural.Of(l.Refused+l.Evicted, "key"), raiseLimit)
}

const raiseLimit = "raise its maxmemory or delete keys, and repeat the import"

// ExplainOOM adds advice to the error of an import that has stopped at a full target. It returns any other error
// unchanged.
func ExplainOOM(err error) error {
	if Code(err) != "OOM" {
		return err
	}
	return errors.Join(err, errors.New("import incomplete: the target is full, and the missing keys may include sessions of users: "+raiseLimit))
}
