package detect

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// checkPrefix reports why the prefix may not be that of one application's sessions.
func (d *decision) checkPrefix() {
	siblings := filter(d.evidence.applications, func(a *application) bool { return a.Name == d.Name })
	isChosen := d.isHinted || d.isDefault(d.prefix)
	d.reportIf(d.isUnclear || !isChosen && (d.Shape == "" && d.prefixVaries() || len(siblings) > maxApplications), UnclearPrefix)
	d.reportIf(d.isMixed, TwoFrameworks)
	// An application may keep records under its session ids, which look like sessions if only the keys show the framework.
	ends := map[string]bool{}
	for _, other := range siblings[:min(len(siblings), maxApplications)] {
		for _, s := range other.sessions {
			ends[s.end(minIDLength)] = ends[s.end(minIDLength)] || !strings.HasPrefix(other.prefix, d.prefix)
		}
	}
	sharesIDs := slices.ContainsFunc(d.sessions, func(s Sample) bool { return (d.isKnownByKey || d.isWeak(s)) && ends[s.end(minIDLength)] })
	// Orders and tokens hold a user's id too, so a prefix that only a named id has led to must leave no other explanation.
	isLikely := len(d.evidence.applications) == 1 && endsWithSession.MatchString(d.prefix) && d.sessions[0].Expires
	isRecord := d.isFound && (!isLikely || slices.ContainsFunc(d.evidence.samples, d.mayBeEncrypted))
	d.reportIf(d.hasRivals || isRecord || sharesIDs && !isChosen, MaybeOtherData)
}

var endsWithSession = regexp.MustCompile(`(?i)^$|sess(ions?)?([_-]?(id|store|data))?[^a-z]*$`)

// prefixVaries reports whether the prefix seems to contain the id of the only sampled user, or a random part of the only key.
func (d *decision) prefixVaries() bool {
	users := slices.Compact(slices.Sorted(maps.Values(d.ids)))
	parts := strings.FieldsFunc(d.prefix, func(r rune) bool { return strings.ContainsRune(":{}_/", r) })
	isRandom := func(part string) bool { return len(part) >= minIDLength && varying.MatchString(part) }
	hasUser := len(users) == 1 && (slices.Contains(parts, users[0]) || len(users[0]) >= distinctiveLength && strings.Contains(d.prefix, users[0]))
	return hasUser || len(d.sessions) == 1 && slices.ContainsFunc(strings.Split(d.prefix, ":"), isRandom)
}

// mayBeEncrypted reports whether a key looks like a session that no format decodes.
func (d *decision) mayBeEncrypted(s Sample) bool {
	decodes := func(format string) bool { return d.walk(0, format, s.Value, func([]byte, scan.Leaf) {}) }
	id := strings.TrimPrefix(s.Key[len(headOf(s.Key)):], d.prefix[len(headOf(d.prefix+"x")):])
	return s.Expires && s.Value != nil && looksRandom(id) && !slices.ContainsFunc(formats, decodes)
}

// checkValues reports what the planned rule finds doubtful in the values.
func (d *decision) checkValues() {
	d.reportIf(d.counts.Unreadable > 0, Unreadable)
	d.reportIf(d.counts.Unfit > 0 || d.counts.Unreadable > d.counts.Users+d.counts.None, OtherForm)
	// Keys without a signature may be records if encrypted values lie beside them.
	isUnsure := (d.signed == 0 || d.isWeak(d.sessions[0])) && !d.isFound && slices.ContainsFunc(d.others, d.mayBeEncrypted)
	onlyUnsigned := d.signed > 0 && d.counts.Users > 0 && d.counts.Unreadable > 0 && !d.ids.any(func(at int, _ string) bool { return at < d.signed })
	d.reportIf(isUnsure || onlyUnsigned || d.planned.Shape.String() != "" && Count(d.planned, d.others).Users > 0, OtherRecords)
	d.reportIf(d.signed == 0, NoSignature)
	for _, e := range filter(d.entries, func(e *entry) bool { return e.kind == flag && d.entries[0].kind != own }) {
		if d.ids.any(func(at int, id string) bool { return e.column[at] != "on" && !isGuest(id) }) && (reading{ids: d.ids}).accompanies(e) {
			d.report(Issue{Code: FlagLogout, Path: e.name})
		} else {
			d.report(Issue{Code: HasFlag, Path: e.name})
		}
	}
	databases := map[string]int{} // the database in which each user id was last seen
	for at, s := range d.sessions {
		if db, seen := databases[d.ids[at]]; seen && db != s.DB && d.ids[at] != "" && !isGuest(d.ids[at]) {
			d.report(Issue{Code: Databases, Path: strconv.Itoa(db), Other: strconv.Itoa(s.DB)})
			break
		}
		databases[d.ids[at]] = s.DB
	}
}

// checkNoUser asks for a login. For sessions that cannot be decoded, it says what works instead.
func (d *decision) checkNoUser() {
	isDecoded := d.counts.Users+d.counts.None+d.counts.Unfit > 0
	d.reportIf(isDecoded && !d.has(AmbiguousID), NoUser)
	fix := Command{"POLICY", "SET", d.prefix, "SHAPE", ShapeOfIDs(d.prefix, d.sessions)}
	switch {
	case isDecoded:
	case d.inForce.User != "" || d.inForce.Shape.String() != "" || fix[4] == "" || d.prefix == "":
		d.report(Issue{Code: Opaque})
	case d.Name != "" && d.ReusesIDs:
		d.report(Issue{Code: OpaqueReused, Fix: fix})
	default:
		d.report(Issue{Code: OpaqueUnfenced, Fix: append(fix, "FENCE", "10m,all")})
	}
}

