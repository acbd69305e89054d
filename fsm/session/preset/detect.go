package preset

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// Sample is a sampled key with its value, as input for detecting sessions.
type Sample struct {
	Key    string
	Value  []byte            // the value, if the key is a string
	Fields map[string][]byte // the fields named by the function Fields, if the key is a hash; nil for a string
	DB     int
}

// Fields returns the names of the hash fields that a Sample must include for detection to work.
func Fields() (names []string) {
	for _, p := range All() {
		if p.Field != "" {
			names = append(names, p.Field, p.EndedField)
		}
	}
	return names
}

// Finding describes the sessions of one framework that were detected under one prefix.
type Finding struct {
	Preset Preset
	Prefix string // the detected prefix, which may differ from the preset's
	Guess  string // the most likely path to the user; "" if that is the preset's own path, or none was found
	Shape  string // pattern for session ids (SHAPE) that excludes other keys under the prefix; "" if Preset.Shape suffices

	Users, None, Unreadable int // number of samples that name a user, that name none, and that cannot be read
	Unfit                   int // how many unreadable samples have the right format, but no valid user id at the path to the user
	Recognized              int // number of samples that have the framework's signature

	Guest  string // the most frequent of GuestIDs among the samples; "" if no sample has one
	Guests int    // how many of the samples that name a user have the id in Finding.Guest

	// Doubt says why a person should review the finding before its policies are set, as a lower-case clause that ends a
	// sentence. It is "" if the samples leave no doubt.
	Doubt string

	// Choices are the candidate paths to the user among which the operator must choose, beginning with Guess. It is nil
	// unless the path is in doubt.
	Choices []*Reading

	// Flag is the path of a boolean entry such as loggedIn that accompanies a guessed user, or "". No policy notices a
	// logout that clears only this flag.
	Flag string

	prefixDoubt string     // same as Doubt if the doubt concerns the prefix; otherwise ""
	surePrefix  bool       // the prefix is a known one or several sessions share it, so it contains no part of a session id
	fitsNoShape bool       // see FitsNoShape
	samples     []Sample   // the samples that belong to the prefix
	ids         []string   // the user id in each element of samples, or ""
	sessions    []Sample   // the samples that some preset recognizes or, if there are none, all whose ids fit the preset's Shape
	readings    []*Reading // the entries in the session values that may name the user, the most likely first
}

// Detect returns a finding for each key prefix that holds sessions: it is DetectWith without hints.
func Detect(samples []Sample) []Finding { return DetectWith(samples, Hints{}) }

// DetectWith returns a finding for each prefix that holds sessions, sorted by descending number of users. It recognizes
// sessions by their values under any prefix, and tries unrecognized values only under the presets' default prefixes and
// the hinted ones. Sessions of Fastify before 11.2 are taken for Express's, unless Passport has logged a user in.
func DetectWith(samples []Sample, hints Hints) (all []Finding) {
	var readers []*reader
	scanner := new(scan.Scanner)
	for _, p := range All() {
		readers = append(readers, p.reader(scanner, ""))
	}
	places := sortByPrefix(samples, readers, hints)
	prefixes := map[string]int{} // number of detected prefixes of each framework, by preset name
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

// rank returns a sort key for comparing the candidate findings of one prefix. The best candidate has the greatest key.
// One that has examined more samples goes before one that finds more users, because it may have seen a second kind of login.
func (f Finding) rank() []int {
	guessed := min(len(f.Guess), 1)
	return []int{min(f.Users, 1), min(f.Recognized, 1), -guessed, len(f.sessions), f.Users, f.Recognized, f.None + f.Unfit}
}

// examine applies the reader's preset to the samples under one prefix. ok reports whether anything suggests that they
// are sessions of that framework.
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
	shape, shapeDoubt := r.shapeOf(prefix, slices.Concat(recognized, best.likelySessions(prefix, sessions)))
	fitsNoShape, p := shape == "" && shapeDoubt != "", r.Preset
	if fitsNoShape {
		p.Shape = ""
	}
	narrowed := p
	narrowed.Shape = cmp.Or(shape, p.Shape)
	f := narrowed.reader(r.scanner, best.Path).count(prefix, place.samples)
	f.Preset, f.Guess, f.Shape, f.Recognized = p, best.Path, shape, len(recognized)
	f.sessions, f.readings, f.fitsNoShape = sessions, readings, fitsNoShape
	f.findGuest()
	pathDoubt, flagDoubt := f.weighReadings(best), f.weighFlags(best)
	f.Doubt = cmp.Or(f.doubtAboutValues(), f.doubtAboutRecords(r), pathDoubt, flagDoubt, shapeDoubt, f.doubtAboutGuest(), f.doubtAboutDatabases())
	if !fitsNoShape && shapeDoubt != "" && shapeDoubt != f.Doubt { // whoever settles the other doubt would still harm other keys
		f.Doubt += ". Also, " + shapeDoubt
	}
	// An unreadable value suggests a session only under the framework's own default prefix.
	return f, f.Recognized+f.Users+f.None > 0 || f.Unreadable > 0 && usual && prefix != ""
}

// likelySessions returns those of the surveyed samples that have a value at the reading's path. It leaves out keys whose
// ids begin with a word, as in saved-cart-of-7, unless all do, because such a record would widen the SHAPE.
func (r *Reading) likelySessions(prefix string, samples []Sample) []Sample {
	var random, named []Sample
	for at := range r.values {
		if s := samples[at]; beginsWithWord.MatchString(s.Key[len(prefix):]) {
			named = append(named, s)
		} else {
			random = append(random, s)
		}
	}
	if len(random) == 0 {
		return named
	}
	return random
}

func (p *Preset) isDefault(prefix string) bool {
	return prefix == p.Prefix || prefix == cmp.Or(p.OtherPrefix, p.Prefix)
}

// Databases returns the databases in which the finding's policy would apply to a sampled key.
func (f Finding) Databases() (all []int) {
	shape, _ := scan.ParseShape(cmp.Or(f.Shape, f.Preset.Shape))
	for _, s := range f.samples {
		if shape.Match(s.Key[len(f.Prefix):]) && !slices.Contains(all, s.DB) {
			all = append(all, s.DB)
		}
	}
	return all
}

// CachedDB counts the samples that are sessions of Django's cached_db engine. No policy can end those, because Django
// reloads them from its database.
func CachedDB(samples []Sample) (n int) {
	for _, s := range samples {
		if strings.Contains(s.Key, djangoCache+"d_db") {
			n++
		}
	}
	return n
}

// Try returns the counts of users, anonymous and unreadable values that an existing rule finds in the samples. Unlike
// the rule, it counts guests as users. The result's Preset has no name.
func Try(rule *session.Rule, samples []Sample) Finding {
	f := readerOf(rule, new(scan.Scanner)).count(rule.Prefix, samples)
	f.findGuest()
	return f
}

// InForce returns the existing rule that is meant for the finding's sessions, or nil, and the result of Try for that
// rule. That is the rule with the finding's prefix, or else a rule with a shorter prefix that finds users in the
// samples.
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
