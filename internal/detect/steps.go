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
	versionDescent                                   = 9
)

func (s *Store) runs(version int) bool { return s.Version == 0 || s.Version >= version }

// valueAt returns the value of the policy of a kind on exactly a prefix, or "".
func (s *Store) valueAt(prefix, kind string) string {
	return append(filter(s.Policies, func(p session.Policy) bool { return p.Prefix == prefix && p.Kind == kind }), session.Policy{})[0].Value
}

// ownerOf returns the prefix from which the planned rule has a kind of policy, or would. A new USER inherits nothing from shorter
// prefixes.
func (d *decision) ownerOf(kind string) string {
	for length := len(d.planned.Prefix); length >= len(d.planned.App); length-- {
		if prefix := d.planned.Prefix[:length]; d.store.valueAt(prefix, kind) != "" {
			return prefix
		}
	}
	return d.planned.Prefix
}

// value returns the policy of a kind that the planned rule already has, or "". Only a path keeps its case.
func (d *decision) value(kind string) string {
	value := d.store.valueAt(d.ownerOf(kind), kind)
	if session.IsPlace(value) {
		return value
	}
	return strings.ToLower(value)
}

// isByHand reports whether the operator has set a kind of policy of the planned rule, so that no plan may change it. If the
// store cannot tell, that goes for what no detection would be needed to correct.
func (d *decision) isByHand(kind string) bool {
	if !d.store.runs(versionDescent) {
		return d.value(kind) != "" && (kind == "fence" || kind == "mark")
	}
	return slices.Contains(d.store.SetByHand[d.ownerOf(kind)], kind)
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
	case isTooWide && d.mayNarrow() && !d.isByHand("shape"):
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

// planSessions sets the command that turns the rule in force into the planned one.
func (d *decision) planSessions() {
	want, has := d.planned, cmp.Or(d.store.Rules.Of(d.planned.Prefix), new(session.Rule))
	want.Guest = d.chooseGuest()
	fence, mark := d.value("fence"), d.chooseMark()
	isOfOtherFramework := !d.keeps && has.Fence != 0 && has.FenceAll != (d.Fence == FenceAll) && !d.isByHand("fence")
	if fence == "" || isOfOtherFramework {
		fence = fences[d.Fence]
	}
	options := Command{}.With([][3]string{
		{"USER", has.User, want.User}, {"SHAPE", has.Shape.String(), want.Shape.String()}, {"FIELD", has.Field, want.Field},
		{"ENDED", has.Ended, want.Ended}, {"FENCE", d.value("fence"), fence}, {"MARK", d.value("mark"), mark}, {"GUEST", has.Guest, want.Guest}})
	if len(options) == 0 {
		return
	}
	for pair := range slices.Chunk(options, 2) {
		kind := strings.ToLower(pair[0])
		isAsked := kind == "user" && len(d.named) > 0
		if d.isByHand(kind) && !isAsked {
			d.report(Issue{Code: SetByHand, Path: pair[0]})
		}
		if !d.isByHand(kind) {
			d.kinds = append(d.kinds, kind)
		}
	}
	if needs := versionOf(want); !d.store.runs(needs) {
		d.report(Issue{Code: OldCluster, Other: strconv.Itoa(needs)})
	}
	d.command = append(Command{"POLICY", "SET", want.Prefix}, options...)
	isPreset := d.Name != "" && !d.keeps && fence == fences[d.Fence] && mark == d.presetMark()
	if isPreset && !slices.ContainsFunc(presetKinds, d.isByHand) && d.store.runs(versionPresetShapes) {
		d.command = Command{"POLICY", "PRESET", d.Name}.With([][3]string{
			{"PREFIX", d.Prefix, d.prefix}, {"PATH", "", d.presetPath()}, {"GUEST", "", want.Guest}, {"SHAPE", d.Shape, want.Shape.String()}})
	}
}

// presetKinds are the kinds of policy that POLICY PRESET overwrites.
var presetKinds = []string{"user", "shape", "field", "ended", "fence", "mark"}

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
