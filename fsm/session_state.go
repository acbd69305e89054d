package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// sessionState is the replicated state of sessions beside each database's index.
type sessionState struct {
	fences session.Fences // on the steady clock
	tick   Millis         // in which the pass has last taken a step; it means nothing while no pass runs

	blocks   session.Fences // of users: see Machine.block
	lastMark uint64
	history  session.History

	sessionTools
}

// sessionTools is derived from the state, or local to the node.
type sessionTools struct {
	rules   replaceable[session.Rules] // compiled from policyList; nil before the first
	on      bool                       // false while there has been no rule and no index: commands then skip everything
	scanner scan.Scanner
	keys    []sessionKey // of the present command
	holds   bool         // the present command has a fenced key, so its notifications wait in held
	held    []notification
	reads   readNotes
	totals  SessionTotals

	lastRead atomic.Uint32 // the time of the newest of reads, as slot.used counts it
}

var noRules = session.Compile(nil)

// sessionRules needs no lock.
func (m *Machine) sessionRules() *session.Rules { return cmp.Or(m.sessions.rules.Load(), noRules) }

// SessionTotals count events since the process started.
type SessionTotals struct {
	Logins  uint64 // keys that began to name a user
	Endings uint64 // keys that ceased to, except by a flush
	Dropped uint64 // late writes that met a fence
}

// SessionCounts describe the keys under session policies.
type SessionCounts struct {
	Keys       int
	Sessions   int // keys with a user
	Users      int // distinct in each database
	Unreadable int
	Fences     int
	Bytes      int // of the indexes and the fences
	Indexing   int // databases in which a change of the policies has not reached every key yet
	SessionTotals
}

func (m *Machine) sessionCounts() SessionCounts {
	c := SessionCounts{Fences: m.sessions.fences.Active(), Bytes: m.sessionBytes(), SessionTotals: m.sessions.totals}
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

// tally increments one of the totals.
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
	return bytes + m.sessions.fences.Bytes() + m.sessions.blocks.Bytes()
}

const sessionsAux = "holdfast-sessions:"

// sessionsPart has the fields "tick", "mark", "history", "fences", "blocks", and the number of each database with an index.
// The last three kinds occur many times.
var sessionsPart = part{
	aux: sessionsAux,
	freeze: func(s *state) frozenPart {
		tick := s.sessions.tick
		mark := s.sessions.lastMark
		history := s.sessions.history.Encode()
		fences := s.sessions.fences.Freeze()
		blocks := s.sessions.blocks.Freeze()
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
			if mark != 0 {
				write("mark", strconv.FormatUint(mark, 10))
			}
			if history != nil {
				write("history", string(history))
			}
			fences(func(piece []byte) { write("fences", string(piece)) })
			blocks(func(piece []byte) { write("blocks", string(piece)) })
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
			mark, err := strconv.ParseUint(string(data), 10, 64)
			r.sessions.lastMark = mark
			return err
		case "history":
			return r.sessions.history.Decode(data)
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
		return r.dbs[db].sessions.Decode(data)
	},
	adopt: func(to *Machine, from *state) {
		rules := session.Compile(from.policyList.Load().ofSessions())
		to.sessions.tick = from.sessions.tick
		to.sessions.lastMark = from.sessions.lastMark
		to.sessions.history = from.sessions.history
		to.sessions.fences = from.sessions.fences
		to.sessions.blocks = from.sessions.blocks
		to.sessions.rules.set(nil, rules)
		to.sessions.on = !rules.Empty() || to.sessions.fences.Len() > 0 || to.passRuns() ||
			slices.ContainsFunc(to.dbs, func(d *database) bool { return d.sessions.Bytes() > 0 }) // checks outlive their policy
	},
}

func (m *Machine) ruleOf(key string) *session.Rule { return m.sessionRules().Match(key) }

func idOf(s *slot) session.ID {
	return session.ID{Handle: session.HandleOf(s.keyBytes()), Hash: s.hash}
}

// withHash returns the slots with a hash: nearly always one or none. They are valid until the keyspace changes.
func (k *keyspace) withHash(hash uint64) []slot {
	b := k.directory[k.index(hash)]
	first := b.first(hash)
	end := first
	for end < len(b.slots) && b.slots[end].hash == hash {
		end++
	}
	return b.slots[first:end]
}

// slotOf returns the key of a record in the index.
func (d *database) slotOf(id session.ID) slot {
	slots := d.keys.withHash(id.Hash)
	for i := range slots {
		if len(slots) == 1 || idOf(&slots[i]) == id {
			return slots[i]
		}
	}
	return slot{}
}

// scanner returns the machine's scanner, or a new one for a read, since reads run concurrently.
func (tx *Tx) scanner() *scan.Scanner {
	if tx.readOnly {
		return new(scan.Scanner)
	}
	return &tx.m.sessions.scanner
}

// findUser scans a key's value. It ignores the deadlines of fields: the index follows when they are reaped.
func findUser(scanner *scan.Scanner, rule *session.Rule, s *slot) scan.Result {
	value, isString := bytesOf(s.value())
	h, isHash := s.value().(*hash)
	switch {
	case rule.User != "" && rule.Field == "" && isString:
		return rule.WithoutGuest(scanner.Find(rule.Path, value))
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
	found := scanner.Find(rule.Path, field.value)
	found.Work += work
	return rule.WithoutGuest(found)
}

// see updates a record with what its key's value says.
func (m *Machine) see(r *session.Record, rule *session.Rule, found scan.Result, now int64) {
	if m.since(classifiedSessions) {
		r.Classify(rule, found, now)
	} else {
		r.See(found, now)
	}
}

// In instructions: see Tx.charge.
const (
	sessionWork = 100 // to find or change a record
	scanShare   = 3   // units of scan.Result.Work for one instruction
)

// checkSessions compares the indexes with a scan of every key that no pass has yet to reach.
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
	m.see(&scanned, rule, found, 0)
	if scanned != record {
		return "has another user than its value names"
	}
	if deadline != 0 && deadline <= m.clock {
		return "" // it waits for the reaper
	}
	idleEnd := rule.IdleEnd(int64(m.steady(m.clock))) // no use was later
	if end := Millis(rule.Deadline(&scanned, record.Wanted(int64(deadline)), idleEnd)); end != 0 && (deadline == 0 || deadline > end) {
		return "outlasts its lifetime, idle time or probation"
	}
	return ""
}
