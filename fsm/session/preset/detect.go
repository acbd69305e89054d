package preset

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Sample is a key with its value.
type Sample struct {
	Key    string
	Value  []byte            // of a string
	Fields map[string][]byte // of a hash; nil for a string
}

// Finding is a framework whose sessions are among the samples.
type Finding struct {
	Preset Preset
	Prefix string // as found, which need not be the preset's
	Guess  string // the guess that gave most users; "" if the default path gave some, or no guess did

	Users, None, Unreadable int // samples by outcome
}

// Detect returns a finding for each prefix that holds sessions, those with most users first. Of
// presets that share a prefix it picks the one that reads the samples best: without a logged-in
// sample, Fastify passes for Express.
func Detect(samples []Sample) []Finding {
	var scanner scan.Scanner
	var all []Finding
	for _, p := range All() {
		guesses := p.Guesses
		if p.User != "" {
			guesses = []string{""}
		}
		for _, prefix := range p.prefixes(samples) {
			for _, guess := range guesses {
				f := Finding{Preset: p, Prefix: prefix, Guess: guess}
				if f.count(&scanner, samples); f.Users == 0 {
					f.Guess = ""
				}
				// Without a prefix, only a readable value suggests a session.
				if f.Users+f.None > 0 || f.Unreadable > 0 && prefix != "" {
					all = append(all, f)
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Or(b.Users-a.Users, b.None-a.None) })
	var best []Finding
	for _, f := range all {
		if !slices.ContainsFunc(best, func(b Finding) bool { return b.Prefix == f.Prefix }) {
			best = append(best, f)
		}
	}
	for i, f := range best {
		if f.Users > 0 || f.Preset.User == "" {
			continue
		}
		for _, guess := range f.Preset.Guesses { // the application may have a login of its own
			guessed := Finding{Preset: f.Preset, Prefix: f.Prefix, Guess: guess}
			if guessed.count(&scanner, samples); guessed.Users > best[i].Users {
				best[i] = guessed
			}
		}
	}
	slices.SortStableFunc(best, func(a, b Finding) int { return b.Users - a.Users })
	return best
}

func (p Preset) prefixes(samples []Sample) []string {
	switch {
	case p.Name == "laravel":
		return laravelPrefixes(samples)
	case p.OtherPrefix != "":
		return []string{p.Prefix, p.OtherPrefix}
	}
	return []string{p.Prefix}
}

// laravelPrefixes goes by the values, since the prefix follows APP_NAME: a session is a serialized
// string that holds a CSRF token or, encrypted, the base64 of {"iv":.
func laravelPrefixes(samples []Sample) []string {
	const idLength = 40
	prefixes := map[string]bool{}
	for _, s := range samples {
		if len(s.Key) >= idLength && bytes.HasPrefix(s.Value, []byte("s:")) &&
			(bytes.Contains(s.Value, []byte(`"_token"`)) || bytes.Contains(s.Value, []byte(`:"eyJpdiI6`))) {
			prefixes[s.Key[:len(s.Key)-idLength]] = true
		}
	}
	return slices.Sorted(maps.Keys(prefixes))
}

func (f *Finding) count(scanner *scan.Scanner, samples []Sample) {
	path, pathErr := f.Preset.Path(f.Guess)
	shape, shapeErr := scan.ParseShape(f.Preset.Shape)
	if err := cmp.Or(pathErr, shapeErr); err != nil {
		panic("preset: the table is invalid: " + err.Error())
	}
	for _, sample := range samples {
		id, ok := strings.CutPrefix(sample.Key, f.Prefix)
		if !ok || !shape.Match(id) || (sample.Fields != nil) != (f.Preset.Field != "") {
			continue
		}
		switch f.Preset.outcome(scanner, path, sample) {
		case scan.User:
			f.Users++
		case scan.None:
			f.None++
		default:
			f.Unreadable++
		}
	}
}

func (p Preset) outcome(scanner *scan.Scanner, path scan.Path, sample Sample) scan.Outcome {
	if p.Field == "" {
		return scanner.Find(path, sample.Value).Outcome
	}
	value, ok := sample.Fields[p.Field]
	if ended, _ := scanner.JavaZero(sample.Fields[p.EndedField]); ended || !ok {
		return scan.None
	}
	return scanner.Find(path, value).Outcome
}
