// Package preset knows how web frameworks store their sessions: under which keys, where the values name the user, and
// which fence is safe. It also detects sessions in a sample of keys. Its names are adapters to package internal/detect,
// which documents them.
package preset

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/internal/detect"
)

type (
	Preset = detect.Preset // how a framework stores sessions in its default configuration
	Fence  = detect.Fence  // which late writes to an ended session are dropped
	Sample = detect.Sample // a sampled key with its value
	Gap    = detect.Gap    // a reason why a revoke may not end exactly its user's sessions
)

// Hints holds the prefixes that an operator has chosen, directly or through the rules in force, which may be nil.
type Hints struct {
	Prefix string
	Rules  *session.Rules
}

const FenceUser, FenceAll = detect.FenceUser, detect.FenceAll

func All() []Preset                                     { return detect.Presets() }
func Detect(samples []Sample) []Finding                 { return DetectWith(samples, Hints{}) }
func Lookup(name string) (Preset, bool)                 { return detect.Lookup(name) }
func Fields() (names []string)                          { return detect.Fields(new(session.Rules)) }
func Quote(word string) string                          { return detect.Quote(word) }
func GuestIDs() []string                                { return detect.GuestIDs() }
func AreGuests(own, all int) bool                       { return detect.AreGuests(own, all) }
func CachedDB(samples []Sample) (n int)                 { return detect.CachedDB(samples) }
func LoginRemedy(rule *session.Rule) string             { return detect.LoginRemedy(rule) }
func ShapeOfIDs(prefix string, samples []Sample) string { return detect.ShapeOfIDs(prefix, samples) }

// Gaps returns the gaps in the rules' coverage of the sampled sessions, including those of a revoke of user, unless that is "".
func Gaps(samples []Sample, rules *session.Rules, user string) (all []Gap) {
	return detect.Survey(samples, rules, detect.Answers{Revoked: user}).Decide(detect.Store{Rules: rules}).Gaps()
}

// Finding describes the sessions of one framework under one prefix, as if no policy were in force.
type Finding struct {
	Preset       Preset
	Prefix       string
	Guess, Shape string // the path to the user and the pattern of the ids; "" for the preset's own, or if there is none

	Users, None, Unreadable, Unfit int // see detect.Counts, as for Guest and Guests
	Recognized, Guests             int // Recognized counts the samples that have the framework's signature
	Guest                          string

	Doubt   string     // why a person should review the finding before its policies are set, as a lower-case clause; or ""
	Choices []*Reading // if several paths may lead to the user, those paths, beginning with Guess
	Flag    string     // the path of an entry such as loggedIn that accompanies the user, or ""

	plan    detect.Application
	samples []Sample
}

// Reading is a path that may lead to the user. Sessions and User are not filled, because a plan shows no values.
type Reading struct {
	Path     string
	Sessions int
	User     string
}

// DetectWith returns a finding for each prefix that holds sessions, those with the most users first.
func DetectWith(samples []Sample, hints Hints) (all []Finding) {
	for _, a := range detect.Survey(samples, cmp.Or(hints.Rules, new(session.Rules)), detect.Answers{Prefix: &hints.Prefix}).Decide(detect.Store{Rules: new(session.Rules)}).Applications {
		f := counted(a.Prefix, a.Counts, slices.Concat(a.Sessions, a.Others))
		f.Preset, f.Guess, f.Shape, f.Recognized, f.Doubt, f.plan = a.Preset, a.Path, a.Shape, a.Signed, a.Doubt(), a
		if a.Preset.Name == "" { // Guess is a complete path then, with which any preset works
			f.Preset = All()[max(0, slices.IndexFunc(All(), func(p Preset) bool { return p.Prefix == a.Prefix && p.Root == a.Preset.Root }))]
			f.Guess = strings.TrimPrefix(f.Guess, f.Preset.Root+".")
		}
		for _, i := range a.Issues {
			switch i.Code {
			case detect.HasFlag, detect.FlagLogout:
				f.Flag = i.Path
			case detect.RivalPaths:
				f.Choices = []*Reading{{Path: a.Path}, {Path: i.Other}}
			}
		}
		all = append(all, f)
	}
	return all
}

