package detect

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// The values of the policy MARK, apart from a path.
const markLogin, markLogout, markOff = "login", "logout", "off"

// habits returns what the store has counted of the application under the planned rule.
func (d *decision) habits() session.Habits {
	if !d.keeps {
		return session.Habits{}
	}
	return d.store.Habits[d.inForce.Prefix]
}

// keepsMarks reports whether the framework is known to save the mark back. PHP's arrays may be any application's own.
func (d *decision) keepsMarks() bool {
	return d.Name != "" && d.signed > 0 && (!d.isWeak(d.sessions[0]) || d.isDefault(d.prefix))
}

func (d *decision) needsNoMark() bool { return d.NeedsNoMark || d.planned.Ended != "" }

// presetMark returns the value of the policy MARK that the framework's preset sets for the planned path.
func (d *decision) presetMark() string {
	return d.Mark(d.planned.User, cmp.Or(d.store.Version, versionDescent))
}

// logins returns the sampled sessions in which the planned rule finds a user, in order.
func (d *decision) logins() (all []Sample) {
	for _, at := range slices.Sorted(maps.Keys(d.ids)) {
		if id := d.ids[at]; !d.planned.IsGuest([]byte(id)) {
			all = append(all, d.sessions[at])
		}
	}
	return all
}

// takesMark reports whether a value has a mark at the root of a path, or could get one there.
func (d *decision) takesMark(path scan.Path, s Sample) bool {
	marked, _ := d.scanner.WithMark(path, s.Value, 1)
	return marked != nil || d.scanner.Mark(path, s.Value).Number != 0
}

// marksFail reports whether marks cannot tell the application's late writes from its logins.
func (d *decision) marksFail() bool {
	logins := d.logins()
	isMarkable := slices.ContainsFunc(logins, func(s Sample) bool { return d.takesMark(d.planned.Path, s) })
	return len(logins) > 0 && !isMarkable || d.habits().LosesMarks()
}

// bestMark returns the value of the policy MARK that fits what is known of the application, given the one that it has.
func (d *decision) bestMark(current string) string {
	switch {
	case d.needsNoMark():
		return cmp.Or(current, markOff)
	case current == "" && !d.keepsMarks():
		likely := filter(d.places(), func(p place) bool { return p.rank == likelyEnvelope })
		return append(likely, place{path: markLogin})[0].path
	case current == "":
		return d.presetMark()
	case current == markOff || !d.store.runs(versionDescent):
		return current
	case !d.marksFail() && current == markLogout:
		return d.presetMark()
	case !d.marksFail():
		return current
	}
	untried := filter(d.places(), func(p place) bool { return current == markLogin || p.compare(placeAt(current)) > 0 })
	switch {
	case current != markLogout && len(untried) > 0:
		return untried[0].path
	case d.habits().RenewsIDs():
		return markLogout
	case current == markLogout && d.habits().Reused > 0:
		return markLogin
	}
	return current
}

// chooseMark returns the planned value of the policy MARK, and reports what a slow request can do before and after the plan.
func (d *decision) chooseMark() string {
	current := d.value("mark")
	if !d.keeps && !d.isByHand("mark") {
		current = ""
	}
	mark := d.bestMark(current)
	better := Command{"POLICY", "SET", d.planned.Prefix, "MARK", mark}
	if mark == current {
		better = nil
	}
	if d.isByHand("mark") {
		mark = current
	}
	if d.needsNoMark() {
		return mark
	}
	isInForce := d.keeps && d.inForce.User != ""
	if isInForce && current != "" && d.isOpen(current) {
		isSolved := mark != current && (session.IsPlace(mark) || !d.isOpen(mark))
		d.report(Issue{Code: SlowRequest, InForce: true, Solved: isSolved, Fix: better})
		return mark
	}
	d.reportIf(!isInForce && d.isOpen(mark), SlowRequest)
	d.reportIf(current == "" && d.Name == "" && !d.has(SlowRequest), UnknownMarks)
	if isInForce && d.evidence.Revoked != "" {
		d.checkRevokedMarks()
	}
	return mark
}

// isOpen reports whether a slow request is known to be able to survive a revoke under a value of the policy MARK.
func (d *decision) isOpen(mark string) bool {
	if mark == markOff || mark == markLogout && d.marksFail() {
		return d.habits().ChangesIDs() // the fence stops every late write on the same key
	}
	return d.marksFail()
}

