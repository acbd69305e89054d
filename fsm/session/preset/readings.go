package preset

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Reading is a candidate for the user's path: an entry, found in some of an application's sessions, that may name the
// user or say whether somebody is logged in.
type Reading struct {
	Path     string // the entry's path as POLICY PRESET takes it; "" for the preset's own path
	Sessions int    // number of sessions that have a value at Path
	User     string // the first value found at Path, as an example; "" if it may be a secret

	meaning meaning
	entry   string         // Path without the envelope in which a library may wrap the application's entries
	isToken bool           // Path leads to the claim sub of a JWT
	guard   string         // if Reading.meaning is guardUser, the name of the separate login, such as a Laravel guard for admins
	values  map[int]string // the value at Path, by the session's index; "on" or "off" for a flag
}

// Limits that bound the time that a survey takes.
const (
	maxObjects  = 24   // objects examined per session; each takes a pass over the value
	maxMembers  = 100  // members of a nested object; an object with more is skipped as a table of data
	maxReadings = 2000 // distinct entries per application
)

// survey collects the readings of one application's sessions.
type survey struct {
	*reader
	readings map[string]*Reading
	paths    map[string]scan.Path // cache of parsed paths, by their text
	at       int                  // index of the session that is being examined
	session  Sample
}

// read returns the readings of the given sessions, sorted so that the entry most likely to name the user comes first.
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
	plain := userName
	if slices.ContainsFunc(sessions, Sample.isOpenIDs) { // every login has an id token, and a name beside it may be for display
		plain = userID
	}
	all = withoutSpareTokens(all, plain)
	mentions := func(r *Reading) int { return strings.Count(strings.ToLower(r.Path), "user") }
	if r.User != "" { // drop the readings that only repeat the user ids found at the preset's own path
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

// withoutSpareTokens drops the readings of JWTs that lie beside a plain user entry. Their subject is the identity
// provider's name for the same person, whereas the application revokes by its own. The parameter plain is the weakest
// evidence that makes an entry a plain user entry: userID, or userName if a name is enough.
func withoutSpareTokens(all []*Reading, plain meaning) []*Reading {
	hasUser := func(at int, _ string) bool {
		return slices.ContainsFunc(all, func(r *Reading) bool { return !r.isToken && r.meaning <= plain && r.values[at] != "" })
	}
	lacksUser := func(at int, subject string) bool { return !hasUser(at, subject) }
	return slices.DeleteFunc(slices.Clone(all), func(token *Reading) bool {
		if token.isToken && token.meaning == userID {
			return !token.holdsFor(lacksUser) // an id token shows a login, so keep it if any session has nothing else
		}
		return token.isToken && token.holdsFor(hasUser)
	})
}

// parsed returns the cached scan.Path for a text. If long names in a session make the text invalid, it returns the zero
// Path, which leads nowhere.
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
		s.readings[path] = &Reading{Path: path, entry: path, meaning: m}
	}
	found := s.scanner.Find(s.parsed(path), s.valueOf(s.session))
	s.add(s.readings[path], string(found.User))
	return s.readings[path]
}

// encoded matches a string that holds a serialized record or a token. Nobody would revoke sessions by such a value, and
// it may contain a secret.
var encoded = regexp.MustCompile(`^[{\[]|^[aO]:\d+:|^eyJ|^.{100}`)

func (s *survey) add(r *Reading, value string) {
	if value == "" || r.meaning == unrelated {
		return
	}
	if r.values == nil {
		r.values = map[int]string{}
		isCookie := len(value) >= minIDLength && strings.HasSuffix(s.session.Key, value)
		if !isCookie && !encoded.MatchString(value) {
			r.User = value
		}
	}
	r.values[s.at] = value
	r.Sessions = len(r.values)
}

// addEntries adds the current session's entries to the readings, breadth first and down to the third level.
func (s *survey) addEntries() {
	objects := []string{""} // queue of the paths of objects to examine; each but the root ends with a dot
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

// isIdentifier reports whether a programmer has probably chosen an entry's name: it is short, and has at most one
// digit. Such a name is not a secret token, and needs no quoting in a path.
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
	if subject, isToken := meaningOfToken(m.Name); isToken {
		s.addUser(path+".@jwt.sub", subject).isToken = true
		return
	}
	if r == nil {
		r = &Reading{Path: path, entry: path}
		if s.session.isOpenIDs() {
			entry = strings.TrimPrefix(entry, "data.")
			r.entry = entry
		}
		r.meaning = s.meaningOf(entry)
		s.readings[path] = r
	}
	switch {
	case r.meaning != loginFlag:
		s.add(r, m.ID)
	case m.Empty || slices.Contains([]string{"0", "false", "no", "n"}, strings.ToLower(m.ID)):
		s.add(r, "off")
	case len(m.ID) <= len("true"): // a login flag is on if it is short, like "1" or "yes", or the boolean true, whose ID is empty
		s.add(r, "on")
	}
}