// Try returns the counts that an existing rule finds in the samples. Unlike the rule, it counts guests as users.
func Try(rule *session.Rule, samples []Sample) Finding {
	return counted(rule.Prefix, detect.Count(rule, samples), samples)
}

func counted(prefix string, c detect.Counts, samples []Sample) Finding {
	return Finding{Prefix: prefix, Users: c.Users, None: c.None, Unreadable: c.Unreadable, Unfit: c.Unfit, Guest: c.Guest, Guests: c.Guests, samples: samples}
}

// InForce returns the existing rule that is meant for the finding's sessions, or nil, and the result of Try for that rule.
func (f Finding) InForce(rules *session.Rules) (*session.Rule, Finding) {
	if rule := detect.InForce(rules, f.Prefix, f.samples); rule != nil {
		return rule, Try(rule, f.samples)
	}
	return nil, Finding{}
}

// Commands returns the POLICY PRESET for a finding, followed by a POLICY SET if the finding has a Shape.
func (f Finding) Commands() [][]string {
	words := detect.Command{"POLICY", "PRESET", f.Preset.Name}.With([][3]string{{"PREFIX", f.Preset.Prefix, f.Prefix}, {"PATH", "", f.Guess}, {"GUEST", "", f.Guest}})
	return [][]string{words, {"POLICY", "SET", f.Prefix, "SHAPE", f.Shape}}[:1+min(1, len(f.Shape))]
}

// Command returns a single POLICY SET with the same effect as Commands. It needs a Shape, and cluster version 5.
func (f Finding) Command() ([]string, error) {
	policies, err := f.Preset.MarkedPolicies(f.Guess, 0)
	words := detect.Command{"POLICY", "SET", f.Prefix, "shape", f.Shape}.With([][3]string{{"guest", "", f.Guest}, {"PRESET", "", f.Preset.Name}})
	if at := slices.Index(policies, "shape"); at >= 0 {
		policies = slices.Delete(policies, at, at+2)
	}
	return append(words, policies...), err
}

func (f Finding) rule(shape string) *session.Rule {
	path, _ := f.Preset.Path(f.Guess)
	return detect.NewRule(f.Preset, f.Prefix, shape, path.String())
}

// Databases returns the databases in which the finding has sessions.
func (f Finding) Databases() (all []int) {
	for _, s := range f.plan.Sessions {
		all = append(all, s.DB)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// WithoutUser returns the samples under the finding's prefix in which it has found no user.
func (f Finding) WithoutUser() (samples []Sample) {
	rule := f.rule(cmp.Or(f.Shape, f.Preset.Shape))
	return slices.DeleteFunc(slices.Clone(f.samples), func(s Sample) bool { return detect.Count(rule, []Sample{s}).Users > 0 })
}

// HasNeighbours reports whether the preset's own shape would match sampled keys that the finding's Shape excludes.
//
// Deprecated: Holdfast does not use it.
func (f Finding) HasNeighbours(samples []Sample) bool {
	wide, narrow := detect.Count(f.rule(f.Preset.Shape), samples), detect.Count(f.rule(f.Shape), samples)
	return wide.Users+wide.None+wide.Unreadable > narrow.Users+narrow.None+narrow.Unreadable
}

func (f Finding) Gaps(r *session.Rules, user string) []Gap { return Gaps(f.samples, r, user) }
func (f Finding) IsExempt(rules *session.Rules) bool       { return detect.IsExempt(rules, f.plan.Sessions) }
func (f Finding) IsFaint() bool                            { return f.Recognized == 0 && f.plan.Has(detect.ShortIDs) }
func (f Finding) SeemsOtherData() bool                     { return f.plan.Has(detect.MaybeOtherData) }
func (f Finding) FitsNoShape() bool                        { return f.plan.Has(detect.NoShape, detect.ShortIDs) }
func (f Finding) IsNamedForSessions() bool {
	return !f.plan.Has(detect.UnclearPrefix) && detect.SpeaksOfSessions(f.Prefix)
}
