package fsm

import (
	"fmt"
	"math"
	"slices"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

const (
	sessionScope = "[PREFIX prefix] [DB index]"
	sessionsCost = "O(N) for a user with N sessions"
)

// foundKeys is the KeySpec of commands that find their keys in the session index. It makes connections send the
// client's ACL user with the request, for Tx.mayUse.
var foundKeys = KeySpec{Derived: true}

var sessionCommands = []Command{
	{Name: "SEEN", Arity: 2, Flags: Write | Internal, Group: "server", Since: notInRedis,
		Summary: "Records reads of sessions that a node has answered.", Syntax: "hashes", Cost: "O(N) for N keys", Run: seenCommand},
	{Name: "SESSION", Arity: -2, Group: "server", Since: notInRedis,
		Summary: "Finds and ends the sessions of users.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "CHECK", Arity: 2, Flags: ReadOnly | Admin | NoScript | NoMulti, Group: "server", Since: notInRedis,
				Summary: "Verifies the session index against a scan of all keys, and returns the number of keys in it.",
				Cost:    "O(N) for N keys", Run: sessionCheckCommand},
			{Name: "COUNT", use: managesKey, Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Counts a user's sessions.", Syntax: "user " + sessionScope, Cost: sessionsCost,
				Run: sessionCountCommand, OptionsVersion: sessionQueryVersion},
			{Name: "DROPPED", Arity: 2, Flags: ReadOnly | Admin | NoScript, Group: "server", Since: notInRedis, Version: Version4,
				Summary: "Lists the latest writes that fences and blocks have dropped, or would have under ,observe, newest first.",
				Cost:    "O(1)", Run: sessionDroppedCommand},
			{Name: "EXPLAIN", use: managesKey, Arity: 3, Flags: ReadOnly | Partial, Keys: secondKey, Group: "server", Since: notInRedis, Version: Version4,
				Summary: "Shows a key's policies, its user or why it has none, its limits, its fences, and how its sessions have ended.", Syntax: "key",
				Cost: "O(N) for a value of N bytes", Run: sessionExplainCommand},
			{Name: "HANDLE", use: managesKey, Arity: 3, Flags: ReadOnly | Fast, Keys: secondKey, Group: "server", Since: notInRedis,
				Summary: "Returns the handle that stands for a key in SESSION LIST and SESSION REVOKE.", Syntax: "key", Cost: "O(1)", Run: sessionHandleCommand},
			{Name: "HISTORY", use: managesKey, Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Lists a user's live sessions, and when and why the earlier ones have ended.", Version: VersionSessionHistory,
				Syntax: "user [LIMIT count] " + sessionScope, Cost: "O(N+M) for a user with N sessions and a history of size M",
				Run: sessionHistoryCommand},
			{Name: "LIST", use: managesKey, Arity: -3, Flags: ReadOnly | Partial | ChecksReply, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Lists a user's sessions: handle, login, last use and deadlines. LIMIT keeps only the latest logins.",
				Syntax:  "user [LIMIT count] " + sessionScope, Cost: sessionsCost, Run: sessionListCommand, OptionsVersion: sessionQueryVersion},
			{Name: "RESTORE", use: managesKey, Arity: -6, Flags: Write | DenyOOM | Dangerous | Partial | LongValue | NoScript, Keys: secondKey,
				KeyFlags: "OW update", Group: "server", Since: notInRedis, Version: restoredSessions,
				Summary: "Stores a key of a backup with what the session index knew of it, for holdfast import backup.",
				Syntax:  "key unix-time-milliseconds value record [DUMP] [REPLACE] [UNDO from to mark] [DRYRUN]", Cost: "O(N) for a value of N bytes",
				Run: sessionRestoreCommand, isDryRun: isRestoreDryRun, OptionsVersion: sessionRestoreVersion},
			{Name: "REVOKE", use: managesKey, Arity: -4, Flags: Write | Partial, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Deletes and fences a user's sessions, or one by its handle, and returns how many. BLOCK also drops the user's new sessions for a time.",
				Syntax:  "[USER user] [HANDLE handle] [EXCEPT handle] [BEFORE unix-time-milliseconds] [BLOCK duration] " + sessionScope,
				Cost:    sessionsCost, Run: sessionRevokeCommand, OptionsVersion: sessionRevokeVersion},
			{Name: "REVOKEALL", use: managesKey, Arity: -2, Flags: Write | Partial | Dangerous | NoScript | NoMulti, Keys: foundKeys, Group: "server", Since: notInRedis,
				Summary: "Deletes and fences the sessions of all users, or those that began before a time, and returns how many.",
				Syntax:  "[EXCEPT handle] [BEFORE unix-time-milliseconds] " + sessionScope, Cost: "O(N) for N sessions, in short steps",
				Run: sessionRevokeAllCommand, OptionsVersion: sessionRevokeVersion},
			{Name: "SETUSER", use: managesKey, Arity: 4, Flags: Write | Fast, Keys: secondKey, KeyFlags: "RW access update", Group: "server", Since: notInRedis,
				Summary: "Names the user of a session whose value names none; an empty user logs it out. Returns 0 if the key does not exist.",
				Syntax:  "key user", Cost: "O(log N) for N sessions", Run: sessionSetUserCommand},
			{Name: "STATS", Arity: 2, Flags: ReadOnly | Admin | NoScript, Group: "server", Since: notInRedis, Version: Version4,
				Summary: "Counts the keys, users, anonymous and unreadable values and dropped writes of each prefix.",
				Cost:    "O(N) for N policies", Run: sessionStatsCommand},
			{Name: "UNFENCE", Arity: 4, Flags: Write | Admin | NoScript, Group: "server", Since: notInRedis, Version: Version4,
				Summary: "Lifts the fence of the key with a handle, or the block of a user, and returns how many it lifted.",
				Syntax:  "<HANDLE handle | USER user>", Cost: "O(N) for a key with N fences, or for N blocks in all", Run: sessionUnfenceCommand},
		}},
}

