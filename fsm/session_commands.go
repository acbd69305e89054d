package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

const (
	sessionScope = "[PREFIX prefix] [DB index]"
	sessionsCost = "O(N) where N is the number of the user's sessions"
)

// foundKeys makes connections send the client's ACL user along, for Tx.mayUse.
var foundKeys = KeySpec{Derived: true}

var sessionCommands = []Command{
	{Name: "SEEN", Arity: 2, Flags: Write | Internal, Group: "server", Since: notInRedis,
		Summary: "Records reads of sessions that a node has answered.", Syntax: "hashes", Cost: "O(N) where N is the number of keys", Run: seenCommand},
	{Name: "SESSION", Arity: -2, Group: "server", Since: notInRedis,
		Summary: "Finds and ends the sessions of users.", Cost: "Depends on subcommand.", Subcommands: []Command{
			{Name: "CHECK", Arity: 2, Flags: ReadOnly | Admin | NoScript | NoMulti, Group: "server", Since: notInRedis,
				Summary: "Verifies the session index against a scan of all keys, and returns the number of keys in it.",
				Cost:    "O(N) where N is the number of keys", Run: sessionCheckCommand},
			{Name: "COUNT", Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Counts a user's sessions.", Syntax: "user " + sessionScope, Cost: sessionsCost, Run: sessionCountCommand},
			{Name: "HANDLE", Arity: 3, Flags: ReadOnly | Fast, Keys: secondKey, Group: "server", Since: notInRedis,
				Summary: "Returns the handle that stands for a key in SESSION LIST and SESSION REVOKE.", Syntax: "key", Cost: "O(1)", Run: sessionHandleCommand},
			{Name: "LIST", Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Lists a user's sessions: handle, login, last use and deadlines.", Syntax: "user " + sessionScope, Cost: sessionsCost, Run: sessionListCommand},
			{Name: "REVOKE", Arity: -4, Flags: Write | Partial, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Deletes and fences a user's sessions, or one by its handle, and returns how many.",
				Syntax:  "[USER user] [HANDLE handle] [EXCEPT handle] [BEFORE unix-time-milliseconds] " + sessionScope, Cost: sessionsCost, Run: sessionRevokeCommand},
			{Name: "REVOKEALL", Arity: -2, Flags: Write | Partial | Dangerous | NoScript | NoMulti, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Deletes and fences the sessions of all users, or those that began before a time, and returns how many.",
				Syntax:  "[EXCEPT handle] [BEFORE unix-time-milliseconds] " + sessionScope, Cost: "O(N) where N is the number of sessions, in short steps", Run: sessionRevokeAllCommand},
			{Name: "SETUSER", Arity: 4, Flags: Write | Fast, Keys: secondKey, KeyFlags: "RW access update", Group: "server", Since: notInRedis,
				Summary: "Names the user of a session whose value names none; an empty user logs it out. Returns 0 if the key does not exist.",
				Syntax:  "key user", Cost: "O(log N) where N is the number of sessions", Run: sessionSetUserCommand},
		}},
}

// sessionFilter selects sessions.
type sessionFilter struct {
	user           session.User // Nobody selects by the other fields alone
	handle, except *session.Handle
	prefix         *string
	db             int   // -1 means all
	before         int64 // 0 means any time
	step           *session.Handle
}

var (
	errNoSessionPolicy = NewError("ERR", "no session policy is set: see POLICY PRESET")
	errSessionPrefix   = NewError("ERR", "no session policy has exactly this prefix: see POLICY LIST")
	errSessionHandle   = NewError("ERR", "a handle is 16 hexadecimal digits: see SESSION LIST and SESSION HANDLE")
	errSessionUser     = NewError("ERR", fmt.Sprintf("a user has 1 to %d bytes", scan.MaxUserBytes))
	errSessionTime     = NewError("ERR", "BEFORE takes a Unix time in milliseconds, not seconds")
)

// parseSessionFilter reads pairs of an option and its value. Each of the allowed options may occur once. Errors repeat no
// argument, since it may be a key.
func parseSessionFilter(args [][]byte, allowed ...string) (f sessionFilter, err error) {
	f.db = -1
	handle := func(arg []byte) *session.Handle {
		h, ok := session.ParseHandle(arg)
		if !ok {
			err = errSessionHandle
		}
		return &h
	}
	for ; len(args) > 0 && err == nil; args = args[2:] {
		i := slices.IndexFunc(allowed, func(option string) bool { return is(args[0], option) })
		if i < 0 || len(args) < 2 {
			return f, ErrSyntax
		}
		switch value := args[1]; allowed[i] {
		case "USER":
			if f.user = session.UserOf(value); len(value) == 0 || len(value) > scan.MaxUserBytes {
				err = errSessionUser
			}
		case "HANDLE":
			f.handle = handle(value)
		case "EXCEPT":
			f.except = handle(value)
		case "STEP":
			f.step = handle(value)
		case "PREFIX":
			f.prefix = new(string(value))
		case "DB":
			f.db, err = databaseArg(value)
		case "BEFORE":
			const year1973 = 100_000_000_000
			if f.before, err = intArg(value); err == nil && f.before < year1973 {
				err = errSessionTime
			}
		}
		allowed = slices.Delete(allowed, i, i+1)
	}
	return f, err
}

// answerable returns an error if an answer for a filter could silently lack sessions.
func (tx *Tx) answerable(f *sessionFilter) error {
	switch rules := tx.m.sessionRules(); {
	case rules.Empty():
		return errNoSessionPolicy
	case f.prefix != nil && !rules.Has(*f.prefix):
		return errSessionPrefix
	}
	for db, d := range tx.m.dbs {
		if pass := d.sessions.Pass; pass.Incomplete && (f.db < 0 || f.db == db) {
			return NewError("TRYAGAIN", fmt.Sprintf("existing sessions are being indexed (database %d: %d%%); the command did not run",
				db, pass.Cursor/(math.MaxUint64/100+1)))
		}
	}
	return nil
}

// mayUse reports whether the client's ACL rules allow a use of a key in the present command.
func (tx *Tx) mayUse(args [][]byte, key []byte, use ...string) bool {
	return tx.user == nil || tx.user.Unrestricted() || slices.ContainsFunc(tx.user.Selectors, func(s Selector) bool {
		return allowsCommand(&s, tx.command, args) && (s.AllKeys || s.AllowsKey(key, use))
	})
}

// selects appends a record to found if it passes the filter and the client may read its key.
func (tx *Tx) selects(found []liveSession, f *sessionFilter, args [][]byte, db int, r session.Record) []liveSession {
	if f.db >= 0 && f.db != db || f.handle != nil && *f.handle != r.Handle || f.except != nil && *f.except == r.Handle ||
		f.before != 0 && !r.BeganBefore(f.before, int64(tx.now)) {
		return found
	}
	s, ok := tx.live(db, r)
	if ok && (f.prefix == nil || *f.prefix == s.rule.App || *f.prefix == s.rule.Prefix) && tx.mayUse(args, s.slot.keyBytes(), "access") {
		return append(found, s)
	}
	return found
}

// findSessions returns the sessions of a filter that has a user or a handle.
func (tx *Tx) findSessions(f sessionFilter, args [][]byte) (found []liveSession, err error) {
	if err := tx.answerable(&f); err != nil {
		return nil, err
	}
	for db, d := range tx.m.dbs {
		if f.handle == nil {
			for r := range d.sessions.Of(f.user) {
				found = tx.selects(found, &f, args, db, r)
			}
			continue
		}
		for r := range d.sessions.From(*f.handle) {
			if r.Handle != *f.handle {
				break
			}
			if f.user == session.Nobody || f.user == r.User {
				found = tx.selects(found, &f, args, db, r)
			}
		}
	}
	return found, nil
}

func (tx *Tx) sessionsOfUser(args [][]byte) ([]liveSession, error) {
	f, err := parseSessionFilter(slices.Concat([][]byte{[]byte("USER")}, args[2:]), "USER", "PREFIX", "DB")
	if err != nil {
		return nil, err
	}
	return tx.findSessions(f, args)
}

func sessionCountCommand(tx *Tx, args [][]byte) (Reply, error) {
	found, err := tx.sessionsOfUser(args)
	if err != nil {
		return nil, err
	}
	return Int(int64(len(found))), nil
}

func sessionListCommand(tx *Tx, args [][]byte) (Reply, error) {
	found, err := tx.sessionsOfUser(args)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(found, func(a, b liveSession) int { return cmp.Compare(a.Began, b.Began) })
	var b Builder
	number := func(name string, there bool, n int64) {
		if b.BulkString(name); there {
			b.Int(n)
		} else {
			b.Nil()
		}
	}
	b.Array(len(found))
	for _, s := range found {
		seen, deadline := max(s.Began, int64(s.slot.used)*1000-int64(tx.m.setBack)), int64(s.slot.deadline)
		idleEnd := deadline
		if s.Limit != session.Idle {
			idleEnd = max(deadline, s.rule.IdleEnd(seen))
		}
		b.Map(8)
		for _, text := range []string{"handle", s.Handle.String(), "prefix", s.rule.App} {
			b.BulkString(text)
		}
		number("db", true, int64(s.db))
		number("began", true, s.Began)
		number("seen", true, seen)
		number("expires", deadline != 0, deadline)
		number("lifetime-end", s.rule.Lifetime != 0, s.Began+s.rule.Lifetime)
		number("idle-end", s.rule.Idle != 0, idleEnd)
		tx.checkReply(&b)
	}
	return b.Reply(), nil
}

func sessionRevokeCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := parseSessionFilter(args[2:], "USER", "HANDLE", "EXCEPT", "BEFORE", "PREFIX", "DB")
	if err != nil {
		return nil, err
	}
	if f.user == session.Nobody && f.handle == nil {
		return nil, NewError("ERR", "USER or HANDLE is required; SESSION REVOKEALL ends the sessions of all users")
	}
	found, err := tx.findSessions(f, args)
	if err == nil {
		err = tx.revoke(found, args)
	}
	if err != nil {
		return nil, err
	}
	return Int(int64(len(found))), nil
}

// revoke ends all of the sessions, or none if the client may not delete one.
func (tx *Tx) revoke(sessions []liveSession, args [][]byte) error {
	for _, s := range sessions {
		if !tx.mayUse(args, s.slot.keyBytes(), "access", "delete") {
			return NewError("NOPERM", "this user has no permissions to delete session "+s.Handle.String())
		}
	}
	tx.charge(3 * sessionWork * len(sessions))
	for _, s := range sessions {
		tx.m.endSession(s.db, s.rule, s.Record, s.slot)
	}
	return nil
}

// revokeStep is how many records of each database a step of REVOKEALL visits.
const revokeStep = 1024

// sessionRevokeAllCommand also ends unreadable sessions, since somebody may be logged in. Connections send it in steps,
// with the option STEP and a handle to begin at; the reply is then "ended before next", where next is - at the end, and
// before is the value of BEFORE for the further steps.
func sessionRevokeAllCommand(tx *Tx, args [][]byte) (Reply, error) {
	f, err := parseSessionFilter(args[2:], "STEP", "EXCEPT", "BEFORE", "PREFIX", "DB")
	if err == nil {
		err = tx.answerable(&f)
	}
	if err != nil {
		return nil, err
	}
	if now := int64(tx.now); f.before == 0 || f.before > now {
		f.before = now + 1
	}
	var found []liveSession
	var next *session.Handle // one range for all databases, so that a SWAPDB between steps hides nothing
	for db, d := range tx.m.dbs {
		visited := 0
		for r := range d.sessions.From(*cmp.Or(f.step, new(session.Handle))) {
			if next != nil && r.Handle >= *next {
				break
			}
			if visited++; f.step != nil && visited > revokeStep && r.Handle > *f.step {
				next = new(r.Handle)
				break
			}
			if tx.charge(visitWork); r.User != session.Nobody || r.Unreadable {
				found = tx.selects(found, &f, args, db, r)
			}
		}
	}
	if err := tx.revoke(found, args); err != nil {
		return nil, err
	}
	if f.step == nil {
		return Int(int64(len(found))), nil
	}
	words := []string{strconv.Itoa(len(found)), strconv.FormatInt(f.before, 10), "-"}
	if next != nil {
		words[2] = next.String()
	}
	return Status(strings.Join(words, " ")), nil
}

func sessionHandleCommand(_ *Tx, args [][]byte) (Reply, error) {
	return BulkString(session.HandleOf(args[2]).String()), nil
}

func sessionSetUserCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args[3]) > scan.MaxUserBytes {
		return nil, errSessionUser
	}
	if tx.m.ruleOf(view(args[2])) == nil {
		return nil, NewError("ERR", "no session policy applies to the key: see POLICY TEST")
	}
	defer tx.m.sessions.endCommand()
	tx.watchSession(tx.db, args[2], 0)
	k, user := &tx.m.sessions.keys[0], session.UserOf(args[3])
	if k.now = k.was; k.now.missing() {
		return Int(0), nil
	}
	k.old, k.indexed = tx.m.dbs[tx.db].sessions.Get(k.identify())
	if k.old.User != session.Nobody && !k.old.Named && !k.old.Unreadable {
		if user != k.old.User {
			return nil, NewError("ERR", "the value of the session names another user")
		}
		return Int(1), nil
	}
	tx.nextRecord(k, nil, 0)
	if k.next.Name(user, int64(tx.now)); tx.isLate(k) {
		tx.m.tally(&tx.m.sessions.totals.Dropped)
	} else {
		tx.sessionUsed(k)
	}
	return Int(1), nil
}

func sessionCheckCommand(tx *Tx, _ [][]byte) (Reply, error) {
	checked, err := tx.checkSessions()
	if err != nil {
		return nil, NewError("ERR", err.Error())
	}
	return Int(int64(checked)), nil
}
