package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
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

// leastID is the length below which an id is not random enough for a session.
const leastID = 16

// narrow returns a SHAPE for the recognized sessions, if other strings under their prefix would pass for sessions too.
func (r *reader) narrow(prefix string, samples, recognized []Sample) (shape, doubt string) {
	if len(recognized) == 0 {
		return "", ""
	}
	if slices.ContainsFunc(recognized, func(s Sample) bool { return !r.covers(prefix, s.Key) }) {
		return "", "some ids lack the preset's SHAPE " + r.Shape
	}
	lengths := map[int]bool{}
	for _, s := range recognized {
		lengths[len(s.Key)] = true
	}
	isStranger := func(s Sample) bool {
		return !lengths[len(s.Key)] && r.covers(prefix, s.Key) && r.find(s).Reason != scan.Stray
	}
	if !slices.ContainsFunc(samples, isStranger) && (prefix != "" || r.Shape != "") {
		return "", ""
	}
	length := len(recognized[0].Key) - len(prefix)
	shape = fmt.Sprintf("[A-Za-z0-9_,-]{%d}", length)
	parsed, err := scan.ParseShape(shape)
	if err != nil || length < leastID || slices.ContainsFunc(recognized, func(s Sample) bool { return !parsed.Match(s.Key[len(prefix):]) }) {
		return "", "other keys share the prefix, and the ids of the sessions have no common shape that would keep them apart"
	}
	return shape, ""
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
		isID := !slices.ContainsFunc([]string{"name", "email", "user"}, func(end string) bool { return strings.HasSuffix(rival.Guess, end) })
		guessed := f.Guess != ""
		for i, id := range rival.ids {
			missed := f.ids[i] == "" && (guessed || isID)
			differs := f.ids[i] != id && guessed && isID
			if id != "" && (missed || differs) {
				return fmt.Sprintf("the user may be at %s or at %s. Choose the PATH, or give both with | between them",
					cmp.Or(f.Guess, f.Preset.User), rival.Guess)
			}
		}
	}
	return ""
}
