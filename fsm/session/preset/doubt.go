package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// The doubtAbout and weigh methods in this file return a text for Finding.Doubt, or "" if they have no objection.

// doubtAboutPrefix returns a text for Finding.Doubt if the detected key prefix may be wrong or is shared by two
// frameworks. prefixes is the number of prefixes that were detected for the same framework.
func (f Finding) doubtAboutPrefix(place *place, prefixes int) string {
	parts := strings.FieldsFunc(f.Prefix, func(r rune) bool { return strings.ContainsRune(":{}_/", r) })
	users := slices.Compact(slices.DeleteFunc(slices.Clone(f.ids), func(id string) bool { return id == "" }))
	namesUser := f.Preset.Shape == "" && len(users) == 1 && slices.Contains(parts, users[0])
	isRandom := func(part string) bool {
		return len(part) >= minIDLength && strings.ContainsAny(part, digits+capitals) && !speaksOfSessions(part)
	}
	holdsID := f.Preset.Shape == "" && f.Recognized == 1 && slices.ContainsFunc(strings.Split(f.Prefix, ":"), isRandom)
	switch {
	case place.unclear:
		return "the keys do not show where their prefix ends. Log in from a second browser, or give --prefix"
	case f.Recognized > 0 && f.Recognized < place.sessions:
		return "the sessions of two frameworks share the prefix. Give each application its own"
	case place.hinted || f.Preset.isDefault(f.Prefix):
		return ""
	case namesUser || holdsID || prefixes > maxApplications:
		return "a part of the prefix seems to vary. Give --prefix with the part that all sessions of an application share"
	}
	return ""
}

// doubtAboutIDs returns a text for Finding.Doubt if another prefix has keys with the same session ids. prefixes maps
// the end of each id (Sample.endOfID) to the prefixes that have it. An application may store other records under its
// session ids, and those are mistaken for sessions if the framework's values have no signature.
func (f Finding) doubtAboutIDs(prefixes map[string][]string) string {
	for _, s := range f.sessions {
		lacksSignature := f.Preset.isKnownByKey() || s.begins("a:")
		if lacksSignature && !f.Preset.isDefault(f.Prefix) &&
			slices.ContainsFunc(prefixes[s.endOfID()], func(other string) bool { return !strings.HasPrefix(other, f.Prefix) }) {
			return "another prefix has the same ids, so these keys may be other data. If they are sessions, give --prefix"
		}
	}
	return ""
}

func (s Sample) endOfID() string { return s.Key[max(0, len(s.Key)-minIDLength):] }

// doubtAboutRecords returns a text for Finding.Doubt if the guessed path to the user id (Finding.Guess) finds a user in
// values that are not sessions of the framework.
func (f Finding) doubtAboutRecords(r *reader) string {
	for i, s := range f.samples {
		if f.Guess != "" && f.ids[i] != "" && !r.recognizes(s) {
			return "some values with a user look like other data, which a revoke would delete. Give the sessions a prefix of their own"
		}
	}
	return ""
}

// IsFaint reports whether only a preset's default prefix suggests that the keys are sessions, while neither their
// values nor their ids do.
func (f Finding) IsFaint() bool {
	hasID := func(s Sample) bool { return len(s.Key) >= len(f.Prefix)+minIDLength }
	return f.Recognized == 0 && f.Doubt != "" && (f.Prefix == "" || !slices.ContainsFunc(f.samples, hasID))
}

// SeemsOtherData reports whether the keys that name a user have neither the values nor the ids of sessions: they have no
// prefix, no SHAPE fits their ids, or at least half of those begin with a word.
func (f Finding) SeemsOtherData() bool {
	named := 0
	for i, s := range f.samples {
		if f.ids[i] != "" && beginsWithWord.MatchString(s.Key[len(f.Prefix):]) {
			named++
		}
	}
	return f.Recognized == 0 && f.Guess != "" && (f.Prefix == "" || f.Shape+f.Preset.Shape == "" || 2*named >= f.Users)
}

// WithoutUser returns the samples under the finding's prefix in which it has found no user.
func (f Finding) WithoutUser() (samples []Sample) {
	for i, s := range f.samples {
		if f.ids[i] == "" {
			samples = append(samples, s)
		}
	}
	return samples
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

// weighReadings returns a text for Finding.Doubt and sets Choices, unless best, the most likely candidate for the path
// to the user, is clearly right. That is so if no other candidate competes with it, and it is the framework's own entry
// or has an unambiguous name.
func (f *Finding) weighReadings(best *Reading) string {
	if best.Sessions == 0 {
		return ""
	}
	others, path := rivals(f.readings), cmp.Or(best.Path, f.Preset.User)
	takesNames := !f.Preset.logsIn || slices.Contains(f.Preset.Guesses, best.Path)
	isEstablished := best.meaning <= userID || best.meaning == userName && takesNames && !strings.Contains(best.User, " ")
	if len(others) == 0 && isEstablished && best.User != "" {
		return ""
	}
	f.Choices = append([]*Reading{best}, others[:min(len(others), maxApplications)]...)
	if len(others) == 0 {
		return fmt.Sprintf("the sample does not show that %s is the id of the logged-in user", path)
	}
	return fmt.Sprintf("the user may be at %s or at %s. Choose the PATH, or give both with | between them", path, others[0].Path)
}

// weighFlags sets Flag. It returns a text for Finding.Doubt if an entry such as loggedIn disagrees with best, the most
// likely path to the user, about which sessions are logged in.
func (f *Finding) weighFlags(best *Reading) string {
	u := users{ids: best.values, readings: f.readings}
	for _, r := range f.readings {
		if r.meaning != loginFlag {
			continue
		}
		if len(u.missedBy(r)) > 0 {
			return fmt.Sprintf("some sessions have the flag %s, but no user at %s", r.Path, cmp.Or(best.Path, f.Preset.User))
		}
		if best.meaning <= guardUser {
			continue
		}
		f.Flag = r.Path
		if best.holdsFor(func(at int, id string) bool { return r.values[at] != "on" && !isGuest(id) }) {
			return fmt.Sprintf("a logout seems to clear only the flag %s, which a late write can undo. Let it also remove %s", r.Path, best.Path)
		}
	}
	return ""
}

func (f Finding) doubtAboutDatabases() string {
	databases := map[string]int{} // the database in which each user id was last seen
	for i, id := range f.ids {
		db, seen := databases[id]
		if seen && db != f.samples[i].DB && id != "" && !isGuest(id) {
			return fmt.Sprintf("the databases %d and %d may belong to two applications with the same user ids, "+
				"and a revoke covers both unless it names a DB", db, f.samples[i].DB)
		}
		databases[id] = f.samples[i].DB
	}
	return ""
}
