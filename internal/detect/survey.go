package detect

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

const (
	MaxDevices        = 20     // how many sessions may have one value at an entry that is not firm, if it is to be one person's id
	distinctiveLength = 4      // a shorter id can be at any entry by chance, such as a counter
	maxApplications   = 8      // more prefixes of one framework suggest that a part of the prefix varies
	maxEntries        = 10_000 // the distinct paths of one application, which bounds the time of a survey
)

// Answers are the facts that the operator has given.
type Answers struct {
	Prefix  *string  // the prefix of the sessions' keys; nil if it was not given
	Users   []string // the ids of people who are logged in
	Revoked string   // the id of a user who is to be revoked, for which the plan also checks what that would miss; or ""
}

// Evidence is the result of a survey: facts about the sampled keys.
type Evidence struct {
	Answers
	samples      []Sample
	applications []*application // sorted by prefix
}

// application holds the facts about the sampled keys under one prefix.
type application struct {
	*framework
	prefix   string
	sessions []Sample // those with a framework's signature, followed by those that only have a session's kind of id
	signed   int      // how many sessions have a signature
	others   []Sample // the other keys under the prefix
	entries  []*entry // what the sessions hold, sorted by kind

	isHinted  bool // the operator has named the prefix, directly or by a policy
	isFound   bool // only a named id has led to the prefix
	isUnclear bool // the keys do not show where the prefix ends and the id begins
	isMixed   bool // some of the signatures are another framework's
	hasRivals bool // other keys hold the named ids too, and are as likely to be sessions
}

func (a *application) id(s Sample) string { return s.Key[len(a.prefix):] }

// surveyor has the state of one survey.
type surveyor struct {
	Answers
	Walker
	scanner scan.Scanner
	rules   *session.Rules
	hints   []string                     // the prefixes that the operator has named, directly or by a policy
	probes  map[*framework]*session.Rule // how each framework's preset reads its sessions
}

// Survey groups the samples by the prefixes of their sessions, and reads the sessions' entries. It recognizes sessions by
// their values under any prefix. Other values count only under a framework's default prefix, under a prefix that the
// operator or a rule names, or if they hold a named id.
func Survey(samples []Sample, rules *session.Rules, answers Answers) Evidence {
	answers.Users = slices.Compact(slices.Sorted(slices.Values(answers.Users)))
	s := surveyor{Answers: answers, rules: rules, probes: map[*framework]*session.Rule{}}
	for _, f := range frameworks {
		s.probes[f] = f.probe(f.Prefix, f.Shape)
	}
	if s.Prefix != nil && (*s.Prefix != "" || len(s.Users) > 0) {
		s.hints = append(s.hints, *s.Prefix)
	}
	for _, rule := range filter(rules.All(), func(rule *session.Rule) bool { return rule.User != "" }) {
		s.hints = append(s.hints, rule.App)
	}
	places := s.sortByPrefix(samples)
	for _, a := range places {
		s.chooseFramework(a)
	}
	s.addUnsigned(places)
	places = filter(places, func(a *application) bool { return len(a.sessions) > 0 })
	// Keys that have only a default prefix count if nothing else does.
	places = best(places, func(a *application) []int {
		return points(a.signed > 0 || a.isHinted || a.isFound || looksRandom(a.id(a.sessions[0])))
	})
	for _, a := range places {
		s.chooseFormat(a)
		a.entries = s.entriesOf(a)
	}
	hasOnlyStrays := func(a *application) bool {
		return a.signed == 0 && !a.isHinted && Count(a.probe("", ""), a.sessions) == Counts{}
	}
	return Evidence{answers, samples, slices.DeleteFunc(places, hasOnlyStrays)}
}

// recognizes reports whether a sample has a framework's signature, or its default key and its own entry for the user.
func (s *surveyor) recognizes(f *framework, sample Sample) bool {
	isSigned := f.signature != nil && f.signature(sample)
	if f.proof != nil && f.proof(sample) {
		return true
	}
	if !isSigned && (f.User == "" || !covers(s.probes[f], sample.Key)) {
		return false
	}
	found := find(&s.scanner, s.probes[f], sample)
	return found.Outcome == scan.User || isSigned && (found.Outcome == scan.None || found.Reason == scan.Unfit)
}

// chooseFramework prefers a framework whose own entry names a user, and then one that recognizes all sessions.
func (s *surveyor) chooseFramework(a *application) {
	a.framework = unknown("", "")
	if len(a.sessions) == 0 {
		return
	}
	candidates := filter(frameworks, func(f *framework) bool { return s.recognizes(f, a.sessions[0]) })
	a.framework = best(candidates, func(f *framework) []int {
		misses := func(sample Sample) bool { return !s.recognizes(f, sample) }
		namesUser := func(sample Sample) bool {
			return f.User != "" && find(&s.scanner, s.probes[f], sample).Outcome == scan.User
		}
		return points(slices.ContainsFunc(a.sessions, namesUser), !slices.ContainsFunc(a.sessions, misses), f.signature != nil && f.signature(a.sessions[0]))
	})[0]
	a.isMixed = slices.ContainsFunc(a.sessions, func(sample Sample) bool { return !s.recognizes(a.framework, sample) })
	if slices.ContainsFunc(a.sessions, func(sample Sample) bool { return !a.isWeak(sample) }) {
		a.others = append(a.others, filter(a.sessions, a.isWeak)...)
		a.sessions = slices.DeleteFunc(a.sessions, a.isWeak)
	}
	a.signed = len(a.sessions)
}

// unknown returns the entry of a framework that is not in the table. It may reuse session ids.
func unknown(root, field string) *framework {
	return &framework{Preset: Preset{Root: root, Field: field, ReusesIDs: true}, isKnownByKey: true}
}

