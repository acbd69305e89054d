package fsm

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// PrefixStats describe the keys under one prefix that has session policies.
type PrefixStats struct {
	Prefix string
	session.Census
	session.Tally
	SetByHand []string // the kinds of policy that the operator has set on the prefix; nil before cluster version 9
	Indexing  bool     // the reindexing pass after a policy change has not reached every key yet
	Warning   string   // why the policy seems not to fit the keys, worded to follow "the policy"; "" if it fits
}

// prefixStats returns the statistics of each session rule. It returns nil before cluster version 4, whose index does
// not count by prefix.
func (m *Machine) prefixStats() (all []PrefixStats) {
	if !m.since(sessionDiagnostics) {
		return nil
	}
	for _, rule := range m.sessionRules().All() {
		s := PrefixStats{Prefix: rule.Prefix, Tally: m.sessions.history.Tally(rule.Prefix), Indexing: m.passRuns()}
		if m.since(VersionDescent) {
			s.SetByHand = m.policies().setByHand(rule.Prefix)
		}
		for _, d := range m.dbs {
			s.Census = s.Plus(d.sessions.Census(rule.Group))
		}
		if rule.User != "" && !s.Indexing {
			s.Warning = s.misfit()
		}
		all = append(all, s)
	}
	return all
}

// fewKeys is the number of keys up to which a policy gets no warning, because they are too few to be conclusive.
const fewKeys = 2

// misfit returns the text for Warning if the policy cannot read most of its sessions or has never found a user, and
// otherwise "".
func (s *PrefixStats) misfit() string {
	switch sessions := s.Keys - s.Foreign; {
	case s.Unreadable > fewKeys && s.Unreadable > sessions/2:
		return fmt.Sprintf("cannot read %d of its %d sessions", s.Unreadable, sessions)
	case s.Keys > fewKeys && !s.HadUser:
		return fmt.Sprintf("has never found a user, in %d keys", s.Keys)
	}
	return ""
}

// errNoDiagnostics answers SESSION STATS and SESSION DROPPED before cluster version 4. An empty reply would wrongly say
// that there is no policy, or that nothing was dropped.
var errNoDiagnostics = NewError("ERR", "sessions and dropped writes are counted from cluster version 4 on: see INFO raft")

func sessionStatsCommand(tx *Tx, _ [][]byte) (Reply, error) {
	if !tx.m.since(sessionDiagnostics) {
		return nil, errNoDiagnostics
	}
	all := tx.m.prefixStats()
	tx.charge(sessionWork * len(all))
	var b Builder
	b.Array(len(all))
	for _, s := range all {
		caveat := tx.m.withholdsFencingTokens(tx.m.sessionRules().Of(s.Prefix))
		pairs, hasHabits := 11, tx.m.since(VersionDescent)
		if hasHabits {
			pairs += habitPairs
		}
		b.mapWithCaveat(pairs, caveat)
		b.namedText("prefix", true, s.Prefix)
		b.namedInt("keys", true, int64(s.Keys))
		b.namedInt("sessions", true, int64(s.Sessions))
		b.namedInt("users", true, int64(s.Users))
		b.namedInt("anonymous", true, int64(s.Anonymous))
		b.namedInt("unreadable", true, int64(s.Unreadable))
		b.namedInt("other", true, int64(s.Foreign))
		b.namedInt("dropped", true, int64(s.Dropped))
		b.namedInt("observed", true, int64(s.Observed))
		b.BulkString("indexing")
		b.Bool(s.Indexing)
		b.namedText("warning", s.Warning != "", "the policy "+s.Warning)
		if hasHabits {
			b.habits(&s)
		}
		b.trialCaveat(caveat)
	}
	return b.Reply(), nil
}

// habitPairs is the number of map pairs that Builder.habits adds.
const habitPairs = 6

// habits adds the map pairs from which detection chooses the policy MARK.
func (b *Builder) habits(s *PrefixStats) {
	b.namedInt("marks-kept", true, int64(s.Kept))
	b.namedInt("marks-lost", true, int64(s.Lost))
	b.namedInt("logins-on-new-ids", true, int64(s.Renewed))
	b.namedInt("logins-on-old-ids", true, int64(s.Reused))
	b.namedInt("unmarked-changes", true, int64(s.Changed))
	b.namedText("set-by-hand", true, strings.Join(s.SetByHand, ","))
}

// mapWithCaveat writes the header of a map with the given number of pairs. If the boolean argument is true, it counts
// one more pair, such as the note that trialCaveat adds.
func (b *Builder) mapWithCaveat(pairs int, applies bool) {
	if applies {
		pairs++
	}
	b.Map(pairs)
}

// trialCaveat adds a map pair with a note that a trial (dry run) of a fence cannot tell a late write from a new login.
// It does nothing if its argument is false.
func (b *Builder) trialCaveat(applies bool) {
	if applies {
		b.namedText("note", true, "a trial writes no marks, so it cannot tell a late write from a new login of the same user on the same id")
	}
}

