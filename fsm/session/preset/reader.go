package preset

import (
	"cmp"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// reader finds the user in samples as a policy made from its Preset would.
type reader struct {
	Preset
	path    scan.Path
	shape   scan.Shape
	scanner *scan.Scanner
}

// reader returns a reader for the preset, with guess as the path to the user, or the preset's default if guess is "".
// If the preset has no default, it uses the first of Guesses, because any path suffices to check the values' format.
func (p Preset) reader(scanner *scan.Scanner, guess string) *reader {
	if guess == "" && p.User == "" {
		guess = p.Guesses[0]
	}
	path, pathErr := p.Path(guess)
	shape, shapeErr := scan.ParseShape(p.Shape)
	if err := cmp.Or(pathErr, shapeErr); err != nil {
		panic("preset: the table is invalid: " + err.Error())
	}
	return &reader{p, path, shape, scanner}
}

// readerOf returns a reader that behaves like an existing rule. The reader's Preset has no name.
func readerOf(rule *session.Rule, scanner *scan.Scanner) *reader {
	return &reader{Preset{Shape: rule.Shape.String(), Field: rule.Field, EndedField: rule.Ended}, rule.Path, rule.Shape, scanner}
}

// covers reports whether a policy with the given prefix and the reader's shape would apply to a key.
func (r *reader) covers(prefix, key string) bool {
	id, ok := strings.CutPrefix(key, prefix)
	return ok && r.shape.Match(id)
}

func (r *reader) find(s Sample) scan.Result {
	if (s.Fields != nil) != (r.Field != "") {
		return scan.Result{Outcome: scan.Unreadable, Reason: scan.Stray}
	}
	value := r.valueOf(s)
	if value == nil && r.Field != "" {
		return scan.Result{Outcome: scan.None}
	}
	return r.scanner.Find(r.path, value)
}

// valueOf returns the bytes that the path applies to: the sample's string, or the preset's field of its hash. It
// returns nil for a hash whose EndedField says that the session has ended.
func (r *reader) valueOf(s Sample) []byte {
	if r.Field == "" {
		return s.Value
	}
	ended, _ := r.scanner.JavaZero(s.Fields[r.EndedField])
	if ended {
		return nil
	}
	return s.Fields[r.Field]
}

// count returns a Finding that counts how many of the sampled values a policy on prefix would find to name a user, to
// name none, or to be unreadable.
func (r *reader) count(prefix string, samples []Sample) Finding {
	f := Finding{Preset: r.Preset, Prefix: prefix, samples: samples, ids: make([]string, len(samples))}
	for i, s := range samples {
		if !r.covers(prefix, s.Key) {
			continue
		}
		switch found := r.find(s); {
		case found.Outcome == scan.User:
			f.Users++
			f.ids[i] = string(found.User)
		case found.Outcome == scan.None:
			f.None++
		case found.Reason == scan.Unfit:
			f.Unreadable++
			f.Unfit++
		case found.Reason != scan.Stray:
			f.Unreadable++
		}
	}
	return f
}
