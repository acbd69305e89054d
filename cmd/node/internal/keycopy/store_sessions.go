package keycopy

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// restoresSessions reports whether to use SESSION RESTORE: to write sessions with their records, or to learn in a dry run
// which sessions have ended. A target without policies does not need that command.
func (c *Copier) restoresSessions() bool {
	return (c.options.Records || c.options.DryRun) && c.target.policies && c.recordsRefused == nil
}

// TakesUndo reports whether Options.Undo is set, and the target has not refused it as too new.
func (c *Copier) TakesUndo() bool { return c.options.Undo != nil }

// RecordsRefused returns the target's refusal of SESSION RESTORE, or nil if there was none. After a refusal, Store
// writes sessions without their records, and a dry run cannot detect fences. The cause is a target that is too old, or
// a user without permission.
func (c *Copier) RecordsRefused() error { return c.recordsRefused }

// restoreSessions writes values and their session records with SESSION RESTORE. The target's reply determines each
// outcome, also in a dry run. It skips the items that were read element by element.
func (c *Copier) restoreSessions(ctx context.Context, db int, items []*item) error {
	items = where(items, func(it *item) bool { return it.dump != nil || it.kind == "string" && len(it.elements) == 1 })
	undoes, undoRefused := c.TakesUndo(), false
	err := c.target.try(ctx, db, items, c.restoreCall, func(it *item, restore *call) {
		refusal := restore.refusal
		isTooNew := refusal != nil && strings.Contains(refusal.Error(), "needs cluster version")
		switch {
		case refusal == nil:
			it.noteRestore(text(restore.replies[0]))
		case undoes && (isTooNew || refusedWith(refusal, "ERR syntax")):
			undoRefused = true
		case isTooNew, refusedWith(refusal, "ERR unknown "), deniesCommand(refusal):
			c.recordsRefused = refusal
		default:
			it.fail(c.target.asKeyError(refusal))
		}
	})
	switch {
	case c.options.NeedsRecords && deniesCommand(c.recordsRefused):
		return c.target.final("sessions would lose their history; import as a user with +session|restore", c.recordsRefused)
	case err == nil && undoRefused:
		c.options.Undo = nil
		return c.restoreSessions(ctx, db, items)
	}
	return err
}

func (c *Copier) restoreCall(it *item) *call {
	key := c.options.Prefix + it.key
	restore := command{"SESSION", "RESTORE", key, 0, it.dump, it.record}
	if !it.deadline.IsZero() {
		restore[3] = it.deadline.UnixMilli()
	}
	if it.dump != nil {
		restore = append(restore, "DUMP")
	} else {
		restore[4] = it.elements[0].args[0]
	}
	if c.options.Replace {
		restore = append(restore, "REPLACE")
	}
	if c.TakesUndo() {
		restore = append(append(restore, "UNDO"), c.options.Undo...)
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
	case "FENCED", "ENDED":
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