// sessionFilter holds the parsed options by which SESSION commands select sessions.
type sessionFilter struct {
	user           session.User // the sessions' user; Nobody means any user
	handle, except *session.Handle
	prefix         *string
	db             int   // option DB; -1 means all databases
	before         int64 // option BEFORE, in Unix milliseconds; 0 means any time
	// step is the option STEP of SESSION REVOKEALL: the handle at which this step begins. It is nil without that
	// option.
	step  *session.Handle
	block int64 // option BLOCK: for how many milliseconds to block the user; 0 means no block
	limit int64 // option LIMIT: how many sessions to list at most; 0 means all

	allowsJob bool    // the option JOB is present: see sessionJobs
	job       uint64  // option JOB: the id of the job whose result is wanted, or 0 for a new revoke
	reader    *string // option AS: see ReadAs
}

var (
	errNoSessionPolicy = NewError("ERR", "no session policy is set: see POLICY PRESET")
	errSessionPrefix   = NewError("ERR", "no session policy has exactly this prefix: see POLICY LIST")
	errSessionHandle   = NewError("ERR", "a handle is 16 hexadecimal digits: see SESSION LIST and SESSION HANDLE")
	errSessionUser     = NewError("ERR", fmt.Sprintf("a user has 1 to %d bytes", scan.MaxUserBytes))
	errSessionTime     = NewError("ERR", "BEFORE takes a Unix time in milliseconds, not seconds")
	errSessionLimit    = NewError("ERR", "LIMIT takes a positive number")
	errSessionBlock    = NewError("ERR", "BLOCK takes a duration from 1ms to 10m, such as 30s")
)

// maxBlock is the longest duration of SESSION REVOKE ... BLOCK, in milliseconds. It keeps a mistake from locking a user
// out for long.
const maxBlock = 10 * 60_000

