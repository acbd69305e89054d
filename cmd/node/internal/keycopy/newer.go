package keycopy

import (
	"context"
	"errors"
	"slices"

	"holdfast/fsm"
)

// A source that is newer than this release can have features within the ordinary types, which the commands that read
// a value do not show. A key with such a feature fails, because a copy without it would behave differently.

var errMemberDeadlines = errors.New("members of the set expire, and that expiry cannot be copied")

// refuseMemberDeadlines fails each item among whose elements is a set member with a deadline.
func (r reader) refuseMemberDeadlines(ctx context.Context, items []*item) error {
	isRead := func(it *item) bool { return it.kind == "set" && len(it.elements) > 0 && r.mayExpireMembers() }
	return r.try(ctx, r.db, where(items, isRead),
		func(it *item) *call {
			ask := command{"SPTTL", it.key, "MEMBERS", len(it.elements)}
			for _, e := range it.elements {
				ask = append(ask, e.args[0])
			}
			return newCall(it.key, ask)
		},
		func(it *item, c *call) {
			switch {
			case refusedWith(c.refusal, "ERR unknown command"):
				r.noMemberTTLs = true
			case c.refusal != nil:
				it.fail(r.asKeyError(c.refusal))
			case slices.ContainsFunc(list(c.replies[0]), func(ttl any) bool { return number(ttl) >= 0 }):
				it.fail(r.asKeyError(errMemberDeadlines))
			}
		})
}

var errProducers = errors.New("the stream is in use by XADD IDMP, which Holdfast lacks")

// refuseProducers fails each stream among the items that still remembers messages of idempotent producers.
func (r reader) refuseProducers(ctx context.Context, items []*item) error {
	return r.try(ctx, r.db, where(items, func(it *item) bool { return it.kind == "stream" && r.major >= 8 }),
		func(it *item) *call { return newCall(it.key, command{"XINFO", "STREAM", it.key}) },
		func(it *item, c *call) {
			if c.refusal == nil && number(field(c.replies[0], "iids-tracked")) > 0 {
				it.fail(r.asKeyError(errProducers))
			}
		})
}

func (s *side) mayExpireMembers() bool { return !s.holdfast && !s.noMemberTTLs }

// adaptDumps turns the items' DUMP payloads into ones that a Holdfast target takes, and fails the items whose payloads
// are of an unknown type.
func (c *Copier) adaptDumps(items []*item) {
	for _, it := range where(items, func(it *item) bool { return it.dump != nil && c.target.holdfast }) {
		var err error
		it.dump, err = fsm.AdaptDump(it.dump)
		if err != nil {
			it.fail(c.target.asKeyError(err))
		}
	}
}

// discard is a sink that keeps nothing.
type discard struct{}

func (discard) add(context.Context, []element) error { return nil }
func (discard) restart()                             {}

// surveyFeatures fails the collections among the items that have a feature of a newer source. The items' types must
// have been read.
func (c *Copier) surveyFeatures(ctx context.Context, from reader, items []*item) error {
	items = where(items, func(it *item) bool { return it.exists() && it.kind != "string" })
	sets := where(items, func(it *item) bool { return it.kind == "set" })
	if len(sets) > 0 && from.mayExpireMembers() { // learn whether the source has that feature at all
		probe := &item{key: sets[0].key, value: value{kind: "set", elements: []element{{args: []any{""}}}}}
		if err := from.refuseMemberDeadlines(ctx, []*item{probe}); err != nil {
			return err
		}
	}
	if !from.mayExpireMembers() {
		sets = nil
	}
	if !c.MayHaveForeignTypes() {
		items = sets
	}
	if err := from.refuseProducers(ctx, items); err != nil {
		return err
	}
	items = where(items, (*item).exists)
	if err := from.survey(ctx, items); err != nil {
		return err
	}
	for _, group := range groups(items) {
		if err := from.dumps(ctx, group, func(*item, error) {}); err != nil {
			return err
		}
		c.adaptDumps(group)
		for _, it := range where(group, (*item).isRead) {
			it.outcome, it.dump = ignored, nil
		}
	}
	for _, it := range where(sets, (*item).exists) { // those that are too large for DUMP, or for which it was refused
		if err := from.pieces(ctx, it, discard{}); errors.As(err, new(keyError)) {
			it.fail(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
