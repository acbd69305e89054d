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
	DB     int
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
	Guess  string // the most likely path to the user; "" if that is the preset's own, or there is none
	Shape  string // the SHAPE that keeps other keys under the prefix out; "" if the preset's will do

	Users, None, Unreadable int // samples by outcome
	Unfit                   int // of Unreadable: the format is right, but the path leads to no id
	Recognized              int // samples whose values show the framework

	Guest  string // the most frequent of GuestIDs; "" if no sample has one
	Guests int    // of Users: those with that id

	// Doubt says why a person should look at the finding before its policies are set, as the end of a sentence. It is "" if
	// the samples leave none.
	Doubt string

	// Choices are the paths between which that person has to choose, beginning with Guess. They are nil unless the path is in doubt.
	Choices []*Reading

	// Flag is the path of an entry such as loggedIn beside a guessed user, or "". No policy sees a logout that clears only that.
	Flag string

	prefixDoubt string     // the part of Doubt that concerns the prefix
	surePrefix  bool       // it is known or shared by several sessions, and so holds no id
	samples     []Sample   // those that belong to the prefix
	ids         []string   // the user of each, or ""
	sessions    []Sample   // those that any framework's signs show, or if there are none, all with the preset's shape
	readings    []*Reading // of sessions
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
	prefixesOfID := map[string][]string{}
	for prefix, place := range places {
		for _, s := range place.samples[:place.sessions] {
			prefixesOfID[s.endOfID()] = append(prefixesOfID[s.endOfID()], prefix)
		}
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
		all[i].prefixDoubt, all[i].Doubt = doubt, cmp.Or(doubt, f.Doubt, f.doubtAboutIDs(prefixesOfID))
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
	sessions := place.samples[:place.sessions]
	recognized := slices.DeleteFunc(slices.Clone(sessions), func(s Sample) bool { return !r.recognizes(s) })
	usual := r.isDefault(prefix)
	if len(recognized) == 0 && (len(sessions) > 0 || !usual && !place.hinted) {
		return Finding{}, false
	}
	if len(sessions) == 0 {
		sessions = slices.DeleteFunc(slices.Clone(place.samples), func(s Sample) bool { return !r.covers(prefix, s.Key) })
	}
	readings, best := r.read(sessions), new(Reading)
	if len(readings) > 0 && readings[0].meaning <= possibleUser {
		best = readings[0]
	}
	certain := slices.Clone(recognized) // or else only a user shows that a key is a session
	for at := range best.values {
		certain = append(certain, sessions[at])
	}
	shape, shapeDoubt := r.shapeOf(prefix, certain)
	narrowed := r.Preset
	narrowed.Shape = cmp.Or(shape, r.Shape)
	f := narrowed.reader(r.scanner, best.Path).count(prefix, place.samples)
	f.Preset, f.Guess, f.Shape, f.Recognized = r.Preset, best.Path, shape, len(recognized)
	f.sessions, f.readings = sessions, readings
	f.findGuest()
	pathDoubt, flagDoubt := f.weighReadings(best), f.weighFlags(best)
	f.Doubt = cmp.Or(f.doubtAboutValues(), f.doubtAboutRecords(r), pathDoubt, flagDoubt, shapeDoubt, f.doubtAboutGuest(), f.doubtAboutDatabases())
	// Only under a framework's own prefix does an unreadable value suggest a session.
	return f, f.Recognized+f.Users+f.None > 0 || f.Unreadable > 0 && usual && prefix != ""
}

func (p *Preset) isDefault(prefix string) bool {
	return prefix == p.Prefix || prefix == cmp.Or(p.OtherPrefix, p.Prefix)
}

// Databases returns those in which the policy of the finding would apply to a sampled key.
func (f Finding) Databases() (all []int) {
	shape, _ := scan.ParseShape(cmp.Or(f.Shape, f.Preset.Shape))
	for _, s := range f.samples {
		if shape.Match(s.Key[len(f.Prefix):]) && !slices.Contains(all, s.DB) {
			all = append(all, s.DB)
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
	f := readerOf(rule, new(scan.Scanner)).count(rule.Prefix, samples)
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
