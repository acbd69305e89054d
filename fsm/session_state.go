package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"holdfast/fsm/internal/endings"
	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// sessionState is the replicated state of session policies, apart from the session index, which each database holds.
type sessionState struct {
	fences session.Fences // the fences of all keys, with times on the clock that is never set back (state.steady)
	// tick is the log's clock, in units of passTick, at the last step of the reindexing pass that follows a policy
	// change. It is valid only while that pass runs.
	tick Millis

	blocks      session.Fences // blocked users: see Machine.block
	revocations session.Revocations
	// lastFencingToken is the highest fencing token issued so far: see session.Fence.
	lastFencingToken uint64
	history          session.History

	endings   endings.Log       // how users' sessions have ended, for SESSION HISTORY
	deletions endings.Deletions // the latest deletions, which enter that log once their cause is final

	sessionTools
}

// sessionTools holds the session data that is not replicated: it is derived from the state, or local to the node.
type sessionTools struct {
	rules   replaceable[session.Rules] // compiled from state.policyList; nil until they are first compiled
	on      bool                       // whether there has ever been a session rule or index; while false, commands skip all session work
	scanner scan.Scanner
	user    []byte       // the memory of sessionKey.keepUser
	keys    []sessionKey // the current command's keys that session policies concern
	holds   bool         // a fence may drop the current write, so its notifications are queued in the field held
	held    []notification
	reads   readNotes
	totals  SessionTotals

	lastRead atomic.Uint32 // time of the newest session read in sessionTools.reads, in the unit of slot.used
}

var (
	noRules = session.Compile(nil)
	noRule  session.Rule // stands in for the rule of a key that has none; never modified
)

// sessionRules returns the current session rules, never nil. It takes no lock.
func (m *Machine) sessionRules() *session.Rules { return cmp.Or(m.sessions.rules.Load(), noRules) }

// compileRules compiles the session policies among all, by the rules of the state's cluster version.
func (s *state) compileRules(all policies) *session.Rules {
	switch {
	case s.version < VersionUnread:
		return session.CompileV7(all.ofSessions())
	case s.version < emptyValues:
		return session.CompileV8(all.ofSessions())
	}
	return session.Compile(all.ofSessions())
}

// SessionTotals count events since the process started.
type SessionTotals struct {
	Logins  uint64 // how often a user was logged in on a key
	Endings uint64 // how often a user's session on a key has ended, not counting flushes
	Dropped uint64 // writes that a fence or a user block has dropped

	ByCause EndingCounts // Endings by cause, together with the sessions that were flushed, renamed or moved
}

// SessionCounts describe the keys under session policies.
type SessionCounts struct {
	Keys       int
	Sessions   int // number of keys that name a user
	Users      int // distinct users, counted separately in each database
	Unreadable int
	Fences     int
	Bytes      int  // accounted memory of the session indexes, fences and user blocks
	Indexing   int  // databases in which the reindexing pass after a policy change is still running
	HasPolicy  bool // a session policy is set; without one, no session is counted
	SessionTotals
}

func (m *Machine) sessionCounts() SessionCounts {
	c := SessionCounts{Fences: m.sessions.fences.Active(), Bytes: m.sessionBytes(), SessionTotals: m.sessions.totals}
	c.HasPolicy = !m.sessionRules().Empty()
	for _, d := range m.dbs {
		keys, sessions, users, unreadable := d.sessions.Counts()
		c.Keys += keys
		c.Sessions += sessions
		c.Users += users
		c.Unreadable += unreadable
		if d.sessions.Pass.Running {
			c.Indexing++
		}
	}
	return c
}

// tally increments a counter of SessionTotals, and records the inverse in the rollback log.
func (m *Machine) tally(total *uint64) {
	*total++
	m.rollback.add(func() { *total-- })
}

func (m *Machine) sessionBytes() (bytes int) {
	if !m.sessions.on {
		return 0
	}
	for _, d := range m.dbs {
		bytes += d.sessions.Bytes()
	}
	return bytes + m.sessions.fences.Bytes() + m.sessions.blocks.Bytes() + m.sessions.revocations.Bytes()
}

const sessionsAux = "holdfast-sessions:"

