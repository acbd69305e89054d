package fsm

import (
	"cmp"
	"math"
	"slices"
)

func (c *Command) isSessionQuery() bool {
	return c.Container == "SESSION" && (c.Name == "LIST" || c.Name == "COUNT" || c.Name == "HISTORY")
}

func sessionQueryVersion(args [][]byte) Version {
	if len(args) > 3 && (hasOption(args[3:], "AS") || hasOption(args[3:], "LIMIT")) {
		return VersionSessionJobs
	}
	return 0
}

// parseSessionQuery parses the user and the options of SESSION LIST, COUNT or HISTORY.
func (tx *Tx) parseSessionQuery(args [][]byte) (sessionFilter, error) {
	options := []string{"USER", "PREFIX", "DB"}
	// A read changes nothing, so it may have the options even at a node that has yet to apply the version's rise.
	if tx.readOnly || tx.since(VersionSessionJobs) {
		options = append(options, "AS")
		if !is(args[1], "COUNT") {
			options = append(options, "LIMIT")
		}
	}
	return tx.parseSessionFilter(slices.Concat([][]byte{[]byte("USER")}, args[2:]), options...)
}

// sessionsOfUser returns the live sessions that a SESSION LIST, COUNT or HISTORY selects, and its options. If they are too many to
// visit under the machine's lock and the Tx allows it, it sets Tx.wantsView instead, and the handler's reply is
// discarded.
func (tx *Tx) sessionsOfUser(args [][]byte) (found []liveSession, f sessionFilter, err error) {
	f, err = tx.parseSessionQuery(args)
	if err != nil {
		return nil, f, err
	}
	if tx.offersView && tx.script == nil && tx.m.hasManySessions(f.user) {
		tx.wantsView = true
		return nil, f, nil
	}
	client := tx.user
	defer func() { tx.user = client }()
	tx.user = tx.readerOf(&f)
	found, err = tx.findSessions(f, args)
	return found, f, err
}

// readerOf returns the ACL user whose permissions limit a query, or nil if none do.
func (tx *Tx) readerOf(f *sessionFilter) *User {
	if f.reader != nil && tx.user == nil { // the option must not widen the permissions of a request in the log
		return tx.m.userNamed(*f.reader)
	}
	return tx.user
}

func sessionCountCommand(tx *Tx, args [][]byte) (Reply, error) {
	found, _, err := tx.sessionsOfUser(args)
	if err != nil {
		return nil, err
	}
	return Int(int64(len(found))), nil
}

func sessionListCommand(tx *Tx, args [][]byte) (Reply, error) {
	found, f, err := tx.sessionsOfUser(args)
	if err != nil {
		return nil, err
	}
	var b Builder
	b.sessions(tx, found, cmp.Or(f.limit, math.MaxInt64))
	return b.Reply(), nil
}

// sessions adds an array of the sessions with the latest logins, at most limit and the oldest first.
func (b *Builder) sessions(tx *Tx, found []liveSession, limit int64) {
	order := byLogin(found)
	order = order[max(0, int64(len(order))-limit):]
	const usualBytes = 200 // of one session in the reply; growing a long reply would leave several times its size as garbage
	b.buf = slices.Grow(b.buf, max(0, min(usualBytes*len(order), tx.maxReplyBytes())))
	b.Array(len(order))
	for _, i := range order {
		s := found[i]
		predates := s.Adopted && tx.m.since(shownAdoption)
		b.mapWithCaveat(3+sessionTimes, predates)
		b.namedText("handle", true, s.Handle.String())
		b.namedText("prefix", true, s.rule.App)
		b.namedInt("db", true, int64(s.db))
		b.sessionTimes(tx.m, s, true)
		b.predatesPolicy(predates)
		tx.checkReply(b)
	}
}

// predatesPolicy adds the map pair which says that a session's login was not observed. It does nothing if its argument is false.
func (b *Builder) predatesPolicy(applies bool) {
	if applies {
		b.BulkString("predates-policy")
		b.Bool(true)
	}
}

// byLogin returns the indexes of the sessions in the order of their logins. Sorting the sessions themselves takes
// several times as long, because they are large.
func byLogin(sessions []liveSession) []int {
	order := make([]int, len(sessions))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(sessions[a].Began, sessions[b].Began), cmp.Compare(a, b))
	})
	return order
}
