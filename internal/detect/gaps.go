package detect

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// reading is the users that some policies find in an application's sessions.
type reading struct {
	*application
	ids     column       // guests are included
	ignored map[int]bool // the sessions that are under no policy, or exempt
	guest   string       // the id of the policy GUEST, or ""
}

func (r reading) isPerson(id string) bool { return id != "" && id != r.guest && !isGuest(id) }

// spares reports whether a revoke of an id would leave a session that has it at some entry.
func (r reading) spares(at int, id string) bool { return !r.ignored[at] && r.ids[at] != id }

// accompanies reports whether any session has both a user and a value at an entry.
func (r reading) accompanies(e *entry) bool {
	return e.any(func(at int, _ string) bool { return r.isPerson(r.ids[at]) })
}

// missedLogins returns the firmest entry of each kind of login that lies in sessions without a user. If id is not "", it
// looks only at the values that equal it.
func (r reading) missedLogins(id string) (all []*entry) {
	explained, flags := map[int]bool{}, filter(r.entries, func(e *entry) bool { return e.kind == flag })
	for _, e := range r.entries {
		if e.kind == otherID || e.kind == data || e.kind == maybeLogin && r.accompanies(e) {
			continue
		}
		before := len(explained)
		for at, value := range e.column {
			// A guest's session may have a name, and a logout may leave the user beside a flag. Neither goes for a second login.
			isOut := r.ids[at] != "" || slices.ContainsFunc(flags, func(f *entry) bool { return f.column[at] == "off" })
			isMissed := !r.ignored[at] && !r.isPerson(r.ids[at]) && (!isOut || e.kind == own || e.kind == otherLogin)
			if isMissed && r.isPerson(value) && value == cmp.Or(id, value) {
				explained[at] = true
			}
		}
		if len(explained) > before {
			all = append(all, e)
		}
	}
	return all
}

// gaps returns the reasons why a revoke may not end exactly its user's sessions, if match gives the rule of each key.
func (d *decision) gaps(match func(key string) *session.Rule) (all []Issue) {
	r := reading{application: d.application, ids: column{}, ignored: map[int]bool{}}
	var rule *session.Rule
	isOutside := false
	for at, s := range d.sessions {
		matched := match(s.Key)
		found := find(&d.scanner, cmp.Or(matched, d.inForce), s)
		isOutside = isOutside || matched == nil && (at < d.signed || found.Outcome == scan.User)
		if matched == nil || matched.Exempt {
			r.ignored[at] = true
			continue
		}
		rule, r.guest = matched, matched.Guest
		if found.Outcome == scan.User {
			r.ids[at] = string(found.User)
		}
	}
	if isOutside && !d.store.Rules.Empty() {
		all = append(all, d.outside())
	}
	if rule == nil {
		return all
	}
	if rule.Shape.String() == "" && rule.Prefix == d.prefix && d.signed > 0 && Count(rule, d.others).Users > 0 {
		all = append(all, Issue{Code: Excess, Fix: d.withShape("POLICY", "SET", d.prefix)})
	}
	if d.areSessionIDs(r.ids) {
		all = append(all, Issue{Code: SessionIDs})
	}
	all = append(all, r.compare(rule, d.evidence.Revoked)...)
	return all[:min(len(all), 2*maxApplications)]
}

func (d *decision) outside() Issue {
	rule := d.store.Rules.Of(d.prefix)
	if rule != nil && (rule.User != "" || rule.Shape.String() != "" && !rule.Exempt) {
		return Issue{Code: OtherIDs, label: "shape"}
	}
	return Issue{Code: Outside, Accept: d.withShape("POLICY", "SET", d.prefix, "FENCE", "off")}
}

// withShape appends the SHAPE of the sessions to a command. It returns nil if they have no single one.
func (d *decision) withShape(command ...string) Command {
	shape := d.shapeFor(d.sessions)
	if shape == "" || strings.Contains(shape, "|") {
		return nil
	}
	return append(command, "SHAPE", shape)
}

// read returns the entries from which the reading has its users.
func (r reading) read() []*entry {
	return filter(r.entries, func(e *entry) bool { return r.accompanies(e) && !e.any(r.spares) })
}

// firmest returns the first of those entries, or else one that is named after the reading's path.
func (r reading) firmest(path string) *entry {
	return append(r.read(), &entry{kind: data, name: cmp.Or(path, "no entry")})[0]
}

