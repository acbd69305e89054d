package endings

import (
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// AddV8 is Add before cluster version 9, which takes every entry for a single ending.
func (l *Log) AddV8(e Entry, now int64, undo session.Undo) { l.singles.add(&e, now, undo) }

// AddBulkV8 is AddBulk before cluster version 9.
func (l *Log) AddBulkV8(e Entry, rules []*session.Rule, members session.Members, now int64, undo session.Undo) {
	l.singles.addBulk(newBulk(e, rules, members, now), undo)
}

// MigrateV8 turns each NewID that cluster versions before 9 have guessed into a Logout with MayBeNewID.
func MigrateV8(l *Log, d *Deletions) {
	for i, b := range l.singles.closed {
		migrated := *b
		migrated.rows = b.migratedRows()
		l.singles.closed[i] = &migrated
	}
	l.singles.open.rows = l.singles.open.migratedRows()
	for i := range d.held {
		held := &d.held[i]
		held.Cause, held.MayBeNewID = Logout, held.Cause == NewID
	}
}

// migratedRows returns the block's rows for MigrateV8. It changes only a copy, because a snapshot may share them.
func (b *block) migratedRows() []row {
	isGuess := func(r row) bool { return r.cause == NewID && !strings.HasPrefix(b.labels[r.label].Command, "rename") }
	if !slices.ContainsFunc(b.rows, isGuess) {
		return b.rows
	}
	rows := slices.Clone(b.rows)
	for i, r := range rows {
		if isGuess(r) {
			rows[i].cause = Logout | mayBeNewID
		}
	}
	return rows
}
