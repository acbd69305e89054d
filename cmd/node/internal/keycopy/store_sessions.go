package keycopy

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// restoresSessions reports whether Store should write with SESSION RESTORE. A target without policies does not need
// that command, because it has neither session records nor fences.
func (c *Copier) restoresSessions() bool {
	return c.options.Records && c.target.policies && c.recordsRefused == nil
}

// RecordsRefused returns the target's refusal of SESSION RESTORE, or nil if there was none. After a refusal, Store
// writes sessions without their records, and a dry run cannot detect fences. The cause is a target that is too old, or
// a user without permission.
func (c *Copier) RecordsRefused() error { return c.recordsRefused }

// restoreSessions writes values and their session records with SESSION RESTORE. The target's reply determines each
// outcome, also in a dry run.
func (c *Copier) restoreSessions(ctx context.Context, db int, items []*item, given map[*item]Value) error {
	build := func(it *item) *call { return c.restoreCall(given[it]) }
	err := c.target.try(ctx, db, items, build, func(it *item, restore *call) {
		switch refusal := restore.refusal; {
		case refusal == nil:
			it.noteRestore(text(restore.replies[0]))
		case refusedWith(refusal, "ERR unknown "), strings.Contains(refusal.Error(), "needs cluster version"), deniesCommand(refusal):
			c.recordsRefused = refusal
		default:
			it.fail(c.target.asKeyError(refusal))
		}
	})
	if c.options.NeedsRecords && deniesCommand(c.recordsRefused) {
		return c.target.final("sessions would lose their history; import as a user with +session|restore", c.recordsRefused)
	}
	return err
}

func (c *Copier) restoreCall(v Value) *call {
	key := c.options.Prefix + v.Key
	restore := command{"SESSION", "RESTORE", key, 0, v.Content, v.Record}
	if !v.Deadline.IsZero() {
		restore[3] = v.Deadline.UnixMilli()
	}
	if v.Dump {
		restore = append(restore, "DUMP")
	}
	if c.options.Replace {
		restore = append(restore, "REPLACE")
	}
	if c.options.DryRun {
		return newCall(key, append(restore, "DRYRUN"))
	}
	return newWrite(key, restore)
}

// noteRestore sets the item's outcome from a reply to SESSION RESTORE. If a logout fence or a block of the user has
// kept the session out, it also records when that fence or block ends.
func (it *item) noteRestore(reply string) {
	verdict, until, _ := strings.Cut(reply, " ")
	switch verdict {
	case "OK":
		it.outcome = Copied
	case "EXISTS":
		it.outcome = Present
	case "EXPIRED":
		it.outcome = Gone
	case "FENCED":
		it.outcome = Fenced
	case "BLOCKED":
		it.outcome = Blocked
	default:
		it.outcome, it.detail = Failed, "target: unknown reply "+strconv.Quote(reply)
	}
	if ms, err := strconv.ParseInt(until, 10, 64); err == nil {
		it.until = time.UnixMilli(ms)
	}
}
