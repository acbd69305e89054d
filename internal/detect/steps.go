package detect

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// The cluster versions from which the parts of a plan exist. They repeat constants of package fsm, which imports this one.
const (
	versionMarks, versionLocalTouches, versionGuests = 4, 4, 5
	versionJWT, versionPresetShapes                  = 7, 7
	versionUnread, versionEnvelopes                  = 8, 8 // the latter also has alternatives in a SHAPE, and the policy ACCEPT
)

func (s *Store) runs(version int) bool { return s.Version == 0 || s.Version >= version }

// valueAt returns the value of the policy of a kind on exactly a prefix, or "".
func (s *Store) valueAt(prefix, kind string) string {
	return append(filter(s.Policies, func(p session.Policy) bool { return p.Prefix == prefix && p.Kind == kind }), session.Policy{})[0].Value
}

// value returns the policy of a kind that the planned rule already has, or "". A new USER inherits nothing from shorter prefixes.
func (d *decision) value(kind string) (value string) {
	for length := len(d.planned.Prefix); value == "" && length >= len(d.planned.App); length-- {
		value = d.store.valueAt(d.planned.Prefix[:length], kind)
	}
	return strings.ToLower(value)
}

// chooseShape sets the planned SHAPE. One in force is widened for new ids, and one is added only if that excludes no session.
func (d *decision) chooseShape() {
	if d.planned.Prefix != d.prefix {
		return
	}
	var shape scan.Shape
	if d.inForce.Prefix == d.prefix && (d.keeps || d.has(OtherPath) || d.inForce.User == "") {
		shape = d.inForce.Shape
	}
	var sure, added []Sample // the sessions with a signature or a user, and those of them that need a new form
	for at, s := range d.sessions {
		if at < d.signed || d.ids[at] != "" {
			sure = append(sure, s)
		}
		if (at < d.signed || d.ids[at] != "") && (!shape.Match(d.id(s)) || shape.String() == "" && !d.keeps) {
			added = append(added, s)
			d.reportIf(at >= d.signed && !d.has(Unsigned), Unsigned)
		}
	}
	text, own := shape.String(), d.shapeFor(sure)
	isTooWide := d.keeps && (text == "" || text == phpID) && own != "" && !strings.Contains(own, "|") && d.signed+len(d.named) > 0
	isTooWide = isTooWide && len(d.id(sure[0])) >= minIDLength
	switch {
	case len(added) > 0:
		text = strings.TrimPrefix(text+"|"+d.shapeFor(added), "|")
	case isTooWide && d.mayNarrow():
		text = own
	case isTooWide:
		d.report(Issue{Code: LacksShape, Fix: d.withShape("POLICY", "SET", d.prefix)})
	}
	d.planned.Shape, _ = scan.ParseShape(text)
	if len(added) > 0 && d.planned.User != "" {
		d.reportIf(d.planned.Shape.String() == "", NoShape)
		d.reportIf(d.inForce.User == "" && d.inForce.Shape.String() != "", ReplacesShape)
		d.reportIf(!d.has(NoShape) && slices.ContainsFunc(added, func(s Sample) bool { return len(d.id(s)) < minIDLength }), ShortIDs)
		d.reportIf(slices.ContainsFunc(added, func(s Sample) bool { return len(s.Key) != len(added[0].Key) }), MixedIDs)
	}
}

// mayNarrow reports whether the sample has all keys of the rule in force, and no other prefix depends on that rule.
func (d *decision) mayNarrow() bool {
	inherits := func(r *session.Rule) bool { return r != d.inForce && r.App == d.inForce.App }
	depends := func(a *application) bool {
		return a != d.application && d.store.Rules.Match(a.sessions[0].Key) == d.inForce
	}
	return !d.store.Partial && !slices.ContainsFunc(d.store.Rules.All(), inherits) && !slices.ContainsFunc(d.evidence.applications, depends)
}

// chooseGuest plans the policy GUEST. Beside a path in force, only an id that owns most sessions counts as a guest's.
func (d *decision) chooseGuest() string {
	c := d.counts
	switch {
	case c.Guests == 0 || d.inForce.Guest != "":
		return d.inForce.Guest
	case slices.Contains(d.named, c.Guest):
		return "off"
	case AreGuests(c.Guests, c.Users) && (d.keeps || c.Guests < c.Users):
	case d.keeps:
		return ""
	default:
		d.report(Issue{Code: MaybeGuest, Other: c.Guest})
	}
	return c.Guest
}

