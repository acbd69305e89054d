package fsm

import (
	"cmp"
	"errors"
	"iter"
	"slices"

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
	rules := tx.m.sessionRules().All()
	isRestricted := tx.since(VersionExactHistory) && hidesSomeSessions(tx.readerOf(&f), &f, rules, tx.command, args)
	var b Builder
	b.mapWithCaveat(4, isRestricted)
	b.historySince("since", tx, f.rulesInScope(rules))
	b.BulkString("live")
	b.sessions(tx, live, limit)
	b.BulkString("ended")
	b.endings(tx, ended)
	b.BulkString("truncated")
	b.Bool(truncated || int64(len(live)) > limit)
	if isRestricted {
		b.BulkString("restricted")
		b.Bool(true)
	}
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

// findEndings returns the latest entries of the history that a query and a function select, newest first. If
// truncated is true, there may be more.
func (tx *Tx) findEndings(q endings.Query, limit int64, selects func(*endings.Entry) bool) (found []endings.Entry, truncated bool) {
	s := &tx.m.sessions
	if !tx.m.keepsHistory() {
		return nil, false
	}
	tx.charge(s.endings.Bytes() / bytesPerInstruction)
	sources := s.endings.Find(q)
	sources[0] = concat(s.deletions.Find(q), sources[0])
	var notes []endings.Entry
	visited := 0
	for _, entries := range sources {
		room := limit
		for e := range entries {
			visited++
			tx.charge(visitWork)
			selected := selects(&e)
			if visited > maxVisitedEndings || selected && room == 0 && e.Cause != endings.Continued {
				truncated = true
				break
			}
			switch {
			case !selected:
			case e.Cause == endings.Continued:
				notes = append(notes, e)
			default:
				found = append(found, e)
				room--
			}
		}
	}
	// Entries are not added in the order of their times: an expired key, for example, is removed after its deadline.
	slices.SortStableFunc(found, func(a, b endings.Entry) int { return cmp.Compare(b.At, a.At) })
	correctLogouts(found, notes)
	return found[:min(limit, int64(len(found)))], truncated || int64(len(found)) > limit
}

func concat(first, second iter.Seq[endings.Entry]) iter.Seq[endings.Entry] {
	return func(yield func(endings.Entry) bool) {
		for _, entries := range []iter.Seq[endings.Entry]{first, second} {
			for e := range entries {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// correctLogouts gives the cause NewID to each logout that a note Continued follows, with no other ending of the session between
// them. found has the newest entry first.
func correctLogouts(found, notes []endings.Entry) {
	type place struct {
		user   uint64
		handle session.Handle
		db     uint8
	}
	pending := map[place][]int64{}
	for _, note := range notes {
		at := place{note.User, note.Handle, note.DB}
		pending[at] = append(pending[at], note.At)
	}
	for i := range found {
		e := &found[i]
		at := place{e.User, e.Handle, e.DB}
		count := len(pending[at])
		if count == 0 || e.Cause >= endings.Counted {
			continue
		}
		pending[at] = slices.DeleteFunc(pending[at], func(noted int64) bool { return noted >= e.At })
		if len(pending[at]) < count && e.Cause == endings.Logout {
			e.Cause, e.MayBeNewID = endings.NewID, false
		}
	}
}

// keyHistory adds the two map pairs with which SESSION EXPLAIN shows how the sessions on a key have ended.
func (b *Builder) keyHistory(tx *Tx, rule *session.Rule, handle session.Handle) {
	ended, _ := tx.findEndings(endings.Query{Handle: handle}, explainedEndings, func(e *endings.Entry) bool {
		isInDatabase := int(e.DB) == tx.db || e.Cause == endings.Restore
		return isInDatabase && (!e.Unlisted || e.Prefix == rule.Prefix)
	})
	b.BulkString("ended")
	b.endings(tx, ended)
	b.historySince("history-since", tx, []*session.Rule{rule})
}

// historySince adds a map pair with the time after which the history is complete for some rules, or with nil if there is no history.
func (b *Builder) historySince(name string, tx *Tx, rules []*session.Rule) {
	since := cmp.Or(tx.m.sessions.endings.Since(), int64(tx.m.clock))
	if tx.since(VersionExactHistory) {
		since = max(since, tx.coveredSince(rules))
	}
	b.namedInt(name, tx.m.keepsHistory(), since)
}

// coveredSince returns from which Unix time on all endings under some rules were recorded. That is the present if they are not
// being recorded.
func (tx *Tx) coveredSince(rules []*session.Rule) (since int64) {
	for _, rule := range rules {
		at, isCovered := tx.m.sessions.endings.Covers(rule.Prefix)
		switch {
		case rule.Exempt:
		case !isCovered || rule == &noRule:
			return int64(tx.now)
		default:
			since = max(since, at-int64(tx.m.setBack), 1)
		}
	}
	return cmp.Or(since, int64(tx.now))
}

// endings adds an array of entries of the history.
func (b *Builder) endings(tx *Tx, all []endings.Entry) {
	b.Array(len(all))
	for _, e := range all {
		b.mapWithCaveat(8, e.Until != 0 || e.MayBeNewID)
		b.namedInt("at", true, e.At)
		b.namedText("cause", true, e.Cause.String())
		b.namedText("handle", !e.Unlisted, e.Handle.String())
		b.namedText("prefix", true, e.App)
		b.namedInt("db", e.Cause != endings.Restore, int64(e.DB))
		b.namedInt("began", e.Began != 0, e.Began/1000*1000)
		b.namedText("command", e.Command != "", e.Command)
		b.namedText("by", e.By != "", e.By)
		switch {
		case e.Until != 0:
			b.namedInt("until", true, e.Until)
		case e.MayBeNewID:
			b.namedText("guess", true, endings.NewID.String())
		}
		tx.checkReply(b)
	}
}