// isAlias reports whether an entry has a second id of the reading's users: all of them have one, and it tells them apart.
func (r reading) isAlias(e *entry) bool {
	users, aliases := map[string]string{}, map[string]string{}
	return !r.ids.any(func(at int, id string) bool {
		alias := e.column[at]
		if !r.isPerson(id) {
			return false
		}
		users[alias], aliases[id] = cmp.Or(users[alias], id), cmp.Or(aliases[id], alias)
		return alias == "" || users[alias] != id || aliases[id] != alias
	})
}

// mayBeImpersonator reports whether another user's session holds an id at an entry, and the id is either too long for chance, or
// only some logins have that entry, unlike a counter.
func (r reading) mayBeImpersonator(e *entry, id string) bool {
	isHeld := r.ids.any(func(at int, user string) bool {
		return r.isPerson(user) && user != id && e.column[at] == id && !r.sessions[at].IsHeir
	})
	isRare := r.ids.any(func(at int, user string) bool { return r.isPerson(user) && e.column[at] == "" })
	return isHeld && (isRare || len(id) >= distinctiveLength)
}

// compare checks the reading, which is that of a rule, against the sessions' entries. revoked is as in Answers.
func (r reading) compare(rule *session.Rule, revoked string) (all []Issue) {
	read, firmest := r.read(), r.firmest(rule.User)
	missed := r.missedLogins("")
	holders := filter(read, func(e *entry) bool { return e.holds(revoked) })
	for _, e := range r.entries {
		gap := Issue{Path: e.name, Other: firmest.name, label: e.label}
		isLogin := e.kind <= otherLogin || (e.kind <= otherID || len(revoked) >= distinctiveLength) && !r.accompanies(e)
		isHeld := revoked != "" && e.any(func(at int, id string) bool { return id == revoked && r.spares(at, id) && !r.sessions[at].IsHeir })
		isUsersID := isHeld && !r.ids.holds(revoked) && (strings.Contains(rule.User, e.name) || len(revoked) >= distinctiveLength && r.isAlias(e))
		switch {
		case slices.Contains(missed, e):
			gap.Code = MissedLogin
		case slices.ContainsFunc(all, func(earlier Issue) bool { return earlier.label == e.label }): // another property of a guard's user
			continue
		case e.kind == own && e.label != r.Name && !strings.Contains(rule.User, e.label) && r.accompanies(e) && e.any(r.spares):
			gap.Code = SecondLogin
		case e.mayContradict(firmest) && r.isShared(e):
			gap.Code = SharedID
		case isHeld && (isLogin || isUsersID):
			gap.Code = HoldsID
		case slices.Contains(holders, e) && e.any(func(at int, id string) bool { return id == revoked && holders[0].column[at] != id }):
			gap.Code, gap.Other = EqualIDs, holders[0].name
		case isHeld && r.mayBeImpersonator(e, revoked):
			gap.Code = MayHoldID
		default:
			continue
		}
		all = append(all, gap)
	}
	return all
}

// mayContradict reports whether an entry can show that a policy, which reads another one, confuses several people. The less
// firm the policy's entry is, the more entries count. One person may have several accounts, so those count only against a name.
func (e *entry) mayContradict(read *entry) bool {
	isPersonal := e.name == "email" || e.name == "login"
	switch read.kind {
	case own:
		return false
	case plainName:
		return e.kind <= maybeLogin || isPersonal || e.name == "id"
	}
	return e.kind <= plainName || isPersonal && (read.kind > otherLogin || read.name == "uid")
}

// isShared reports whether sessions with the same id differ at an entry, as when the id is a company's and the entry has the
// names of its people. A person may also change their name, so that must go for a tenth of the ids with several sessions.
func (r reading) isShared(e *entry) bool {
	seen, several, mixed := map[string]string{}, map[string]bool{}, map[string]bool{}
	for at, name := range e.column {
		id := r.ids[at]
		if seen[id] != "" && r.isPerson(id) {
			several[id] = true
		}
		if several[id] && !strings.EqualFold(seen[id], name) {
			mixed[id] = true
		}
		seen[id] = name
	}
	return len(mixed) > 0 && 10*len(mixed) >= len(several)
}