// checkRevokedMarks reports why a revoke may not be final, although the policy has no known gap.
func (d *decision) checkRevokedMarks() {
	rule := d.inForce
	isUnmarked := func(at int, id string) bool {
		hasMark := func(path *scan.Path) bool { return d.scanner.Mark(*path, d.sessions[at].Value).Number != 0 }
		return id == d.evidence.Revoked && !slices.ContainsFunc(rule.MarkPaths(), hasMark)
	}
	switch {
	case rule.Observes || rule.Marks == session.MarkLogin && d.ids.any(isUnmarked):
		d.report(Issue{Code: SlowRequest, InForce: true})
	case d.ids.any(isUnmarked) || rule.Marks == session.NoMarks || d.marksFail() || d.habits().Changed+d.habits().Lost > 0 || !d.store.runs(versionDescent):
		d.report(Issue{Code: UnmarkedSaves, InForce: true})
	case d.habits().Kept == 0 && !d.keepsMarks():
		d.report(Issue{Code: UnprovenMarks, InForce: true})
	}
}

// place is a nested map in which an application may keep unknown entries, although it drops those beside it.
type place struct {
	rank placeRank
	path string // as the policy MARK takes it
}

// placeRank orders the places. A plan only ever moves the mark to a later one, and so needs no record of those that it has tried.
type placeRank uint8

const (
	likelyEnvelope   placeRank = iota // its name is so telling that it gets the mark before anything is counted
	possibleEnvelope                  // it gets the mark once the application is known to lose it
	otherMap                          // it gets the mark only if the application has moved one there, since it may be a cart
)

var envelopeRanks = map[placeRank][]string{
	likelyEnvelope:   {"data", "session", "values", "attributes"},
	possibleEnvelope: {"attrs", "bag", "body", "content", "contents", "entries", "extra", "payload", "sess", "state", "store", "value", "vars"},
}

// innerSession ends the path to a string that holds a whole session in PHP's encoding.
const innerSession = ".@phpsession"

func placeAt(path string) place {
	if strings.HasSuffix(path, innerSession) {
		return place{likelyEnvelope, path}
	}
	name := strings.ToLower(strings.Trim(path[strings.LastIndex(path, ".")+1:], "_"))
	name = strings.TrimPrefix(name, "session_")
	for _, rank := range []placeRank{likelyEnvelope, possibleEnvelope} {
		if slices.Contains(envelopeRanks[rank], name) {
			return place{rank, path}
		}
	}
	return place{otherMap, path}
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.rank, other.rank), cmp.Compare(p.path, other.path))
}

// maxPlaceSamples is how many logins suffice to tell which maps they have.
const maxPlaceSamples = 50

// places returns the maps other than the planned path's root that could hold the mark, in order.
func (d *decision) places() (all []place) {
	logins := d.logins()
	if !d.store.runs(versionDescent) || len(logins) == 0 {
		return nil
	}
	logins = logins[:min(len(logins), maxPlaceSamples)]
	format, _, _ := strings.Cut(strings.TrimLeft(d.planned.User, "("), ".")
	format, _, _ = strings.Cut(format, "|")
	holdsMark := map[string]bool{format: d.planned.Path.HasEnvelope()} // by path; the top level is worth a try beside an envelope
	for _, s := range logins {
		d.walk(0, format, s.Value, func(name []byte, _ scan.Leaf) {
			if parent, isMark := strings.CutSuffix(string(name), "."+scan.MarkName); isMark {
				holdsMark[format+"."+parent] = true
			}
		})
	}
	candidates := slices.Collect(maps.Keys(holdsMark))
	if entry, _, isInside := strings.Cut(d.planned.User, innerSession+"."); isInside {
		candidates = append(candidates, entry+innerSession)
	}
	top, _ := scan.ParsePath(format)
	for _, member := range d.scanner.Members(top, logins[0].Value) {
		candidates = append(candidates, string(appendStep([]byte(format+"."), []byte(member.Name))))
	}
	for _, text := range candidates {
		path, err := scan.ParsePlace(text)
		refuses := func(s Sample) bool { return !d.takesMark(path, s) }
		if err != nil || path.MarksAs(d.planned.Path) {
			continue
		}
		if p := placeAt(text); holdsMark[text] || p.rank != otherMap && !slices.ContainsFunc(logins, refuses) {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, place.compare)
	return slices.Compact(all)
}
