package detect

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// choosePath sets the planned rule, without its SHAPE. It keeps the path in force unless the sample contradicts it, and
// otherwise takes the firmest entry. The entries that hold the named ids are added to that. gaps are those in force.
func (d *decision) choosePath(gaps []Issue) {
	firm := filter(d.entries, (*entry).isFirm)
	isNamed := slices.ContainsFunc(d.entries, func(e *entry) bool { return slices.ContainsFunc(d.evidence.Users, e.holds) })
	isWrong := slices.ContainsFunc(gaps, func(gap Issue) bool {
		isMissed := gap.Code == MissedLogin && len(firm) > 0 && gap.Path == firm[0].name && !isNamed
		isConfused := (gap.Code == SharedID || gap.Code == SessionIDs) && (len(firm) > 0 || isNamed)
		return (isMissed || isConfused) && !d.isAccepted(gap)
	})
	finds := len(d.read(d.inForce)) > 0
	hadUser := finds || d.store.HadUser[d.inForce.Prefix]
	d.keeps = d.inForce.User != "" && !isWrong && (finds || hadUser && (len(firm) == 0 || isNamed && d.inForce.Field == d.Field))
	base := ""
	if d.keeps {
		base = d.withDataRoot(d.inForce.User)
	} else if len(firm) > 0 {
		base = firm[0].path
	}
	path := base
	for _, id := range d.evidence.Users {
		path = cmp.Or(NewRule(d.Preset, "", "", d.withAnswer(path, id)).Path.String(), path) // a path has limited alternatives
	}
	d.planned = NewRule(d.Preset, d.prefix, "", path)
	if d.keeps && path == d.inForce.User {
		d.planned = new(*d.inForce)
	}
	d.ids = d.read(d.planned)
	d.named = filter(d.evidence.Users, d.ids.holds)
	if !d.keeps && base != "" && strings.HasPrefix(path, base) && !slices.ContainsFunc(d.named, firm[0].holds) {
		d.checkFirmness(firm[0])
	}
	d.reportIf(!d.keeps && hadUser && path != "" && path != d.inForce.User, OtherPath)
}

// withDataRoot moves the mark of a path in force into the framework's envelope, outside of which it would be lost.
func (d *decision) withDataRoot(path string) string {
	envelope, hasEnvelope := strings.CutSuffix(d.Root, "@data")
	if !hasEnvelope || d.Name == "" || d.inForce.Path.HasEnvelope() || d.inForce.Marks == session.NoMarks || !strings.Contains(path, envelope) {
		return path
	}
	d.report(Issue{Code: LostMark, InForce: true, Solved: true})
	return strings.ReplaceAll(path, envelope, d.Root+".")
}

// withAnswer returns a path that also finds a named id. An entry that accompanies the path's users goes before it, since
// it is the operator's name for the same people, unless somebody may already revoke by the path's ids. Any other entry is a second
// kind of login, and goes after it.
func (d *decision) withAnswer(path, id string) string {
	r := reading{application: d.application, ids: d.read(NewRule(d.Preset, "", "", path))}
	chosen := r.missedLogins(id)
	if !r.ids.holds(id) {
		chosen = d.holderOf(id, r)
	}
	for _, e := range chosen {
		isEstablished := func(at int, user string) bool {
			return e.column[at] == id && (d.keeps && r.isPerson(user) || slices.Contains(d.evidence.Users, user))
		}
		switch {
		case r.ids.any(isEstablished):
			d.reportSecondID(e, path, r)
		case !d.keeps && !r.ids.any(func(at int, _ string) bool { return e.column[at] == "" }):
			path = e.path
		case e.any(func(at int, value string) bool { return value == id && r.ids[at] != "" }):
			path = e.path + "|" + strings.Replace(path, "|"+e.path, "", 1)
		default:
			d.report(Issue{Code: EqualIDs, Path: e.path, Other: path})
			path += "|" + e.path
		}
	}
	return path
}

// reportSecondID reports an entry with another id of the users whom a path finds. r is that path's reading.
func (d *decision) reportSecondID(e *entry, path string, r reading) {
	issue := Issue{Code: SecondID, Path: e.name, Other: r.firmest(path).name}
	if d.keeps {
		issue.Fix = Command{"POLICY", "SET", d.inForce.Prefix, "USER", e.path + "|" + strings.Replace(path, "|"+e.path, "", 1)}
	}
	if !slices.ContainsFunc(d.issues, issue.is) {
		d.report(issue)
	}
}

