package keycopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Tolerance is how far two deadlines may differ and still compare as equal. The time that it took to read them is
// allowed in addition.
const Tolerance = 2 * time.Second

// Compare compares the keys that match Options.Match between source and target, and reports the outcome for each key.
// It takes no snapshot, so a key that is written during the comparison may be reported as different.
func (c *Copier) Compare(ctx context.Context, db DB) error {
	if err := c.scanSource(ctx, db, c.compare); err != nil {
		return err
	}
	return c.scanTarget(ctx, db, func(ctx context.Context, db DB, items []*item) error {
		if err := c.ignoreExisting(ctx, db, items); err != nil {
			return err
		}
		return c.compare(ctx, db, undecided(items))
	})
}

// digest is a sink that hashes a value, independently of its encoding and of how it was split into pieces. For a stream
// it omits idle times and the counters added in Redis 7, which server versions compute differently.
type digest struct {
	sum       uint64
	position  int                  // number of elements so far in an ordered value: a string, list or stream
	seen      map[uint64]bool      // hashes of the set, hash or zset elements so far; a scan can repeat an element
	deadlines map[string]time.Time // deadlines of hash fields, keyed by field name
}

func (d *digest) restart() { *d = digest{} }

func (d *digest) add(_ context.Context, elements []element) error {
	if d.seen == nil {
		d.seen, d.deadlines = map[uint64]bool{}, map[string]time.Time{}
	}
	for _, e := range elements {
		if e.verb == "HPEXPIRE" {
			d.deadlines[text(e.args[0])] = e.at
			continue
		}
		if e.verb == "XGROUP CREATECONSUMER" && text(e.args[1]) == "" {
			// Skip the consumer with the empty name. Only the target has it, as the owner of the pending entries that
			// XNACK has released at the source.
			continue
		}
		h := xxhash.New()
		for _, arg := range e.args {
			fmt.Fprintf(h, "%d %s", lengthOf(arg), arg)
		}
		switch e.verb {
		case "SADD", "HSET", "ZADD":
			if d.seen[h.Sum64()] {
				continue
			}
			d.seen[h.Sum64()] = true
		default:
			fmt.Fprint(h, e.verb, d.position)
			d.position++
		}
		d.sum += h.Sum64()
	}
	return nil
}

// digests reads the values of items, and returns the digest of each value that exists.
func (r reader) digests(ctx context.Context, items []*item) (map[*item]*digest, error) {
	digests := map[*item]*digest{}
	if err := r.survey(ctx, items); err != nil {
		return nil, err
	}
	for _, group := range groups(items) {
		group = where(group, func(it *item) bool { return it.kind != "stream" })
		if err := r.whole(ctx, where(group, func(it *item) bool { return !it.foreign() })); err != nil {
			return nil, err
		}
		if err := r.dumps(ctx, where(group, (*item).foreign), (*item).fail); err != nil {
			return nil, err
		}
		for _, it := range group {
			d := &digest{}
			if it.dump != nil {
				d.sum = xxhash.Sum64(it.dump[:max(len(it.dump)-10, 0)]) // skip the payload's trailing RDB version and checksum
			}
			d.add(ctx, it.elements)
			digests[it] = d
			d.seen, it.dump, it.elements = nil, nil, nil // free the value; the comparison needs only its digest
		}
	}
	for _, it := range where(items, func(it *item) bool { return it.exists() && digests[it] == nil }) {
		d := &digest{}
		err := r.pieces(ctx, it, d)
		if errors.As(err, new(keyError)) {
			it.fail(err)
		} else if err != nil {
			return nil, err
		}
		digests[it] = d
		d.seen = nil
	}
	return digests, nil
}

func (c *Copier) compare(ctx context.Context, db DB, items []*item) error {
	copies := make([]*item, len(items))
	for i, it := range items {
		copies[i] = &item{key: c.options.Prefix + it.key}
	}
	ours, err := reader{c.source, db.From, c.throttle}.digests(ctx, items)
	if err != nil {
		return err
	}
	theirs, err := reader{c.target, db.To, c.throttle}.digests(ctx, copies)
	if err != nil {
		return err
	}
	marked, err := c.differByFencingTokens(ctx, db, items, func(i int) bool {
		a, b := ours[items[i]], theirs[copies[i]]
		return items[i].kind == "string" && copies[i].kind == "string" && a != nil && b != nil && a.sum != b.sum
	})
	if err != nil {
		return err
	}
	var timed []*item // items that differ only in their deadlines
	details := map[*item]string{}
	for i, a := range items {
		b := copies[i]
		tolerance := Tolerance + a.slack + b.slack
		near := func(x, y time.Time) bool { return x.IsZero() == y.IsZero() && x.Sub(y).Abs() <= tolerance }
		ending := func(it *item) bool {
			return !it.exists() || !it.deadline.IsZero() && time.Until(it.deadline) <= tolerance
		}
		switch {
		case a.outcome != "":
		case b.outcome != "":
			a.outcome, a.detail = b.outcome, b.detail
		case a.exists() != b.exists() && ending(a) && ending(b), !a.exists() && !b.exists():
			a.outcome = Equal
		case !b.exists():
			a.outcome = Missing
		case !a.exists():
			a.outcome = Extra
		case a.kind != b.kind:
			a.outcome, a.detail = Differs, fmt.Sprintf("type %s at the source, %s at the target", a.kind, b.kind)
		case ours[a].sum != theirs[b].sum && !marked[a]:
			a.outcome, a.detail = Differs, "value"
		case !maps.EqualFunc(ours[a].deadlines, theirs[b].deadlines, near):
			a.outcome, a.detail = Differs, "deadlines of fields"
		case !near(a.deadline, b.deadline):
			timed = append(timed, a)
			details[a] = fmt.Sprintf("deadline %s at the source, %s at the target", when(a.deadline), when(b.deadline))
		default:
			a.outcome = Equal
		}
	}
	if err := c.exemptDeadlines(ctx, db, timed); err != nil {
		return err
	}
	for _, it := range undecided(timed) {
		it.outcome, it.detail = Differs, details[it]
	}
	return nil
}

// exemptDeadlines takes items that differ only in their deadlines, and marks as Equal those under a policy of the
// target that shortens deadlines (LIFETIME, IDLE or PROBATION).
func (c *Copier) exemptDeadlines(ctx context.Context, db DB, items []*item) error {
	if !c.writer.policies {
		return nil
	}
	limits := func(policy any) bool {
		kind, value := text(nth(policy, 1)), text(nth(policy, 2))
		return slices.Contains([]string{"lifetime", "idle", "probation"}, kind) && value != "off"
	}
	return c.target.try(ctx, db.To, items, c.testPolicies, func(it *item, test *call) {
		if slices.ContainsFunc(list(test.replies[0]), limits) {
			it.outcome = Equal
		}
	})
}

// testPolicies returns the POLICY TEST call that lists the target's policies for an item's key.
func (c *Copier) testPolicies(it *item) *call {
	return newCall("", command{"POLICY", "TEST", c.options.Prefix + it.key})
}

func when(deadline time.Time) string {
	if deadline.IsZero() {
		return "never"
	}
	return "in " + time.Until(deadline).Round(time.Second).String()
}
