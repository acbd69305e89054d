package keycopy

import (
	"cmp"
	"context"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// differByFencingTokens returns the items whose value at the target differs from the source only by a fencing token,
// the number that the target's MARK policy adds to a session value. The callback reports whether the string values of
// items[i] differ at all.
func (c *Copier) differByFencingTokens(ctx context.Context, db DB, items []*item, differs func(i int) bool) (map[*item]bool, error) {
	var suspects []*item
	for i, it := range items {
		if c.writer.policies && it.outcome == "" && differs(i) {
			suspects = append(suspects, it)
		}
	}
	rules := map[*item]*session.Rule{}
	err := c.target.try(ctx, db.To, suspects, c.testPolicies, func(it *item, test *call) {
		var policies []session.Policy
		for _, policy := range list(test.replies[0]) {
			kind, value := text(nth(policy, 1)), text(nth(policy, 2))
			if (kind == "user" || kind == "mark") && session.CheckValue(kind, value) == nil {
				policies = append(policies, session.Policy{Kind: kind, Value: value})
			}
		}
		rules[it] = session.Compile(policies).Of("")
	})
	if err != nil {
		return nil, err
	}
	suspects = where(suspects, func(it *item) bool { return rules[it] != nil && rules[it].Marks != session.NoMarks })

	// A value longer than scan.MaxValueBytes never gets a fencing token, so reading only its beginning is enough.
	read := func(s *side, db int, prefix string) (values map[*item]string, err error) {
		values = map[*item]string{}
		get := func(it *item) *call { return newCall("", command{"GETRANGE", prefix + it.key, 0, scan.MaxValueBytes}) }
		err = s.try(ctx, db, suspects, get, func(it *item, got *call) { values[it] = text(got.replies[0]) })
		return values, err
	}
	originals, err := read(c.source, db.From, "")
	if err != nil {
		return nil, err
	}
	copies, err := read(c.target, db.To, c.options.Prefix)
	var scanner scan.Scanner
	marked := map[*item]bool{}
	for it, copied := range copies {
		mark := uint64(0)
		for _, path := range rules[it].MarkPaths() {
			mark = cmp.Or(mark, scanner.Mark(*path, []byte(copied)).Number)
		}
		expected, _ := rules[it].WithMark(&scanner, []byte(originals[it]), session.Mark(mark))
		marked[it] = mark != 0 && string(expected) == copied
	}
	return marked, err
}