func sessionDroppedCommand(tx *Tx, _ [][]byte) (Reply, error) {
	if !tx.m.since(sessionDiagnostics) {
		return nil, errNoDiagnostics
	}
	drops := tx.m.sessions.history.Drops()
	tx.charge(sessionWork * len(drops))
	var b Builder
	b.Array(len(drops))
	for _, d := range slices.Backward(drops) {
		caveat := d.Observed && d.Cause == session.Late && tx.m.since(tokenlessTrials)
		b.mapWithCaveat(8, caveat)
		b.namedInt("at", true, d.At)
		b.namedText("handle", true, d.Handle.String())
		b.namedText("prefix", true, d.Prefix)
		b.namedInt("db", true, int64(d.DB))
		b.namedText("command", true, d.Command)
		b.namedText("user", d.User != "", d.User)
		b.namedText("cause", true, d.Cause.String())
		b.BulkString("observed")
		b.Bool(d.Observed)
		b.trialCaveat(caveat)
	}
	return b.Reply(), nil
}

func sessionExplainCommand(tx *Tx, args [][]byte) (Reply, error) {
	m, key := tx.m, args[2]
	id := session.ID{Handle: session.HandleOf(key), Hash: hashOf(key)}
	s := liveSession{db: tx.db, slot: tx.peek(tx.db, key), rule: m.ruleOf(view(key))}
	state, user, reason := "other", "", "no session policy has a prefix and a shape that fit the key"
	switch {
	case s.rule == nil:
		s.rule = &noRule
	case s.slot.missing():
		state, reason = "missing", "the key does not exist"
	default:
		found := findUser(tx.scanner(), s.rule, &s.slot)
		tx.charge(found.Work / scanShare)
		var indexed bool
		s.Record, indexed = m.dbs[tx.db].sessions.Get(id)
		if !indexed {
			s.Began = int64(tx.now)
		}
		s.Classify(s.rule, found, int64(tx.now))
		s.Adopted = s.Adopted || !indexed
		state, reason = explainUser(s, found)
		user = string(found.User)
	}
	var b Builder
	pairs, hasHistory := 7+sessionTimes, tx.since(VersionSessionHistory)
	if hasHistory {
		pairs += 2
	}
	isSession := state != "other" && state != "missing"
	predates := isSession && s.Adopted && tx.since(VersionExactHistory)
	b.mapWithCaveat(pairs, predates)
	b.namedText("handle", true, id.Handle.String())
	b.BulkString("policies")
	b.Append(m.policiesOf(key).reply())
	b.namedText("state", true, state)
	b.namedText("user", user != "", user)
	b.namedText("reason", reason != "", reason)
	b.sessionTimes(m, s, isSession)
	b.namedText("limited-by", s.Limit != session.NoLimit, [...]string{"", "lifetime", "idle", "probation"}[s.Limit])
	b.BulkString("fences")
	b.fences(tx, s.rule, id)
	if hasHistory {
		b.keyHistory(tx, s.rule, id.Handle)
	}
	b.predatesPolicy(predates)
	return b.Reply(), nil
}

// explainUser returns a key's state for SESSION EXPLAIN and, unless the value names a user, the reason for that state.
func explainUser(s liveSession, found scan.Result) (state, reason string) {
	switch {
	case found.Outcome == scan.User:
		return "user", ""
	case s.Named:
		return "user", "SESSION SETUSER has named the user, of whom the index keeps only a hash"
	case s.rule.User == "":
		return "anonymous", "the prefix has no policy USER"
	case found.Reason == scan.Stray:
		return "other", "sessions are not stored as this type or this kind of value"
	case s.Has(session.Foreign):
		return "other", "the policy has no prefix, so only a value that names a user is a session"
	case found.Outcome == scan.None && s.rule.IsGuest([]byte(s.rule.Guest)):
		return "anonymous", "the value has nothing or the id of GUEST at " + s.rule.User
	case found.Outcome == scan.None:
		return "anonymous", "the value has nothing at " + s.rule.User
	case found.Reason == scan.Unfit:
		reason = "what the value has at " + s.rule.User + " is no id: the path must lead to an integer or a short string"
	default:
		reason = fmt.Sprintf("the value is not in the format of %s, or has more than %d bytes or %d levels",
			s.rule.User, scan.MaxValueBytes, scan.MaxDepth)
	}
	if s.User != session.Nobody {
		reason += "; the session keeps the user of an earlier value"
	}
	return "unreadable", reason
}

// fences adds an array, for SESSION EXPLAIN, that describes the fences in force on a key.
func (b *Builder) fences(tx *Tx, rule *session.Rule, id session.ID) {
	all := tx.m.sessions.fences.Of(tx.db, id, int64(tx.m.steady(tx.now)))
	tx.charge(sessionWork * len(all))
	all = slices.DeleteFunc(all, func(f session.Fence) bool { return !isInForce(rule, f) })
	b.Array(len(all))
	for _, f := range all {
		drops := "writes that name the user who left"
		if f.User == session.Nobody {
			drops = "writes that create the key"
		} else if rule.Marks != session.NoMarks && !f.Blind {
			drops = "writes that name the user who left and were read before that"
		}
		b.Map(3)
		b.namedInt("until", true, f.Until-int64(tx.m.setBack))
		b.namedText("drops", true, drops)
		b.BulkString("observed")
		b.Bool(rule.Observes)
	}
}