// holderOf returns at most one entry that holds a named id, which a reading does not find. If that may be a coincidence, it
// asks for a second login, because a counter, an order or a company hardly has both ids.
func (d *decision) holderOf(id string, r reading) []*entry {
	holders := best(d.holdersOf(id), func(e *entry) []int {
		return points(e.isFirm(), len(filter(d.evidence.Users, e.holds)) == len(d.evidence.Users))
	})
	elsewhere := filter(d.evidence.applications, func(a *application) bool { return a != d.application && len(a.holdersOf(id)) > 0 })
	if len(holders) == 0 || holders[0].kind > otherLogin && slices.ContainsFunc(elsewhere, func(a *application) bool { return a.holdersOf(id)[0].isFirm() }) {
		return nil
	}
	first := holders[0]
	isConfirmed := len(filter(d.evidence.Users, first.holds)) > 1
	isTelling := isConfirmed || first.isFirm() || len(id) >= distinctiveLength
	rivals := filter(holders[1:], func(e *entry) bool {
		return !e.isFirm() && (!isTelling || e.any(func(at int, value string) bool { return first.column[at] != value }))
	})
	if top := d.entries[0]; top.kind <= plainID && first.kind > plainID && !isConfirmed && (reading{ids: top.column}).accompanies(first) {
		rivals = append(rivals, top)
	}
	if len(rivals) == 0 && (isTelling || len(elsewhere) == 0 && (len(r.ids) == 0 || first.kind != data)) {
		return holders[:1]
	}
	d.report(Issue{Code: AmbiguousID, Path: first.name, Other: append(rivals, &entry{name: "another entry"})[0].name})
	return nil
}

func (a *application) holdersOf(id string) []*entry {
	return filter(a.entries, func(e *entry) bool {
		sessions := len(filter(slices.Collect(maps.Values(e.column)), func(value string) bool { return value == id }))
		return sessions > 0 && e.kind != flag && (sessions <= MaxDevices || e.isFirm())
	})
}

// checkFirmness reports the entries that make a path doubtful, although its name is plain.
func (d *decision) checkFirmness(firm *entry) {
	parent := func(e *entry) string { return e.name[:max(0, strings.LastIndex(e.name, "."))] }
	for _, e := range d.entries[1:] {
		var competes bool
		switch firm.kind {
		case plainID: // one object may have several ids of its user, and a uid may be a visitor's
			isAlias := parent(e) != "" && parent(e) == parent(firm)
			competes = e.kind == plainID && !isAlias || firm.name == "uid" && (e.kind == plainName || e.name == "email") && reading{ids: e.column}.isShared(firm)
		case plainName: // the name may be only for display
			competes = e.kind == otherLogin || e.kind == maybeLogin && !strings.Contains(e.name, "@jwt") || e.name == "id"
		case idToken: // Entra ID's sub is in no directory, and its oid is
			competes = e.kind == idToken
		}
		if competes && e.any(func(at int, value string) bool {
			return firm.column[at] != "" && firm.column[at] != value && !isGuest(value)
		}) {
			d.report(Issue{Code: RivalPaths, Path: firm.name, Other: e.name})
		}
	}
	if firm.kind == plainName && !d.has(RivalPaths) && firm.any(func(_ int, value string) bool { return firm.mayBeDisplayName(value) }) {
		d.report(Issue{Code: MaybeName, Path: firm.name})
	}
}

var (
	uniqueID = regexp.MustCompile(`^(-?\d+|[0-9A-Fa-f-]{16,}|\S+@\S+)$`)
	handle   = regexp.MustCompile(`^[a-z0-9._|:-]+$`)
)

// mayBeDisplayName reports whether a value at an entry of the kind plainName could be the same for two people. An entry that is
// just called user is the application's own word for who is logged in, so there only the look of a name counts.
func (e *entry) mayBeDisplayName(value string) bool {
	isCalledUser := strings.HasSuffix(strings.ToLower(e.name), "user")
	return !isGuest(value) && !uniqueID.MatchString(value) && !(isCalledUser && handle.MatchString(value))
}
