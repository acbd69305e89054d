package fsm

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
)

const (
	defaultHistoryLimit = 1000   // the LIMIT of SESSION HISTORY without that option
	explainedEndings    = 16     // how many entries of the history SESSION EXPLAIN shows
	maxVisitedEndings   = 50_000 // how many entries of one user or key a lookup examines, because writes wait for it
	bytesPerInstruction = 128    // bytes of the history that a lookup searches for each instruction of its work
)

func sessionHistoryCommand(tx *Tx, args [][]byte) (Reply, error) {
	if !tx.since(VersionSessionHistory) { // CheckRequest checks the cluster version only for writes
		return nil, errNeedsVersion("session|history", VersionSessionHistory, tx.m.version)
	}
	live, f, err := tx.sessionsOfUser(args)
	if errors.Is(err, errNoSessionPolicy) && !tx.m.sessions.endings.IsEmpty() {
		err = nil // whoever has deleted the policies after a wave of logouts still needs to know its cause
	}
	if err != nil || tx.wantsView {
		return nil, err
	}
	limit := cmp.Or(f.limit, defaultHistoryLimit)
	ended, truncated := tx.findEndings(endings.Query{User: f.user}, limit, tx.endingSelector(&f, args))
	var b Builder
	b.Map(4)
	b.historySince("since", tx)
	b.BulkString("live")
	b.sessions(tx, live, limit)
	b.BulkString("ended")
	b.endings(tx, ended)
	b.BulkString("truncated")
	b.Bool(truncated || int64(len(live)) > limit)
	return b.Reply(), nil
}

// endingSelector returns a function that reports whether an entry of the history passes a filter and may be shown to the
// filter's reader.
func (tx *Tx) endingSelector(f *sessionFilter, args [][]byte) func(*endings.Entry) bool {
	reader := tx.readerOf(f)
	return func(e *endings.Entry) bool {
		db := int(e.DB)
		if e.Cause == endings.Restore { // it concerns every database
			db = f.db
		}
		switch {
		case f.db >= 0 && f.db != db, f.prefix != nil && *f.prefix != e.App && *f.prefix != e.Prefix:
			return false
		case reader == nil || reader.Unrestricted():
			return true
		}
		return slices.ContainsFunc(reader.Selectors, func(s Selector) bool {
			return (db < 0 || s.AllowsDatabase(db)) && readsAllUnder(&s, e.Prefix) && allowsCommand(&s, tx.command, args)
		})
	}
}

// readsAllUnder reports whether a selector may read every key that begins with prefix. The history has no keys to match
// a narrower pattern against.
func readsAllUnder(s *Selector, prefix string) bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(k KeyPattern) bool {
		isOpenEnded := strings.HasSuffix(k.Pattern, "*") && !strings.HasSuffix(k.Pattern, `\*`)
		return k.Read && isOpenEnded && Match([]byte(k.Pattern), []byte(prefix))
	})
}

// findEndings returns the latest entries of the history that a query and a function select, newest first. If
// truncated is true, there may be more.
func (tx *Tx) findEndings(q endings.Query, limit int64, selects func(*endings.Entry) bool) (found []endings.Entry, truncated bool) {
	s := &tx.m.sessions
	if !tx.m.keepsHistory() {
		return nil, false
	}
	visited := 0
	tx.charge(s.endings.Bytes() / bytesPerInstruction)
	for _, entries := range []iter.Seq[endings.Entry]{s.deletions.Find(q), s.endings.Find(q)} {
		for e := range entries {
			visited++
			tx.charge(visitWork)
			selected := selects(&e)
			truncated = truncated || visited > maxVisitedEndings || selected && int64(len(found)) == limit
			if truncated {
				break
			}
			if selected {
				found = append(found, e)
			}
		}
	}
	// Entries are not added in the order of their times: an expired key, for example, is removed after its deadline.
	slices.SortStableFunc(found, func(a, b endings.Entry) int { return cmp.Compare(b.At, a.At) })
	return found, truncated
}

// keyHistory adds the two map pairs with which SESSION EXPLAIN shows how the sessions on a key have ended.
func (b *Builder) keyHistory(tx *Tx, rule *session.Rule, handle session.Handle) {
	ended, _ := tx.findEndings(endings.Query{Handle: handle}, explainedEndings, func(e *endings.Entry) bool {
		isInDatabase := int(e.DB) == tx.db || e.Cause == endings.Restore
		return isInDatabase && (!e.Unlisted || e.Prefix == rule.Prefix)
	})
	b.BulkString("ended")
	b.endings(tx, ended)
	b.historySince("history-since", tx)
}

// historySince adds a map pair with the time from which the history is complete, or with nil if there is no history.
func (b *Builder) historySince(name string, tx *Tx) {
	since := cmp.Or(tx.m.sessions.endings.Since(), int64(tx.m.clock))
	b.namedInt(name, tx.m.keepsHistory(), since)
}

// endings adds an array of entries of the history.
func (b *Builder) endings(tx *Tx, all []endings.Entry) {
	b.Array(len(all))
	for _, e := range all {
		b.Map(8)
		b.namedInt("at", true, e.At)
		b.namedText("cause", true, e.Cause.String())
		b.namedText("handle", !e.Unlisted, e.Handle.String())
		b.namedText("prefix", true, e.App)
		b.namedInt("db", e.Cause != endings.Restore, int64(e.DB))
		b.namedInt("began", e.Began != 0, e.Began/1000*1000)
		b.namedText("command", e.Command != "", e.Command)
		b.namedText("by", e.By != "", e.By)
		tx.checkReply(b)
	}
}
