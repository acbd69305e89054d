package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/internal/keytext"
)

// plan is what is known about a source's items before the first one is written, for the preflight checks. Expired items
// are not counted.
type plan struct {
	databases  map[int]bool
	bytes      int64 // total length of keys and values, which is less than they take in memory
	longest    int   // length in bytes of the longest value
	longestKey string
	hasRecords bool          // some items carry session records (Item.Record)
	skipsLong  bool          // values that are too long for the target may be skipped instead of failing the import
	gate       string        // value of a migration's gate key in the file, if any: see migrate.Import
	undo       *backups.Undo // the undo of a flush that provides the items; nil unless the source comes from OpenUndo
}

func planOf(source Source) plan {
	if keys, ok := source.(*redisKeys); ok {
		return keys.plan
	}
	return plan{}
}

func (p *plan) add(item Item) {
	if migrate.IsGate(string(item.Key)) {
		p.gate = string(item.Value)
	}
	if item.Library || item.isExpired() || migrate.IsOwnKey(item.DB, string(item.Key)) {
		return
	}
	if p.databases == nil {
		p.databases = map[int]bool{}
	}
	p.databases[item.DB] = true
	p.hasRecords = p.hasRecords || item.Record != nil
	p.bytes += int64(len(item.Key) + len(item.Value))
	if len(item.Value) > p.longest {
		p.longest, p.longestKey = len(item.Value), string(item.Key)
	}
}

// check refuses an import that would fail halfway, or that would write to or read from the stale side of a migration.
func (r *run) check(ctx context.Context, server keycopy.Server, source Source) (err error) {
	p := r.plan
	databases := slices.Sorted(maps.Keys(p.databases))
	if r.DB >= 0 {
		databases = []int{r.DB}
	}
	for _, db := range slices.Backward(databases) {
		// check the highest database first, so that an error names how many databases are needed
		if err := r.target.CheckDatabase(ctx, db); err != nil {
			return err
		}
	}
	r.longest, err = r.target.Longest(ctx)
	if err != nil {
		return err
	}
	if p.longest > r.longest && !p.skipsLong {
		return fmt.Errorf("key %s is %s: %w; nothing was written. Raise the setting, or leave such keys out with --skip-unknown",
			keytext.Of(string(p.longestKey)), tooLong, errTooLong(p.longest, r.longest))
	}
	capacity, err := r.target.Capacity(ctx)
	if err != nil {
		return err
	}
	if keys, ok := source.(*redisKeys); ok && capacity > 0 && p.bytes > capacity && p.longest <= r.longest {
		if err := r.checkWithoutGuests(keys, capacity); err != nil {
			return err
		}
	}
	_, err = migrate.Import{Target: server, Gate: p.gate, AllowStale: r.AllowStale, RetryTimeout: r.Patience}.Check(ctx)
	return err
}

// checkWithoutGuests handles keys that exceed the target's maxmemory, which is given in bytes. It refuses them unless
// the excess consists of guests, which the import can leave out.
func (r *run) checkWithoutGuests(keys *redisKeys, capacity int64) error {
	var needed int64
	for {
		item, err := keys.Next()
		switch {
		case errors.As(err, new(*Skip)):
		case errors.Is(err, io.EOF) && needed > capacity:
			return fmt.Errorf("the keys need more than %d bytes, and the target's maxmemory is %d; nothing was written", needed, capacity)
		case errors.Is(err, io.EOF):
			r.exceedsLimit = true
			return keys.rewind()
		case err != nil:
			return err
		case !item.Library && !item.isExpired() && !r.target.IsExpendable(r.targetOf(item.DB), item.value()):
			needed += int64(len(item.Key) + len(item.Value))
		}
	}
}

func errTooLong(length, longest int) error {
	return fmt.Errorf("%d bytes, above the limit of %d (proto-max-bulk-len)", length, longest)
}