// checkPolicies reports the policies in force that a change would weaken, or that the operator must lift first.
func (d *decision) checkPolicies() {
	outer := d.store.Rules.Match(d.prefix)
	liesElsewhere := func(s Sample) bool { return s.DB != *d.store.DB && covers(d.planned, s.Key) }
	if d.store.DB != nil && !d.keeps && d.planned.Shape.String() != "" && slices.ContainsFunc(slices.Concat(d.sessions, d.others), liesElsewhere) {
		d.report(Issue{Code: OtherDatabase, Other: strconv.Itoa(*d.store.DB)})
	}
	d.reportIf(d.inForce.Observes, Trial)
	d.reportIf(d.inForce.Fence == 0 && d.value("fence") != "", FenceOff)
	d.reportIf(d.inForce.Deletes, DeletesAtLogout)
	if d.planned.User != d.inForce.User && outer != nil && outer.App != d.prefix && (outer.Limits() || outer.Cap != 0) {
		d.report(Issue{Code: OuterLimits, Other: Quote(outer.Prefix)})
	}
}

// checkEviction reports a policy ANONYMOUS that could take logins or other records for a crawler's sessions.
func (d *decision) checkEviction() {
	rule, value := d.planned, d.value("anonymous")
	hasGap := slices.ContainsFunc(d.issues, func(i Issue) bool { return i.isOpenGap() && !d.isAccepted(i) })
	if rule.User != "" && value != "" && value != "keep" && (hasGap || rule.Shape.String() == "") {
		d.report(Issue{Code: EvictsTooMuch, Fix: Command{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "keep"}})
	}
}

// checkStore returns the issues that concern no single application. found lists the named ids that some plan finds.
func (e *Evidence) checkStore(store *Store, planned []Application, found []string) (all []Issue) {
	if len(planned) == 0 && len(e.applications) > 0 {
		all = append(all, Issue{Code: Elsewhere, Other: strconv.Itoa(*store.DB)})
	} else if !slices.ContainsFunc(planned, func(a Application) bool { return a.Preset.Name != "" || a.Users+a.None+a.Unfit > 0 }) {
		all = append(all, Issue{Code: NoSessions})
	}
	isAsked := slices.ContainsFunc(planned, func(a Application) bool { return a.Has(AmbiguousID, SecondID, Exempt) })
	if !isAsked && slices.ContainsFunc(e.Users, func(id string) bool { return !slices.Contains(found, id) }) {
		all = append(all, Issue{Code: UnknownID})
	}
	if CachedDB(e.samples) > 0 {
		all = append(all, Issue{Code: DjangoCachedDB})
	}
	prefix := *cmp.Or(e.Prefix, new(""))
	for _, rule := range store.Rules.All() {
		isSampled := strings.HasPrefix(rule.Prefix, prefix)
		isIdle := !slices.ContainsFunc(e.samples, func(s Sample) bool { return covers(rule, s.Key) })
		if rule.User != "" && rule.App == rule.Prefix && isSampled && isIdle {
			all = append(all, Issue{Code: IdlePolicy, Prefix: rule.Prefix})
		}
		if isSampled || strings.HasPrefix(prefix, rule.Prefix) {
			all = append(all, store.UnsafePolicies(rule)...)
		}
	}
	return all
}

// UnsafePolicies returns the issues of a rule's own policies that earlier releases have set or advised, and that can harm
// users whatever the sessions look like.
func (s *Store) UnsafePolicies(rule *session.Rule) (all []Issue) {
	if strings.EqualFold(s.valueAt(rule.Prefix, "anonymous"), "evict") {
		all = append(all, Issue{Code: EvictsAll, Other: strconv.Itoa(session.YoungMillis / 60_000), AwaitsVersion: !s.runs(versionUnread),
			Fix: Command{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "unread"}})
	}
	// The preset for Spring, whose sessions have a FIELD, sets such a fence on a prefix that has nothing else.
	if rule.FenceAll && rule.Field == "" && rule.Shape.String() == "" && s.valueAt(rule.Prefix, "fence") != "" {
		all = append(all, Issue{Code: UnshapedFence})
	}
	accepted := s.valueAt(rule.Prefix, "accept")
	for i := range all {
		issue := &all[i]
		issue.Prefix, issue.Accepted = rule.Prefix, slices.Contains(strings.Split(accepted, ","), issue.Name)
		if s.runs(versionEnvelopes) && !s.Hidden {
			issue.Accept = Command{"POLICY", "SET", rule.Prefix, "ACCEPT", strings.TrimPrefix(accepted+","+issue.Name, ",")}
		}
	}
	return all
}

// CachedDB counts the samples that are sessions of Django's cached_db engine.
func CachedDB(samples []Sample) int {
	return len(filter(samples, func(s Sample) bool { return strings.Contains(s.Key, djangoCache+"d_db") }))
}
