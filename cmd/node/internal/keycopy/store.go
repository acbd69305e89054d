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

// Store writes values to a database of the target, and passes each outcome to Options.Report.
func (c *Copier) Store(ctx context.Context, db int, values []Value) error {
	items, given := make([]*item, len(values)), map[*item]Value{}
	for i, v := range values {
		items[i] = &item{key: v.Key}
		given[items[i]] = v
	}
	return c.eachItem(ctx, DB{db, db}, items, func(ctx context.Context, db DB, items []*item) error {
		if c.restoresSessions() {
			if err := c.restoreSessions(ctx, db.To, items, given); err != nil {
				return err
			}
			// Continue with the items that have no outcome yet, which are all items if the target has refused SESSION
			// RESTORE.
			items = undecided(items)
		}
		if c.options.DryRun {
			return c.dryRunStore(ctx, db, items)
		}
		for _, it := range items {
			it.value = given[it].value()
		}
		return c.writer.store(ctx, db.To, items, (*item).fail)
	})
}

func (v Value) value() value {
	if v.Dump {
		return value{kind: "dump", dump: v.Content, deadline: v.Deadline, exact: true}
	}
	return value{kind: "string", elements: []element{{verb: "SET", args: []any{v.Content}}}, deadline: v.Deadline, exact: true}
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

// MissesFences reports whether Store may have reported keys as Copied although a logout fence at the target dropped
// them. Store detects such drops by writing through a temporary key, which is impossible if the ACL denies one of the
// commands for that.
func (c *Copier) MissesFences() bool { return c.writer.unstaged }
