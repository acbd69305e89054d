package keycopy

import (
	"context"
	"time"
)

// Value is a key with its content, which the caller has read elsewhere (for example from a file) and passes to
// Copier.Store.
type Value struct {
	Key      string
	Content  []byte
	Dump     bool      // Content is a payload for RESTORE; if false, Content is a string value
	Deadline time.Time // expiry time; zero means never
	Record   []byte    // the key's session index record (see fsm.DumpedKey); used only with Options.Records
}

// Store writes values to a database of the target, and passes each outcome to Options.Report. Under Options.Imports,
// it must get only the values that belong to the current pass: see Turn.
func (c *Copier) Store(ctx context.Context, db int, values []Value) error {
	items, given := make([]*item, len(values)), map[*item]Value{}
	for i, v := range values {
		items[i] = &item{key: v.Key, rank: c.passes.current}
		given[items[i]] = v
	}
	return c.eachItem(ctx, DB{db, db}, items, func(ctx context.Context, db DB, items []*item) error {
		for _, it := range items {
			it.value = given[it].value()
		}
		if err := c.screen(ctx, db, items); err != nil {
			return err
		}
		items = undecided(items)
		if c.restoresSessions() {
			if err := c.restoreSessions(ctx, db.To, items); err != nil {
				return err
			}
			// Continue with the items that have no outcome yet, which are all items if the target has refused SESSION
			// RESTORE.
			items = undecided(items)
		}
		if c.options.DryRun {
			return c.dryRunStore(ctx, db, items)
		}
		return c.writer.store(ctx, db.To, items, (*item).fail)
	})
}

// screen sets the outcome of the items that Store need not or must not write.
func (c *Copier) screen(ctx context.Context, db DB, items []*item) error {
	if err := c.target.noticePolicies(ctx); err != nil {
		return err
	}
	if c.target.policies && !c.options.Replace && !c.options.DryRun {
		// A full target would evict sessions for the write of an existing key, or refuse it.
		err := c.target.try(ctx, db.To, where(items, func(it *item) bool { return it.sets == 0 }),
			func(it *item) *call { return newCall("", command{"EXISTS", c.options.Prefix + it.key}) },
			func(it *item, exists *call) {
				if exists.replies[0] == int64(1) {
					it.outcome = Present
				}
			})
		if err != nil {
			return err
		}
	}
	return c.admit(ctx, db, items)
}

func (v Value) value() value {
	read := value{kind: "dump", dump: v.Content, deadline: v.Deadline, exact: true, record: v.Record}
	if !v.Dump {
		read.kind, read.dump, read.elements = "string", nil, []element{{verb: "SET", args: []any{v.Content}}}
	}
	return read
}

func (c *Copier) dryRunStore(ctx context.Context, db DB, items []*item) error {
	if c.options.Replace {
		return c.onTarget(ctx, db, items, "EXISTS", Copied, Copied)
	}
	return c.onTarget(ctx, db, items, "EXISTS", Present, Copied)
}

// StoreLibrary loads a function library at the target, and passes the outcome to Options.Report.
func (c *Copier) StoreLibrary(ctx context.Context, name string, code []byte) error {
	it := &item{key: name}
	if err := c.retryCall(ctx, func() error { return c.loadLibrary(ctx, it, code) }); err != nil {
		return err
	}
	c.report(Event{DB: -1, Key: it.key, Outcome: it.outcome, Detail: it.detail})
	return nil
}

// Remove deletes keys from a database of the target, and reports them as Removed or Gone.
func (c *Copier) Remove(ctx context.Context, db int, keys []string) error {
	return c.each(ctx, DB{db, db}, keys, c.remove)
}
