package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Each doubt here is a value for Finding.Doubt.

// doubtAboutPrefix is given how many prefixes the framework seems to have.
func (f Finding) doubtAboutPrefix(place *place, prefixes int) string {
	parts := strings.FieldsFunc(f.Prefix, func(r rune) bool { return strings.ContainsRune(":{}_/", r) })
	users := slices.Compact(slices.DeleteFunc(slices.Clone(f.ids), func(id string) bool { return id == "" }))
	namesUser := f.Preset.Shape == "" && len(users) == 1 && slices.Contains(parts, users[0])
	switch {
	case place.unclear:
		return "the keys do not show where their prefix ends. Log in from a second browser, or give --prefix"
	case f.Recognized > 0 && f.Recognized < place.sessions:
		return "the sessions of two frameworks share the prefix. Give each application its own"
	case place.hinted || f.Preset.isDefault(f.Prefix):
		return ""
	case namesUser || prefixes > maxApplications:
		return "a part of the prefix seems to vary. Give --prefix with the part that all sessions of an application share"
	}
	return ""
}

// doubtAboutRecords looks for values in which a guess finds a user although they are no sessions of the framework.
func (f Finding) doubtAboutRecords(r *reader) string {
	for i, s := range f.samples {
		if f.Guess != "" && f.ids[i] != "" && !r.recognizes(s) {
			return "some values with a user look like other data, which a revoke would delete. Give the sessions a prefix of their own"
		}
	}
	return ""
}

// IsFaint reports whether nothing but a default prefix suggests sessions: neither the values nor the ids do.
func (f Finding) IsFaint() bool {
	hasID := func(s Sample) bool { return len(s.Key) >= len(f.Prefix)+leastID }
	return f.Recognized == 0 && f.Doubt != "" && (f.Prefix == "" || !slices.ContainsFunc(f.samples, hasID))
}

func (f Finding) doubtAboutValues() string {
	switch {
	case f.Users == 0:
		return "no sampled session names a user"
	case f.Recognized == 0 && (f.Guess != "" || !f.Preset.isDefault(f.Prefix)):
		return "the values have nothing that only this framework writes, so they may be other data"
	case f.Unfit > 0:
		return "some sessions hold their user in another form, as those of a second application would"
	case f.Unreadable > f.Users+f.None:
		return "most of the values cannot be read"
	}
	return ""
}

// doubtAboutPath compares the users of a finding with those of the other guesses. A name beside an id is no contradiction, and
// neither is anything beside the framework's own entry.
func (f Finding) doubtAboutPath(rivals []Finding) string {
	for _, rival := range rivals {
		isName := strings.HasSuffix(rival.Guess, "name") || strings.HasSuffix(rival.Guess, "email")
		guessed := f.Guess != ""
		for i, id := range rival.ids {
			missed := f.ids[i] == "" && (guessed || !isName)
			differs := f.ids[i] != id && guessed && !isName && rival.Guess != "user" // which may be either
			if id != "" && (missed || differs) {
				return fmt.Sprintf("the user may be at %s or at %s. Choose the PATH, or give both with | between them",
					cmp.Or(f.Guess, f.Preset.User), rival.Guess)
			}
		}
	}
	return ""
}