// sessionsPart is the element of the package-level table named parts that snapshots and restores sessionState and the
// session indexes. Its AUX fields have the suffixes "tick", "mark" (the last fencing token), "history", "eviction",
// "habits", "fences", "blocks", "revocations", "endings", "deletions", "successions", and the number of each database that has an
// index. Fences, blocks, revocations, endings and indexes are written in pieces, so their fields can repeat.
var sessionsPart = part{
	aux: sessionsAux,
	freeze: func(s *state) frozenPart {
		tick := s.sessions.tick
		token := s.sessions.lastFencingToken
		history := s.sessions.history.Encode()
		eviction := s.sessions.history.EncodeEviction()
		habits := s.sessions.history.EncodeHabits()
		revocations := s.sessions.revocations.Freeze()
		fences := s.sessions.fences.Freeze()
		blocks := s.sessions.blocks.Freeze()
		ended := s.sessions.endings.Frozen()
		deletions := s.sessions.deletions.Encode()
		successions := s.sessions.deletions.EncodeSuccessions()
		indexes := make([]func(func([]byte)), len(s.dbs))
		running := false
		for db, d := range s.dbs {
			indexes[db] = d.sessions.Freeze()
			running = running || d.sessions.Pass.Running
		}
		return func(write func(suffix, value string)) {
			if running {
				write("tick", strconv.FormatInt(int64(tick), 10))
			}
			if token != 0 {
				write("mark", strconv.FormatUint(token, 10))
			}
			if history != nil {
				write("history", string(history))
			}
			if eviction != nil {
				write("eviction", string(eviction))
			}
			if habits != nil {
				write("habits", string(habits))
			}
			fences(func(piece []byte) { write("fences", string(piece)) })
			blocks(func(piece []byte) { write("blocks", string(piece)) })
			revocations(func(piece []byte) { write("revocations", string(piece)) })
			ended.Encode(func(piece []byte) { write("endings", string(piece)) })
			if deletions != nil {
				write("deletions", string(deletions))
			}
			if successions != nil {
				write("successions", string(successions))
			}
			for db, index := range indexes {
				index(func(piece []byte) { write(strconv.Itoa(db), string(piece)) })
			}
		}
	},
	decode: func(r *restorer, suffix string, data []byte) error {
		switch suffix {
		case "tick":
			tick, err := strconv.ParseInt(string(data), 10, 64)
			r.sessions.tick = Millis(tick)
			return err
		case "mark":
			token, err := strconv.ParseUint(string(data), 10, 64)
			r.sessions.lastFencingToken = token
			return err
		case "history":
			return r.sessions.history.Decode(data)
		case "eviction":
			return r.sessions.history.DecodeEviction(data)
		case "habits":
			return r.sessions.history.DecodeHabits(data)
		case "revocations":
			return r.sessions.revocations.Decode(data)
		case "endings":
			return r.sessions.endings.Decode(data)
		case "deletions":
			return r.sessions.deletions.Decode(data)
		case "successions":
			return r.sessions.deletions.DecodeSuccessions(data)
		case "blocks":
			return r.sessions.blocks.Decode(data)
		case "fences":
			return r.sessions.fences.Decode(data)
		}
		db, err := strconv.Atoi(suffix)
		if err != nil || db < 0 || db >= len(r.dbs) {
			return ErrUnsupported
		}
		if r.checksOnly {
			return nil
		}
		return session.Loader{Index: &r.dbs[db].sessions}.Decode(data)
	},
	adopt: func(to *Machine, from *state) {
		rules := from.compileRules(*from.policyList.Load())
		to.sessions.tick = from.sessions.tick
		to.sessions.lastFencingToken = from.sessions.lastFencingToken
		to.sessions.history = from.sessions.history
		to.sessions.endings = from.sessions.endings
		to.sessions.deletions = from.sessions.deletions
		to.sessions.fences = from.sessions.fences
		to.sessions.blocks = from.sessions.blocks
		to.sessions.revocations = from.sessions.revocations
		to.sessions.rules.set(nil, rules)
		to.sessions.on = !rules.Empty() || to.sessions.fences.Len() > 0 || to.passRuns() ||
			// An index can still hold scheduled checks of CAP (the limit on a user's sessions) after that policy is
			// deleted.
			slices.ContainsFunc(to.dbs, func(d *database) bool { return d.sessions.Bytes() > 0 })
	},
}

func (m *Machine) ruleOf(key string) *session.Rule { return m.sessionRules().Match(key) }

func idOf(s *slot) session.ID {
	return session.ID{Handle: session.HandleOf(s.keyBytes()), Hash: s.hash}
}

// withHash returns the slots whose keys have the given hash: nearly always one or none. They are valid until the
// keyspace changes.
func (k *keyspace) withHash(hash uint64) []slot {
	b := k.directory[k.index(hash)]
	first := b.first(hash)
	end := first
	for end < len(b.slots) && b.slots[end].hash == hash {
		end++
	}
	return b.slots[first:end]
}