// planSessions adds the step that turns the rule in force into the planned one. It keeps a FENCE and a MARK that the
// operator has set, unless they cannot work for the framework.
func (d *decision) planSessions() {
	want, has := d.planned, cmp.Or(d.store.Rules.Of(d.planned.Prefix), new(session.Rule))
	want.Guest = d.chooseGuest()
	fence, mark := d.value("fence"), d.value("mark")
	if fence == "" || !d.keeps && has.Fence != 0 && has.FenceAll != (d.Fence == FenceAll) {
		fence = fences[d.Fence]
	}
	if mark == "" || mark == "logout" && d.MarksLogins && d.Name != "" {
		mark = marks[d.MarksLogins]
	}
	step := Step{Part: SessionPolicies, Command: Command{"POLICY", "SET", want.Prefix}.With([][3]string{
		{"USER", has.User, want.User}, {"SHAPE", has.Shape.String(), want.Shape.String()}, {"FIELD", has.Field, want.Field},
		{"ENDED", has.Ended, want.Ended}, {"FENCE", d.value("fence"), fence}, {"MARK", d.value("mark"), mark}, {"GUEST", has.Guest, want.Guest}})}
	if len(step.Command) == 3 {
		return
	}
	if needs := versionOf(want); !d.store.runs(needs) {
		d.report(Issue{Code: OldCluster, Other: strconv.Itoa(needs)})
	}
	if d.Name != "" && !d.keeps && fence == fences[d.Fence] && mark == marks[d.MarksLogins] && d.store.runs(versionPresetShapes) {
		step.Command = Command{"POLICY", "PRESET", d.Name}.With([][3]string{
			{"PREFIX", d.Prefix, d.prefix}, {"PATH", "", d.presetPath()}, {"GUEST", "", want.Guest}, {"SHAPE", d.Shape, want.Shape.String()}})
	}
	d.steps = append(d.steps, step)
}

func versionOf(rule *session.Rule) int {
	switch {
	case rule.Path.HasEnvelope() || rule.Shape.HasAlternatives():
		return versionEnvelopes
	case rule.Path.ReadsJWT():
		return versionJWT
	case rule.Guest != "":
		return versionGuests
	}
	return versionMarks
}

// presetPath returns the planned path as the option PATH of the framework's preset, or "" if that needs none.
func (d *decision) presetPath() string {
	path := d.planned.User
	relative := strings.ReplaceAll(path, d.Root+".", "")
	switch {
	case d.User != "" && path == d.fullPath(""):
		return ""
	case d.Name != "" && strings.Count(path, d.Root+".") == strings.Count(relative, "|")+1:
		return relative
	}
	return path
}

// Touch is a proposed value of the policy TOUCH, with the caveat to show the operator. POLICY PRESET never sets TOUCH,
// because it trades exact expiry for fewer writes.
type Touch struct{ Value, Caveat string }

const endsLate = "TOUCH covers every key under the prefix, also those that are no sessions. A session may end up to 5 % late"

// The proposed values of TOUCH: SlackTouch before cluster version 4, and LocalTouch from that version on.
var (
	SlackTouch = Touch{"5%", endsLate + "."}
	LocalTouch = Touch{"5%,local", endsLate + ", and a touch may answer 1 for a session that another host has just deleted."}
)

// ProposeTouch returns the policy TOUCH for a framework's sessions, whose ids have a shape. ok is false if it would save
// nothing, or if the operator has set one. TOUCH ignores the SHAPE, so the prefix must hold nothing but sessions either.
func (s *Store) ProposeTouch(p Preset, prefix, shape string, samples []Sample) (_ Touch, ok bool) {
	rule, scanner := NewRule(p, prefix, shape, ""), new(scan.Scanner)
	variants := filter(frameworks, func(f *framework) bool { return f.Name == p.Name && f.alwaysWrites != nil })
	isUnsuited := func(sample Sample) bool {
		isCounter := sample.Value != nil && find(scanner, rule, sample).Reason == scan.Stray
		isHash := sample.Fields != nil && p.Field == ""
		alwaysWrites := slices.ContainsFunc(variants, func(f *framework) bool { return f.alwaysWrites(sample) })
		return strings.HasPrefix(sample.Key, prefix) && (isCounter || isHash || alwaysWrites || !covers(rule, strings.TrimSuffix(sample.Key, p.LockSuffix)))
	}
	isHidden := s.Hidden && s.Version != 0
	isSet := slices.ContainsFunc(s.Policies, func(p session.Policy) bool { return p.Kind == "touch" && strings.HasPrefix(prefix, p.Prefix) })
	isShared := slices.ContainsFunc(s.Others, func(key string) bool { return strings.HasPrefix(key, prefix) })
	switch {
	case !p.Touches || prefix == "" || isHidden || isSet || isShared || slices.ContainsFunc(samples, isUnsuited):
		return Touch{}, false
	case s.Hidden || s.Version >= versionLocalTouches:
		return LocalTouch, true
	}
	return SlackTouch, true
}