// parseSessionFilter parses option-value pairs. Each of the allowed options may occur once. Errors quote no argument,
// because it may be a session's key.
func (tx *Tx) parseSessionFilter(args [][]byte, allowed ...string) (f sessionFilter, err error) {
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
			f.user = session.UserOf(value)
			if len(value) == 0 || len(value) > scan.MaxUserBytes {
				err = errSessionUser
			}
		case "HANDLE":
			f.handle = handle(value)
		case "EXCEPT":
			f.except = handle(value)
		case "STEP":
			f.step = handle(value)
		case "LIMIT":
			f.limit, err = intArg(value)
			if err == nil && f.limit <= 0 {
				err = errSessionLimit
			}
		case "JOB":
			var id int64
			id, err = intArg(value)
			f.allowsJob, f.job = true, uint64(id)
		case "AS":
			f.reader = new(string(value))
		case "PREFIX":
			f.prefix = new(string(value))
		case "DB":
			f.db, err = tx.databaseArg(value)
		case "BLOCK":
			f.block, _ = session.ParseDuration(string(value))
			if f.block == 0 || f.block > maxBlock || tx.since(plainUnits) && session.CheckUnit(string(value)) != nil {
				err = errSessionBlock
			}
		case "BEFORE":
			const year1973 = 100_000_000_000
			f.before, err = intArg(value)
			if err == nil && f.before < year1973 {
				err = errSessionTime
			}
		}
		allowed = slices.Delete(allowed, i, i+1)
	}
	return f, err
}

// answerable returns an error if a query with this filter could silently miss sessions, because there is no matching
// policy, the client may see none of its keys, or existing keys are still being indexed.
func (tx *Tx) answerable(f *sessionFilter) error {
	switch rules := tx.m.sessionRules(); {
	case rules.Empty():
		return errNoSessionPolicy
	case f.prefix != nil && !rules.Has(*f.prefix):
		return errSessionPrefix
	case tx.since(VersionExactHistory) && hidesAllSessions(tx.user, f, rules.All()):
		return errSessionsHidden
	}
	if db := tx.incompleteIndex(f); db >= 0 {
		return NewError("TRYAGAIN", fmt.Sprintf("existing sessions are being indexed (database %d: %d%%); the command did not run",
			db, tx.m.dbs[db].sessions.Pass.Cursor/(math.MaxUint64/100+1)))
	}
	return nil
}

// incompleteIndex returns the first of the filter's databases whose index can miss sessions, or -1.
func (tx *Tx) incompleteIndex(f *sessionFilter) int {
	for db, d := range tx.m.dbs {
		if d.sessions.Pass.Incomplete && (f.db < 0 || f.db == db) {
			return db
		}
	}
	return -1
}

// mayUse reports whether the client's ACL rules let the current command use a key of a database in the given ways,
// such as "access" and "delete". With a negative db, they must allow that in all databases.
func (tx *Tx) mayUse(args [][]byte, db int, key []byte, use ...string) bool {
	return tx.user == nil || tx.user.Unrestricted() || slices.ContainsFunc(tx.user.Selectors, func(s Selector) bool {
		return s.AllowsDatabase(db) && allowsCommand(&s, tx.command, args) && (s.AllKeys || s.AllowsKey(key, use))
	})
}

// appendIfSelected appends the session of record r to found if the session is alive, passes the filter, and has a key
// that the client may read.
func (tx *Tx) appendIfSelected(found []liveSession, f *sessionFilter, args [][]byte, db int, r session.Record) []liveSession {
	switch {
	case r.Has(session.Foreign),
		f.db >= 0 && f.db != db,
		f.handle != nil && *f.handle != r.Handle,
		f.except != nil && *f.except == r.Handle,
		f.before != 0 && !r.BeganBefore(f.before, int64(tx.now)):
		return found
	}
	s, ok := tx.live(db, r)
	if ok && (f.prefix == nil || *f.prefix == s.rule.App || *f.prefix == s.rule.Prefix) && tx.mayUse(args, db, s.slot.keyBytes(), "access") {
		return append(found, s)
	}
	return found
}

