package keycopy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/cmd/node/internal/retry"
)

// Copy copies the source's keys that match Options.Match to the target, and reports the outcome for each key. Under
// Options.Imports, it leaves the sessions of guests to CopyPostponed.
func (c *Copier) Copy(ctx context.Context, db DB) error {
	if err := c.retryCall(ctx, func() error { return c.checkDistinct(ctx, db) }); err != nil {
		return err
	}
	return c.scanSource(ctx, db, c.copyOrReportGone)
}

func (c *Copier) copyOrReportGone(ctx context.Context, db DB, items []*item) error {
	err := c.copy(ctx, db, items)
	for _, it := range where(items, absent) {
		it.outcome = Gone
	}
	return err
}

// CopyKeys copies the given keys, and removes from the target those that the source does not have. It does nothing if
// the source does not have the database.
func (c *Copier) CopyKeys(ctx context.Context, db DB, keys []string) error {
	err := c.each(ctx, db, keys, func(ctx context.Context, db DB, items []*item) error {
		if err := c.copy(ctx, db, items); err != nil {
			return err
		}
		return c.remove(ctx, db, where(items, absent))
	})
	if c.source.lacks(err) {
		// Keys can belong to a database that the source lacks, because a failed command, such as a MOVE, may have named
		// that database.
		return nil
	}
	return err
}

// Prune removes from the target the keys that match Options.Prefix and Options.Match but do not exist at the source. If
// the source refuses to say whether a key exists, the key stays and is reported as Failed.
func (c *Copier) Prune(ctx context.Context, db DB) error {
	return c.scanTarget(ctx, db, func(ctx context.Context, db DB, items []*item) error {
		if err := c.ignoreExisting(ctx, db, items); err != nil {
			return err
		}
		items = undecided(items)
		if len(items) > 0 && c.options.DistrustEmpty {
			sizes, err := c.Databases(ctx)
			if err != nil {
				return Stop(err) // do not retry, because Copier.Databases has already done so for Options.RetryTimeout
			}
			if sizes[db.From] == 0 {
				return retry.Final(fmt.Errorf("database %d of the source is empty: refusing to remove the target's keys", db.From))
			}
		}
		return c.remove(ctx, db, items)
	})
}

func absent(it *item) bool { return !it.exists() }

// checkDistinct returns an error if source and target are the same database. Such a copy would undo concurrent writes
// or, with a prefix, never end.
func (c *Copier) checkDistinct(ctx context.Context, db DB) error {
	source, err := c.source.link(ctx, "")
	if err != nil {
		return c.source.failed(err)
	}
	target, err := c.target.link(ctx, "")
	if err != nil {
		return c.target.failed(err)
	}
	same := source.process == target.process
	if !same && c.source.holdfast && c.target.holdfast {
		same, err = c.sameCluster(ctx)
		if err != nil {
			return err
		}
	}
	if same && db.From == db.To {
		return retry.Final(errors.New("the source and the target are the same database"))
	}
	return nil
}

var replicationID = regexp.MustCompile(`(?m)^master_replid:\w+`)

// sameCluster reports whether source and target have the same replication id, and so are nodes of one Holdfast cluster.
func (c *Copier) sameCluster(ctx context.Context) (bool, error) {
	var ids []string
	for _, s := range []*side{c.source, c.target} {
		info := newCall("", command{"INFO", "replication"})
		if err := s.at(ctx, "", anyDB, info); err != nil {
			return false, err
		}
		ids = append(ids, replicationID.FindString(text(info.replies[0])))
	}
	return ids[0] != "" && ids[0] == ids[1], nil
}

// ignoreExisting marks every item whose key exists at the source as ignored, so that only the items absent from the
// source remain without an outcome.
func (c *Copier) ignoreExisting(ctx context.Context, db DB, items []*item) error {
	return c.source.ask(ctx, db.From, items, func(it *item) *call { return newCall(it.key, command{"EXISTS", it.key}) },
		func(it *item, replies []any) {
			if replies[0] != int64(0) {
				it.outcome = ignored
			}
		})
}