// planTouch adds the policy TOUCH if the prefix is named for sessions. Other keys are likely to appear under any other.
func (d *decision) planTouch() {
	touch, ok := d.store.ProposeTouch(d.Preset, d.prefix, d.shapeFor(d.sessions), d.evidence.samples)
	switch {
	case !ok || d.planned.Prefix != d.prefix || d.signed == 0 || d.has(UnclearPrefix, TwoFrameworks):
	case SpeaksOfSessions(d.prefix):
		d.steps = append(d.steps, Step{Part: TouchPolicy, Command: Command{"POLICY", "SET", d.prefix, "TOUCH", touch.Value}, Caveat: touch.Caveat})
	default:
		d.report(Issue{Code: MaybeTouch})
	}
}

// Hints holds the prefixes that an operator has chosen, directly or through the rules in force, which may be nil.
type Hints struct {
	Prefix string
	Rules  *session.Rules
}

// Advise returns one hint for each detected prefix for which the TOUCH value t is suitable, and the total number of touches
// (TTL extensions) that those policies would keep out of the log. touches holds the number of touches by key.
func (t Touch) Advise(samples []Sample, touches map[string]int, hints Hints) (advice []string, saved int) {
	e := Survey(samples, cmp.Or(hints.Rules, new(session.Rules)), Answers{Prefix: &hints.Prefix})
	const text = "Most writes only extend sessions. POLICY SET %s TOUCH %s saves such writes. %s POLICY SET %[1]s TOUCH 0%% declines."
	for _, a := range e.applications {
		d := decision{application: a, evidence: &e}
		d.checkPrefix()
		own := 0
		for _, s := range a.sessions[:a.signed] {
			own += touches[s.Key]
		}
		// A framework that sends no touches by default can be configured to.
		preset := a.Preset
		preset.Touches = preset.Touches || SpeaksOfSessions(a.prefix)
		_, suits := new(Store).ProposeTouch(preset, a.prefix, a.shapeFor(a.sessions), e.samples)
		isSure := d.issues == nil && (a.signed > 1 || a.isDefault(a.prefix) || a.isHinted)
		if own > 0 && suits && isSure && !strings.Contains(a.prefix, "*") { // POLICY SET refuses a prefix with a *
			advice = append(advice, fmt.Sprintf(text, Quote(a.prefix), t.Value, t.Caveat))
			saved += own
		}
	}
	return advice, saved
}

const unreadCaveat = "When memory is full, sessions that have no user and were never read are evicted, the oldest first. A crawler leaves those, " +
	"but so does a login form that is left open, or a login that the policy misses until its next request. " +
	"Sessions that exist already are kept, because a browser may have come back to them."

// planEviction adds the policy ANONYMOUS unread. It would evict any record that the rule mistakes for a session without a
// user, so it needs a prefix and a SHAPE. A value that is set stays.
func (d *decision) planEviction() {
	rule := d.planned
	hasGap := slices.ContainsFunc(d.issues, func(i Issue) bool { return i.isOpenGap() && !d.isAccepted(i) })
	switch value := d.value("anonymous"); {
	case rule.User == "":
	case value != "keep" && value != "" && (hasGap || rule.Shape.String() == ""):
		d.report(Issue{Code: EvictsTooMuch, Fix: Command{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "keep"}})
	case value == "unread" || value == "evict":
	case value != "":
		d.report(Issue{Code: KeepsAnonymous})
	case !d.store.runs(versionUnread):
		d.report(Issue{Code: EvictionNeedsVersion, Other: strconv.Itoa(versionUnread)})
	case rule.Prefix == "" || rule.Shape.String() == "":
		d.report(Issue{Code: EvictionNeedsKeys})
	default:
		d.steps = append(d.steps, Step{Part: EvictionPolicy, Command: Command{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "unread"}, Caveat: unreadCaveat})
	}
}

var plainWord, escapedBytes = regexp.MustCompile(`^[\w:.%,-]+$`), regexp.MustCompile(`[^ -~]|["\\]`)

// Quote quotes arbitrary bytes as one argument for redis-cli's prompt, using only printable ASCII.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	escape := func(bytes string) string { return `\x` + strings.ReplaceAll(fmt.Sprintf("% x", bytes), " ", `\x`) }
	return `"` + escapedBytes.ReplaceAllStringFunc(word, escape) + `"`
}

// Command is the words of a Redis command.
type Command []string

// String formats the command for pasting at redis-cli's prompt.
func (c Command) String() string {
	var quoted []string
	for _, word := range c {
		quoted = append(quoted, Quote(word))
	}
	return strings.Join(quoted, " ")
}

// With appends the options whose value changes. Each has its name, its old value and its new one.
func (c Command) With(options [][3]string) Command {
	for _, option := range options {
		if option[1] != option[2] {
			c = append(c, option[0], option[2])
		}
	}
	return c
}