// findSessions returns the sessions that pass a filter, which must name a user or a handle.
func (tx *Tx) findSessions(f sessionFilter, args [][]byte) (found []liveSession, err error) {
	if err := tx.answerable(&f); err != nil {
		return nil, err
	}
	if f.handle == nil {
		found = make([]liveSession, 0, tx.m.countRecords(f.user, math.MaxInt))
	}
	for db, d := range tx.m.dbs {
		if f.handle == nil {
			for r := range d.sessions.Of(f.user) {
				found = tx.appendIfSelected(found, &f, args, db, r)
			}
			continue
		}
		for r := range d.sessions.From(*f.handle) {
			if r.Handle != *f.handle {
				break
			}
			if f.user == session.Nobody || f.user == r.User {
				found = tx.appendIfSelected(found, &f, args, db, r)
			}
		}
	}
	return found, nil
}

// sessionTimes is the number of map pairs that Builder.sessionTimes adds.
const sessionTimes = 5

// sessionTimes adds the map pairs that say when a session began, was last used and ends. If exists is false, all values
// but the key's own deadline are nil.
func (b *Builder) sessionTimes(m *Machine, s liveSession, exists bool) {
	seen, deadline := max(s.Began, int64(s.slot.used)*1000-int64(m.setBack)), int64(s.slot.deadline)
	idleEnd := deadline
	if s.Limit != session.Idle {
		idleEnd = max(deadline, s.rule.IdleEnd(seen))
	}
	b.namedInt("began", exists, s.Began)
	isUnused := s.Adopted && seen <= s.Began && m.since(VersionExactHistory) // no use was recorded since the policy found it
	b.namedInt("seen", exists && !isUnused, seen)
	b.namedInt("expires", deadline != 0, deadline)
	b.namedInt("lifetime-end", exists && s.rule.Lifetime != 0, s.Began+s.rule.Lifetime)
	b.namedInt("idle-end", exists && s.rule.Idle != 0, idleEnd)
}

// namedInt adds a map pair with the given name and the value n, or with a nil value if the boolean argument is false.
func (b *Builder) namedInt(name string, there bool, n int64) {
	b.BulkString(name)
	b.known(n, there)
}

// namedText adds a map pair with the given name and text, or with a nil value if the boolean argument is false.
func (b *Builder) namedText(name string, there bool, text string) {
	b.BulkString(name)
	if there {
		b.BulkString(text)
	} else {
		b.Nil()
	}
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
	tx.trackSession(tx.db, args[2], 0)
	k, user := &tx.m.sessions.keys[0], session.UserOf(args[3])
	if k.rule.IsGuest(args[3]) {
		user = session.Nobody
	}
	k.now = k.was
	k.old, k.indexed = tx.m.dbs[tx.db].sessions.Get(k.identify())
	if user != session.Nobody && user != k.old.User { // also for a missing key, which shows that a login was dropped
		tx.m.noteLogin(k, args[3])
	}
	if k.now.missing() {
		return Int(0), nil
	}
	if k.old.User != session.Nobody && !k.old.Named && !k.old.Unreadable {
		if user != k.old.User {
			return nil, NewError("ERR", "the value of the session names another user")
		}
		return Int(1), nil
	}
	tx.nextRecord(k, nil, 0)
	k.next.Name(user, int64(tx.now))
	if tx.since(classifiedSessions) { // naming a user can decide whether the key counts as a session
		found := findUser(&tx.m.sessions.scanner, k.rule, &k.now)
		tx.charge(found.Work / scanShare)
		k.next.Classify(k.rule, found, int64(tx.now))
	}
	k.found.User = args[3]
	if tx.since(VersionDescent) {
		k.mark = tx.markOf(k.rule, &k.now)
	}
	if tx.drops(k, 0) {
		tx.releaseIDForLogin(k)
	} else {
		tx.sessionUsed(k, 0)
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
