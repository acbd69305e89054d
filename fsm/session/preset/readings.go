package preset

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Reading is an entry of some sessions that may name their user, or say whether they have one.
type Reading struct {
	Path     string // as POLICY PRESET takes it; "" for the preset's own
	Sessions int    // how many have a value there
	User     string // the first of those values, or "" if it may be a secret

	meaning meaning
	guard   string         // the name of the guard, if the meaning is guardUser
	values  map[int]string // by the position of the session; a flag has "on" or "off"
}

// These bound the time that a survey takes.
const (
	maxObjects  = 24   // of a session; each takes a pass over the value
	maxMembers  = 100  // of a nested object; one with more is a table of data
	maxReadings = 2000 // distinct entries of an application
)

// survey collects the readings of one application's sessions.
type survey struct {
	*reader
	readings map[string]*Reading
	paths    map[string]scan.Path // those that have been parsed
	at       int                  // the position of the present session
	session  Sample
}

// read returns the readings of some sessions, the most likely place of the user first.
func (r *reader) read(sessions []Sample) []*Reading {
	s := survey{reader: r, readings: map[string]*Reading{}, paths: map[string]scan.Path{}}
	for s.at, s.session = range sessions {
		if r.User != "" {
			s.addUser("", frameworkUser)
		}
		for _, guess := range r.Guesses {
			s.addUser(guess, r.meaningOf("user."+guess))
		}
		s.addEntries()
	}
	all := slices.DeleteFunc(slices.Collect(maps.Values(s.readings)), func(r *Reading) bool { return r.Sessions == 0 })
	mentions := func(r *Reading) int { return strings.Count(strings.ToLower(r.Path), "user") }
	if r.User != "" { // its entry has also been found by name
		own := s.readings[""]
		all = slices.DeleteFunc(all, func(other *Reading) bool {
			return other.guard == "" && other != own && maps.Equal(other.values, own.values)
		})
	}
	slices.SortFunc(all, func(a, b *Reading) int {
		return cmp.Or(cmp.Compare(a.meaning, b.meaning), b.Sessions-a.Sessions, mentions(b)-mentions(a),
			len(a.Path)-len(b.Path), cmp.Compare(a.Path, b.Path))
	})
	return all
}

// parsed returns the zero Path, which leads nowhere, if the names in a session have made the text too long.
func (s *survey) parsed(text string) scan.Path {
	path, ok := s.paths[text]
	if !ok {
		path, _ = s.Path(text)
		s.paths[text] = path
	}
	return path
}

func (s *survey) addUser(path string, m meaning) *Reading {
	if s.readings[path] == nil {
		s.readings[path] = &Reading{Path: path, meaning: m}
	}
	found := s.scanner.Find(s.parsed(path), s.valueOf(s.session))
	s.add(s.readings[path], string(found.User))
	return s.readings[path]
}

// encoded matches a record or a token in a string. Nobody would revoke by it, and it may hold a secret.
var encoded = regexp.MustCompile(`^[{\[]|^[aO]:\d+:|^eyJ|^.{100}`)

func (s *survey) add(r *Reading, value string) {
	if value == "" || r.meaning == unrelated {
		return
	}
	if r.values == nil {
		r.values = map[int]string{}
		isCookie := len(value) >= leastID && strings.HasSuffix(s.session.Key, value)
		if !isCookie && !encoded.MatchString(value) {
			r.User = value
		}
	}
	r.values[s.at] = value
	r.Sessions = len(r.values)
}

// addEntries adds the entries of the present session down to the third level, the upper levels first.
func (s *survey) addEntries() {
	objects := []string{""} // each but the first ends with a dot
	for i := 0; i < min(len(objects), maxObjects); i++ {
		whole := strings.TrimSuffix(cmp.Or(s.data, s.Root)+"."+objects[i], ".")
		members := s.scanner.Members(s.parsed(whole), s.valueOf(s.session))
		if i > 0 && len(members) > maxMembers {
			continue
		}
		guards := 0
		for _, m := range members {
			switch {
			case i == 0 && s.guards != nil && guards < maxApplications && s.guards.entry.MatchString(m.Name):
				guards++
				s.addGuard(s.guards.entry.FindStringSubmatch(m.Name)[1])
			case !isIdentifier(m.Name):
			case !m.Nested:
				s.addEntry(objects[i]+m.Name, m)
			case strings.Count(objects[i], ".") < 2:
				objects = append(objects, objects[i]+m.Name+".")
			}
		}
	}
}

const digits, capitals = "0123456789", "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// isIdentifier reports whether a programmer has probably chosen a name: it is short, and has at most one digit. Such a name is no
// token, and needs no quotes in a path.
func isIdentifier(name string) bool {
	rest := strings.Trim(name, capitals+"abcdefghijklmnopqrstuvwxyz_-")
	return len(name) <= 24 && len(rest) <= 1 && rest != name && strings.Contains(digits, rest)
}

func (s *survey) addGuard(name string) {
	if !strings.Contains(s.Root+s.User, name) {
		s.addUser(strings.Replace(s.guards.path, "$1", name, 1), guardUser).guard = name
	}
}

func (s *survey) addEntry(entry string, m scan.Member) {
	path := strings.TrimPrefix(s.data+"."+entry, ".")
	r := s.readings[path]
	if r == nil && len(s.readings) >= maxReadings {
		return
	}
	if r == nil {
		r = &Reading{Path: path, meaning: s.meaningOf(entry)}
		s.readings[path] = r
	}
	switch {
	case r.meaning != loginFlag:
		s.add(r, m.ID)
	case m.Empty || slices.Contains([]string{"0", "false", "no", "n"}, strings.ToLower(m.ID)):
		s.add(r, "off")
	case len(m.ID) <= len("true"): // a boolean has no ID
		s.add(r, "on")
	}
}