// onTarget runs the named command, EXISTS or DEL, on each item's key at the target. The parameters one and zero are the
// outcomes that an item gets for the replies 1 and 0.
func (c *Copier) onTarget(ctx context.Context, db DB, items []*item, name string, one, zero Outcome) error {
	return c.target.ask(ctx, db.To, items,
		func(it *item) *call {
			count := newCall(c.options.Prefix+it.key, command{name, c.options.Prefix + it.key})
			count.writes = name == "DEL"
			return count
		},
		func(it *item, replies []any) {
			it.outcome = zero
			if number(replies[0]) > 0 {
				it.outcome = one
			}
		})
}

func (c *Copier) remove(ctx context.Context, db DB, items []*item) error {
	if c.options.DryRun {
		return c.onTarget(ctx, db, items, "EXISTS", Removed, Gone)
	}
	if len(items) > 0 && c.options.MayRemove != nil {
		if err := c.options.MayRemove(ctx); err != nil {
			return Stop(err)
		}
	}
	return c.onTarget(ctx, db, items, "DEL", Removed, Gone)
}

// copy copies a batch of items and sets their outcomes. Items that do not exist at the source are left without an
// outcome, for the caller to handle.
func (c *Copier) copy(ctx context.Context, db DB, items []*item) error {
	if err := c.target.noticePolicies(ctx); err != nil {
		return err
	}
	if !c.options.Replace {
		if err := c.onTarget(ctx, db, items, "EXISTS", Present, ""); err != nil {
			return err
		}
	}
	from := reader{c.source, db.From, c.throttle}
	if err := from.survey(ctx, items); err != nil {
		return err
	}
	c.failForeign(items)
	for _, it := range where(items, func(it *item) bool { return it.exists() && c.options.DryRun && !c.mayHaveEnded(it) }) {
		it.outcome = Copied
	}
	for _, group := range groups(items) {
		if err := c.copyGroup(ctx, from, db, group); err != nil {
			return err
		}
	}
	for _, it := range where(items, (*item).exists) {
		if c.options.DryRun { // the value has grown since it was measured
			it.outcome = Copied
			continue
		}
		if c.options.OnLarge != nil {
			c.options.OnLarge(it.key, it.length)
		}
		err := from.pieces(ctx, it, stage{&c.writer, db.To, it})
		if errors.As(err, new(keyError)) {
			it.fail(err)
		} else if err != nil {
			return err
		}
		if err := c.writer.commit(ctx, db.To, where([]*item{it}, (*item).exists)); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveEnded reports whether a dry run must read a value, to ask the target whether it is a session that has ended.
func (c *Copier) mayHaveEnded(it *item) bool {
	mayBeSession := (it.kind == "string" || it.kind == "hash") && !it.large()
	return mayBeSession && c.restoresSessions() && c.passes.rules.Match(c.options.Prefix+it.key) != nil
}

func (c *Copier) failForeign(items []*item) {
	for _, it := range where(items, func(it *item) bool { return it.foreign() && c.writer.holdfast }) {
		it.fail(fmt.Errorf("target: no support for the type %q", it.kind))
	}
}

// Survey scans the source's keys that match Options.Match, and reports as Failed those that cannot be copied because of
// their type, a feature of a newer source or the source's ACL. It reads only collections, and only from a newer source.
func (c *Copier) Survey(ctx context.Context, db DB) error {
	return c.scanSource(ctx, db, func(ctx context.Context, db DB, items []*item) error {
		from := reader{c.source, db.From, c.throttle}
		if err := from.types(ctx, items); err != nil {
			return err
		}
		c.failForeign(items)
		if err := c.surveyFeatures(ctx, from, items); err != nil {
			return err
		}
		for _, it := range undecided(items) {
			it.outcome = ignored
		}
		return nil
	})
}

// MayHaveForeignTypes reports whether the source may have values of types that a Holdfast target lacks, because the
// source has modules or is of version 8 or later. It returns false for any other target.
func (c *Copier) MayHaveForeignTypes() bool {
	return c.target.holdfast && (c.source.modules || c.source.major >= 8)
}

// plainHashes lists the RDB types of hashes without field deadlines. The other hash types contain absolute times on the
// source's clock, so they are not copied by DUMP.
var plainHashes = []byte{4, 9, 13, 16}

// copyGroup copies a group of small values. It transfers collections by DUMP and RESTORE, and falls back to
// type-specific commands if either server refuses those. Streams that cannot be dumped, and values that turn out to be
// large when they are read, are left without an outcome, for the caller to copy in pieces.
func (c *Copier) copyGroup(ctx context.Context, from reader, db DB, items []*item) error {
	refused := func(it *item, err error) {
		if it.foreign() || Code(err) == "OOM" {
			it.fail(err)
		} else if !strings.Contains(err.Error(), "proto-max-bulk-len") {
			c.refusedDumps[it.kind] = true
		}
		it.dump, it.temporary = nil, ""
	}
	dumped := where(items, func(it *item) bool { return it.kind != "string" && !c.refusedDumps[it.kind] })
	if err := from.dumps(ctx, dumped, refused); err != nil {
		return err
	}
	c.adaptDumps(dumped)
	for _, it := range dumped {
		if it.kind == "hash" && it.dump != nil && !slices.Contains(plainHashes, it.dump[0]) {
			it.dump = nil
		}
	}
	if err := c.storeDue(ctx, db, dumped, refused); err != nil {
		return err
	}
	typed := where(items, func(it *item) bool { return it.exists() && it.kind != "stream" })
	if err := from.whole(ctx, typed); err != nil {
		return err
	}
	for _, it := range typed {
		it.size = 0
		for _, e := range it.elements {
			it.size += int64(e.size())
		}
		if it.large() {
			it.elements = nil
		}
	}
	err := c.storeDue(ctx, db, undecided(typed), (*item).fail)
	for _, it := range items {
		it.dump, it.elements = nil, nil
	}
	return err
}

// storeDue is writer.store for those items that belong to the current pass and have room.
func (c *Copier) storeDue(ctx context.Context, db DB, items []*item, refused func(*item, error)) error {
	if c.options.DryRun {
		return c.foresee(ctx, db, items)
	}
	c.postpone(db, items)
	if err := c.admit(ctx, db, items); err != nil {
		return err
	}
	return c.writer.store(ctx, db.To, undecided(items), refused)
}

// foresee gives the items whose values have been read the outcomes that writing them would have.
func (c *Copier) foresee(ctx context.Context, db DB, items []*item) error {
	if err := c.restoreSessions(ctx, db.To, items); err != nil {
		return err
	}
	for _, it := range where(items, (*item).isRead) {
		it.outcome = Copied
	}
	return nil
}

// CopyFunctions copies the function libraries. A source without the FUNCTION command has none to copy; any other
// refusal to list them is passed to Options.Notice.
func (c *Copier) CopyFunctions(ctx context.Context) error {
	var libraries *call
	err := c.retryCall(ctx, func() error {
		libraries = newCall("", command{"FUNCTION", "LIST", "WITHCODE"})
		return c.source.run(ctx, anyDB, libraries)
	})
	if err != nil {
		return err
	}
	if libraries.refusal != nil && !refusedWith(libraries.refusal, "ERR unknown command") {
		c.notice("function libraries were not copied: %v", libraries.refusal)
	}
	for _, library := range list(libraries.replies[0]) {
		code, _ := field(library, "library_code").([]byte)
		if err := c.StoreLibrary(ctx, text(field(library, "library_name")), code); err != nil {
			return err
		}
	}
	return nil
}

func (c *Copier) loadLibrary(ctx context.Context, it *item, code any) error {
	load := command{"FUNCTION", "LOAD", code}
	replace := c.options.Replace && !c.options.KeepFunctions
	switch {
	case c.options.DryRun:
		load = command{"FUNCTION", "LIST", "LIBRARYNAME", it.key}
	case replace:
		load = command{"FUNCTION", "LOAD", "REPLACE", code}
	}
	if err := c.target.ensureDiscovered(ctx); err != nil {
		return err
	}
	it.outcome = Present
	for _, address := range c.target.primaries {
		loaded := newCall("", load)
		loaded.writes = !c.options.DryRun
		switch err := c.target.at(ctx, address, anyDB, loaded); {
		case err != nil:
			return err
		case refusedWith(loaded.refusal, "ERR Library "), len(list(loaded.replies[0])) > 0 && !replace:
		case loaded.refusal != nil:
			it.fail(c.target.asKeyError(loaded.refusal))
			return nil
		default:
			it.outcome = Copied
		}
	}
	return nil
}