// slotOf returns the slot of the key that a session.ID identifies, or an empty slot if there is none.
func (d *database) slotOf(id session.ID) slot {
	slots := d.keys.withHash(id.Hash)
	for i := range slots {
		if len(slots) == 1 || idOf(&slots[i]) == id {
			return slots[i]
		}
	}
	return slot{}
}

// scanner returns a scanner for session values: the machine's own, or a new one in a read, because reads run
// concurrently.
func (tx *Tx) scanner() *scan.Scanner {
	if tx.readOnly {
		return new(scan.Scanner)
	}
	return &tx.m.sessions.scanner
}

// findUser scans a key's value for the user at the rule's path. It ignores the deadlines of hash fields, because the
// index is updated only when expired fields are reaped.
func findUser(scanner *scan.Scanner, rule *session.Rule, s *slot) scan.Result {
	value, isString := bytesOf(s.value())
	h, isHash := s.value().(*hash)
	switch {
	case rule.User != "" && rule.Field == "" && isString:
		return rule.WithoutGuest(rule.Find(scanner, value))
	case rule.User == "":
		return scan.Result{Outcome: scan.Unreadable}
	case rule.Field == "" || !isHash:
		return scan.Result{Outcome: scan.Unreadable, Reason: scan.Stray}
	}
	field, there := h.get([]byte(rule.Field))
	ended, work := false, 0
	if f, ok := h.get([]byte(rule.Ended)); ok && rule.Ended != "" {
		ended, work = scanner.JavaZero(f.value)
	}
	if !there || ended {
		return scan.Result{Work: work}
	}
	found := rule.Find(scanner, field.value)
	found.Work += work
	return rule.WithoutGuest(found)
}

// updateRecord updates an index record with the result of scanning its key's value, by the rules of the current cluster
// version.
func (m *Machine) updateRecord(r *session.Record, rule *session.Rule, found scan.Result, now int64) {
	if m.since(classifiedSessions) {
		r.Classify(rule, found, now)
	} else {
		r.See(found, now)
	}
}

// The cost of session bookkeeping, which counts against the work limit of a request or script: see Tx.charge.
const (
	sessionWork = 100 // instructions for finding or changing an index record
	scanShare   = 3   // units of scan.Result.Work that count as one instruction
)

// checkSessions verifies the session indexes against a scan of all keys, for SESSION CHECK, and returns how many keys
// it has compared. It skips keys that a running reindexing pass has not reached yet.
func (tx *Tx) checkSessions() (checked int, err error) {
	var scanner scan.Scanner
	for db, d := range tx.m.dbs {
		var rebuilt session.Index
		d.keys.walk(0, func(s *slot) bool {
			tx.charge(sessionWork)
			id, rule := idOf(s), tx.m.ruleOf(s.key())
			record, indexed := d.sessions.Get(id)
			if indexed {
				rebuilt.Put(record, func(func()) {})
			}
			problem := ""
			switch {
			case d.sessions.Pass.Pending(s.hash) || rule == nil && !indexed:
				return true
			case rule == nil || !indexed:
				problem = "is in the index or under a policy, but not both"
			default:
				found := findUser(&scanner, rule, s)
				tx.charge(found.Work / scanShare)
				problem = tx.m.mismatch(rule, record, found, s.deadline)
			}
			checked++
			if problem != "" {
				err = fmt.Errorf("session %s in database %d %s", id.Handle, db, problem)
			}
			return err == nil
		})
		if err != nil {
			return 0, err
		}
		if !d.sessions.Equal(&rebuilt) {
			return 0, fmt.Errorf("the index of database %d has sessions without a key, or lists them under the wrong users", db)
		}
	}
	return checked, nil
}

// mismatch says how a record differs from what its key's value and deadline imply, or returns "".
func (m *Machine) mismatch(rule *session.Rule, record session.Record, found scan.Result, deadline Millis) string {
	scanned := record
	m.updateRecord(&scanned, rule, found, 0)
	if scanned != record {
		return "has another user than its value names"
	}
	if rule.MayEvict(&record) != (record.Used != 0) {
		return "is wrongly in or missing from the order of eviction"
	}
	if deadline != 0 && deadline <= m.clock {
		return "" // the key has expired, and is waiting to be reaped
	}
	idleEnd := rule.IdleEnd(int64(m.steady(m.clock))) // the latest possible end of the session's idle time, as if it had been used just now
	if end := Millis(rule.Deadline(&scanned, record.Wanted(int64(deadline)), idleEnd)); end != 0 && (deadline == 0 || deadline > end) {
		return "outlasts its lifetime, idle time or probation"
	}
	return ""
}