// group is the keys of one length under one prefix that may be sessions.
type group struct {
	*application
	length int
}

// addUnsigned takes keys without a signature for sessions if a policy covers them, or if they have a random id. Carts and
// orders have such ids too, so keys with a TTL are preferred. If ids were named, only the likeliest keys that hold them count.
func (s *surveyor) addUnsigned(places []*application) {
	keys := map[group][]Sample{}
	for _, a := range places {
		random := filter(a.others, func(key Sample) bool { return a.isKnownByKey && looksRandom(a.id(key)) && CachedDB([]Sample{key}) == 0 })
		for _, key := range best(append(random, a.sessions...), func(key Sample) []int { return points(key.Expires) }) {
			keys[group{a, len(key.Key)}] = append(keys[group{a, len(key.Key)}], key)
		}
	}
	held := func(g group) int {
		return len(filter(s.Users, func(id string) bool { return len(s.Holdings(keys[g], []string{id})) > 0 }))
	}
	likeliest := best(filter(slices.Collect(maps.Keys(keys)), func(g group) bool { return held(g) > 0 }), func(g group) []int {
		return append([]int{held(g)}, points(!g.isFound, keys[g][0].Expires, !recordPrefix.MatchString(g.prefix+"0"), SpeaksOfSessions(g.prefix))...)
	})
	for _, a := range places {
		isNamed := slices.ContainsFunc(likeliest, func(g group) bool { return g.application == a })
		isFaint := a.signed == 0 && !a.isFound && !slices.ContainsFunc(a.others, func(key Sample) bool { return looksRandom(a.id(key)) })
		isSession := func(key Sample) bool {
			g, rule := group{a, len(key.Key)}, s.rules.Match(key.Key)
			isLikely := keys[g] != nil && key.Expires == keys[g][0].Expires && (slices.Contains(likeliest, g) || !isNamed && !a.isFound)
			isCovered := rule != nil && (isFaint || rule.Shape.String() != "")
			a.hasRivals = a.hasRivals || a.isKnownByKey && isLikely && isNamed && !isCovered && len(likeliest) > 1
			return a.isKnownByKey && (isCovered || isLikely && idCharacters.MatchString(a.id(key)) || isFaint && !s.rules.Has(a.prefix))
		}
		a.sessions = append(a.sessions, filter(a.others, isSession)...)
		a.others = slices.DeleteFunc(a.others, isSession)
	}
}

// chooseFormat describes sessions without a signature by the format that decodes most of them, and any sessions by the format
// and the hash field that hold the named ids.
func (s *surveyor) chooseFormat(a *application) {
	rule := cmp.Or(s.rules.Of(a.prefix), new(session.Rule))
	decoded := func(root string) []int {
		counts := Count(unknown(root, rule.Field).probe(a.prefix, ""), a.sessions)
		return []int{counts.None + counts.Unfit}
	}
	if envelope, _, hasEnvelope := strings.Cut(rule.User, ".@data"); a.signed == 0 && hasEnvelope {
		a.framework = unknown(envelope+".@data", "")
	} else if a.signed == 0 {
		a.framework = unknown(best(formats, decoded)[0], rule.Field)
	}
	usual := filter(frameworks, func(f *framework) bool { return a.prefix != "" && f.isDefault(a.prefix) })
	if a.signed == 0 && usual != nil && rule.User == "" && decoded(a.Root)[0] == 0 {
		a.framework = usual[0] // its values may be encrypted
	}
	held := s.bestHoldings(a)
	if len(held) > 0 && !slices.ContainsFunc(held, func(h Holding) bool { return h.field == a.Field && strings.Contains(a.Root, h.format) }) {
		f := unknown(held[0].format, held[0].field)
		f.EndedField, f.Fence, f.Shape = a.EndedField, a.Fence, a.Shape
		a.framework = f
	}
	if len(held) > 0 && a.Name == "" && a.Field == "" {
		s.findEnvelope(a, held)
	}
}

// bestHoldings returns the places in the sessions that are likeliest to hold the named ids as those of users.
func (s *surveyor) bestHoldings(a *application) []Holding {
	all, counts := s.Holdings(a.sessions, s.Users), map[Holding]int{}
	for _, h := range all {
		counts[h]++
	}
	return best(all, func(h Holding) []int {
		ids := filter(s.Users, func(id string) bool { return counts[Holding{h.field, h.format, h.name, id}] > 0 })
		return append(points(a.kindOf(h.name) <= idToken, counts[h] <= MaxDevices), len(ids))
	})
}

// findEnvelope looks for an object in which an unknown framework wraps the application's entries, because it may save back
// nothing outside it. That is one which every session has, which holds the named ids, and which is not the user's own.
func (s *surveyor) findEnvelope(a *application, held []Holding) {
	object, _, _ := strings.Cut(held[0].name, ".")
	envelope := NewRule(a.Preset, "", "", a.Root+"."+object+".@data")
	isOutside := func(h Holding) bool {
		return !strings.HasPrefix(h.name, object+".") || strings.HasPrefix(h.name, object+".@")
	}
	lacksIt := func(key Sample) bool {
		return string(key.Value) != "{}" && !key.has(object) && find(&s.scanner, envelope, key).Outcome == scan.None
	}
	isUsers := a.kindOf(object+".id") <= maybeLogin
	if envelope.Path.HasEnvelope() && !isUsers && !slices.ContainsFunc(held, isOutside) && !slices.ContainsFunc(a.sessions, lacksIt) {
		a.framework = unknown(envelope.User, "")
	}
}

func (p *Preset) isDefault(prefix string) bool {
	return p.Name != "" && (prefix == p.Prefix || prefix != "" && prefix == p.OtherPrefix)
}
