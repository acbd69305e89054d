package preset

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// Sample is a key with its value.
type Sample struct {
	Key    string
	Value  []byte            // of a string
	Fields map[string][]byte // of a hash; nil for a string
}

// Fields returns the fields that the Sample of a hash needs.
func Fields() (names []string) {
	for _, p := range All() {
		if p.Field != "" {
			names = append(names, p.Field, p.EndedField)
		}
	}
	return names
}

// Finding is a framework whose sessions are among the samples.
type Finding struct {
	Preset Preset
	Prefix string // as found, which need not be the preset's
	Guess  string // the guess that gave most users; "" if the default path gave some, or no guess did
	Shape  string // the SHAPE that keeps other keys under the prefix out; "" if the preset's will do

	Users, None, Unreadable int // samples by outcome
	Unfit                   int // of Unreadable: the format is right, but the path leads to no id
	Recognized              int // samples whose values show the framework

	Guest  string // the most frequent of GuestIDs; "" if no sample has one
	Guests int    // of Users: those with that id

	// Doubt says why a person should look at the finding before its policies are set, as the end of a sentence. It is "" if
	// the samples leave none.
	Doubt string

	surePrefix bool     // it is known or shared by several sessions, and so holds no id
	samples    []Sample // those that belong to the prefix
	ids        []string // the user of each, or ""
}

// Detect is DetectWith without hints.
func Detect(samples []Sample) []Finding { return DetectWith(samples, Hints{}) }

// DetectWith returns a finding for each prefix that holds sessions, those with most users first. It recognizes sessions by their
// values under any prefix, and tries other values under the default prefixes and the hints. Without a login by Passport, a
// release of Fastify before 11.2 passes for Express.
func DetectWith(samples []Sample, hints Hints) (all []Finding) {
	var readers []*reader
	scanner := new(scan.Scanner)
	for _, p := range All() {
		readers = append(readers, p.reader(scanner, ""))
	}
	places := sortByPrefix(samples, readers, hints)
	prefixes := map[string]int{} // of each framework
	for prefix, place := range places {
		var candidates []Finding
		for _, r := range readers {
			if f, ok := r.examine(prefix, place); ok {
				candidates = append(candidates, f)
			}
		}
		if len(candidates) > 0 {
			best := slices.MaxFunc(candidates, func(a, b Finding) int { return slices.Compare(a.rank(), b.rank()) })
			prefixes[best.Preset.Name]++
			all = append(all, best)
		}
	}
	for i, f := range all {
		doubt := f.doubtAboutPrefix(places[f.Prefix], prefixes[f.Preset.Name])
		all[i].Doubt = cmp.Or(doubt, f.Doubt)
		all[i].surePrefix = doubt == "" && (f.Recognized > 1 || f.Preset.isDefault(f.Prefix) || places[f.Prefix].hinted)
	}
	slices.SortFunc(all, func(a, b Finding) int { return cmp.Or(b.Users-a.Users, cmp.Compare(a.Prefix, b.Prefix)) })
	return all
}

// rank orders the findings for one prefix, the best last.
func (f Finding) rank() []int {
	guessed := min(len(f.Guess), 1)
	return []int{min(f.Users, 1), min(f.Recognized, 1), -guessed, f.Users, f.Recognized, f.None + f.Unfit}
}

// examine returns what a preset finds at a place, and whether anything suggests it.
func (r *reader) examine(prefix string, place *place) (_ Finding, ok bool) {
	recognized := slices.DeleteFunc(slices.Clone(place.samples), func(s Sample) bool { return !r.recognizes(s) })
	usual := r.isDefault(prefix)
	if len(recognized) == 0 && !usual && !place.hinted {
		return Finding{}, false
	}
	shape, shapeDoubt := r.narrow(prefix, place.samples, recognized)
	narrowed := r.Preset
	narrowed.Shape = cmp.Or(shape, r.Shape)
	f, rivals := narrowed.findUsers(r.scanner, prefix, place.samples)
	f.Preset, f.Recognized = r.Preset, len(recognized)
	f.Shape = cmp.Or(shape, f.precaution(recognized))
	f.findGuest()
	f.Doubt = cmp.Or(shapeDoubt, f.doubtAboutValues(), f.doubtAboutRecords(r), f.doubtAboutPath(rivals), f.doubtAboutGuest())
	// Only under a framework's own prefix does an unreadable value suggest a session.
	return f, f.Recognized+f.Users+f.None > 0 || f.Unreadable > 0 && usual && prefix != ""
}

func (p *Preset) isDefault(prefix string) bool {
	return prefix == p.Prefix || prefix == cmp.Or(p.OtherPrefix, p.Prefix)
}

// findUsers returns the finding of the default path, or if that has no user, of the best guess. It also returns those of all
// guesses that have users.
func (p Preset) findUsers(scanner *scan.Scanner, prefix string, samples []Sample) (best Finding, guessed []Finding) {
	best = p.reader(scanner, "").count(prefix, samples)
	if best.Users+best.None+best.Unfit == 0 {
		return best, nil // no path leads into another format
	}
	for _, guess := range p.allGuesses() {
		f := p.reader(scanner, guess).count(prefix, samples)
		f.Guess = guess
		if f.Users > 0 {
			guessed = append(guessed, f)
		}
	}
	if len(guessed) > 0 && (best.Users == 0 || p.User == "") {
		best = slices.MaxFunc(guessed, func(a, b Finding) int { return a.Users - b.Users })
	}
	return best, guessed
}

// allGuesses returns Guesses, and then the paths into Objects.
func (p Preset) allGuesses() []string {
	all := slices.Clone(p.Guesses)
	for _, property := range []string{"id", "_id", "ID", "Id", "userId", "user_id", "uid", "sub", "username", "email", "name"} {
		for _, object := range p.Objects {
			all = append(all, object+"."+property)
		}
	}
	return all
}

// CachedDB counts the sessions of Django's cached_db engine, which no policy can end: Django reads them from its database again.
func CachedDB(samples []Sample) (n int) {
	for _, s := range samples {
		if strings.Contains(s.Key, djangoCache+"d_db") {
			n++
		}
	}
	return n
}

// Try counts the samples as a rule in force would, but with guests among the users. Its Preset has no name.
func Try(rule *session.Rule, samples []Sample) Finding {
	p := Preset{Shape: rule.Shape.String(), Field: rule.Field, EndedField: rule.Ended}
	r := reader{p, rule.Path, rule.Shape, new(scan.Scanner)}
	f := r.count(rule.Prefix, samples)
	f.findGuest()
	return f
}

// InForce returns the rule that is meant for the sessions of a finding, or nil, and what Try says about them. That is the rule
// of its prefix, or that of a shorter one which finds users in them.
func (f Finding) InForce(rules *session.Rules) (*session.Rule, Finding) {
	for _, rule := range slices.Backward(rules.All()) {
		if !strings.HasPrefix(f.Prefix, rule.Prefix) {
			continue
		}
		if tried := Try(rule, f.samples); rule.Prefix == f.Prefix || tried.Users > 0 {
			return rule, tried
		}
	}
	return nil, Finding{}
}
