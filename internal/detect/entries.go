package detect

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// entry is a path at which some of an application's sessions have a value.
type entry struct {
	path   string // as the policy USER takes it
	name   string // as it is shown: without the root
	label  string // the name by which an operator accepts an issue about it
	kind   kind
	column // "on" or "off" for a flag
}

// column has a value for some of an application's sessions, by their index.
type column map[int]string

func (c column) holds(id string) bool {
	return c.any(func(_ int, value string) bool { return value == id })
}

// any reports whether a condition holds for one of the values.
func (c column) any(condition func(at int, value string) bool) bool {
	for at, value := range c {
		if condition(at, value) {
			return true
		}
	}
	return false
}

// kind says what an entry's name shows. Only the kinds up to idToken are firm evidence of the user. The others never choose
// a path, and serve only to warn of a login that a policy may miss.
type kind uint8

const (
	own        kind = iota // the framework's entry for the user, or for one of its guards
	plainID                // userId, user.id
	plainName              // username, user.email
	idToken                // the subject of an OpenID Connect id token
	otherLogin             // adminId, or the record of an impersonation
	maybeLogin             // account.id, or the subject of another token: a login, unless it also accompanies users
	otherID                // cartId, email
	flag                   // loggedIn
	data
)

func (e *entry) isFirm() bool { return e.kind <= idToken }

// The patterns match paths in lower case, without punctuation other than dots.
const (
	qualifiers = `^((current|o?auth\d?|oidc|sso|authenticated|loggedin|logged|login|signedin|sess|session|active|app|data)\.?)*`
	userWord   = `(user(info|data|profile|details)?\.?)+`
	property   = `(\.?(user|auth)?\.?(id|uid|uuid|username|email|login|no|nr|number))`
)

var (
	kinds = []struct {
		*regexp.Regexp
		kind
	}{
		{regexp.MustCompile(qualifiers + `(` + userWord + `(id|uid|uuid|pk|sub)|uid|iduser)$`), plainID},
		{regexp.MustCompile(qualifiers + `(user|username|` + userWord + `(username|email|mail|login))$`), plainName},
		{regexp.MustCompile(`idtoken\.@jwt\.(sub|oid)$`), idToken},
		{regexp.MustCompile(qualifiers + `(admin|staff|employee|member|customer)` + property + `?$|impersonat|hijack`), otherLogin},
		{regexp.MustCompile(qualifiers + `(sub|(account|profile)` + property + `)$|@jwt\.sub$`), maybeLogin},
		{regexp.MustCompile(`^(\D*\.)?[^.]*id$|^(email|login)$`), otherID},
		{regexp.MustCompile(qualifiers + `(is|user\.?)*(logged|loggedin|signedin|auth|authed|authenticated)$`), flag},
	}
	punctuation = strings.NewReplacer("_", "", "-", "", ":", "", "*", "", "[@", "", "[", "", "]", "", ".@json", "", ".@phpsession", "", ".@php", "")
)

func (f *framework) kindOf(name string) kind {
	object := longest(f.Objects, func(object string) bool { return strings.HasPrefix(name, object+".") })
	if object != "" {
		name = "user" + name[len(object):]
	}
	name = strings.TrimSuffix(punctuation.Replace(strings.ToLower(name)), ".value")
	for _, pattern := range kinds {
		switch {
		case !pattern.MatchString(name):
		case pattern.kind == plainName && f.logsIn && object == "":
			return otherLogin
		default:
			return pattern.kind
		}
	}
	return data
}

// entriesOf returns the entries of an application's sessions, the firmest and most frequent first. It leaves out those
// that hold the session's own id, and those of the kind data unless they hold a named id.
func (s *surveyor) entriesOf(a *application) (all []*entry) {
	root, rule, byName := cmp.Or(a.data, a.Root), a.probe("", ""), map[string]*entry{}
	if a.Name == "" { // an envelope may only seem to be one, so the entries outside it count too
		root, _, _ = strings.Cut(a.Root, ".")
	}
	for at, sample := range a.sessions {
		s.walk(0, root, valueOf(&s.scanner, rule, sample), func(name []byte, leaf scan.Leaf) {
			if byName[string(name)] == nil && len(byName) < maxEntries {
				byName[string(name)] = a.newEntry(root, string(name))
			}
			if e := byName[string(name)]; e != nil && (e.kind != data || len(s.Users) > 0 || s.Revoked != "") {
				e.add(at, leaf)
			}
		})
	}
	rank := func(e *entry) []int {
		return []int{int(e.kind), -len(e.column), strings.Count(e.name, "uid"), len(e.name)}
	} // a uid may be a visitor's
	all = slices.SortedFunc(maps.Values(byName), func(a, b *entry) int {
		return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a.path, b.path))
	})
	if a.User != "" {
		all = slices.DeleteFunc(all, func(e *entry) bool { return slices.Contains(strings.Split(a.User, "|"), e.name) })
		all = slices.Insert(all, 0, &entry{rule.User, a.User, a.Name, own, a.read(rule)})
	}
	return filter(all, func(e *entry) bool {
		return len(e.column) > 0 && !a.areSessionIDs(e.column) && (e.kind != data || slices.ContainsFunc(s.Users, e.holds) || e.holds(s.Revoked))
	})
}

// newEntry returns the entry at a path from a root, without values.
func (f *framework) newEntry(root, name string) *entry {
	if f.guards != nil && f.guards.MatchString(name) {
		path := f.guards.ReplaceAllString(name, cmp.Or(f.guardPath, "$0"))
		return &entry{root + "." + path, path, f.guards.FindStringSubmatch(name)[1], own, column{}}
	}
	path := strings.TrimSuffix(root+"."+name, ".")
	if inner, ok := strings.CutPrefix(path, strings.TrimSuffix(f.Root, "@data")); ok && strings.HasSuffix(f.Root, "@data") {
		name = strings.TrimPrefix(inner, "@data.")
		path = f.Root + "." + name
	}
	return &entry{path, name, name, f.kindOf(name), column{}}
}

func (e *entry) add(at int, leaf scan.Leaf) {
	switch {
	case e.kind != flag:
		if len(leaf.Text) > 0 && len(leaf.Text) <= scan.MaxUserBytes {
			e.column[at] = string(leaf.Text)
		}
	case leaf.Empty || slices.Contains([]string{"0", "false", "no", "n"}, strings.ToLower(string(leaf.Text))):
		e.column[at] = "off"
	case len(leaf.Text) <= len("true"): // such as 1, "yes", or the boolean true, which has no text
		e.column[at] = "on"
	}
}

// areSessionIDs reports whether a column has the ids in its sessions' keys.
func (a *application) areSessionIDs(c column) bool {
	return c.any(func(at int, value string) bool {
		return len(value) >= minShapeLength && strings.HasSuffix(a.sessions[at].Key, value)
	})
}

// read returns the users that a rule's path finds in the sessions.
func (a *application) read(rule *session.Rule) column {
	ids, scanner := column{}, new(scan.Scanner)
	for at, s := range a.sessions {
		if found := find(scanner, rule, s); found.Outcome == scan.User {
			ids[at] = string(found.User)
		}
	}
	return ids
}

// formats are those in which an unknown framework may store the entries of its sessions.
var formats = []string{"@json", "@msgpack", "@pickle", "@phpsession", "@php", "@rails", "@gob", "@java"}

// Walker lists the scalars of session values with their paths, also inside strings that hold a record or a token.
type Walker struct {
	levels [3]scan.Scanner // one for each format in a row
	roots  map[string]scan.Path
	name   []byte // the path from the root to the current scalar, in which each step begins with a dot
}

// walk calls visit for each scalar below a root with its path from there, and reports whether the value can be decoded.
func (w *Walker) walk(level int, root string, value []byte, visit func(name []byte, leaf scan.Leaf)) bool {
	if w.roots == nil {
		w.roots = map[string]scan.Path{}
	}
	if w.roots[root].String() == "" {
		w.roots[root], _ = scan.ParsePath(root)
	}
	start := len(w.name)
	return w.levels[level].Walk(w.roots[root], value, func(leaf scan.Leaf) {
		for _, step := range leaf.Steps {
			w.name = appendStep(append(w.name, '.'), step)
		}
		end, format := len(w.name), formatOf(leaf.Text)
		w.name = append(append(w.name, '.'), format...)
		if format == "" || level+1 == len(w.levels) || !w.walk(level+1, format, leaf.Text, visit) {
			visit(w.name[min(1, end):end], leaf)
		}
		w.name = w.name[:start]
	})
}

// formatOf returns the format of the record or token that a string may hold, or "".
func formatOf(text []byte) string {
	switch {
	case len(text) < 2:
	case text[0] == '{' || text[0] == '[' || text[0] == '"' || string(text) == "null" || string(text) == "false":
		return "@json"
	case text[1] == ':' && (text[0] == 'a' || text[0] == 'O'):
		return "@php"
	case scan.BeginsPHPSession(text):
		return "@phpsession"
	case text[0] == 'e' && bytes.Count(text, []byte(".")) == 2:
		return "@jwt"
	}
	return ""
}

var (
	// varying matches where a name has something that a programmer has probably not chosen: an address, bytes other than
	// ASCII, a number after a word, or a word with several digits or more than 24 letters.
	varying = regexp.MustCompile(`^.+@|[^ -~]|[ -/:-@_](\d+)(?:$|[\W_])|[A-Za-z]*\d[A-Za-z]*\d|[A-Za-z0-9]{25}`)
	escapes = strings.NewReplacer(`]`, `\]`, `\`, `\\`, `*`, `\*`)
)

// appendStep adds a name to a path. It replaces the part that varies by *, so that customer_auth_id:1 stands for every
// shop's entry, and so that no token or address in a name is ever printed.
func appendStep(path, name []byte) []byte {
	isOdd := func(c rune) bool { return c != '_' && (c|0x20 < 'a' || c|0x20 > 'z') }
	if len(name) <= 24 && !bytes.ContainsFunc(name, isOdd) {
		return append(path, name...)
	}
	stable, star := string(name), ""
	if at := varying.FindSubmatchIndex(name); at != nil {
		stable, star = stable[:max(at[0], at[2])], "*"
	}
	if strings.ContainsAny(stable, `.[]()|"'@\* `) {
		return fmt.Appendf(path, "[%s%s]", escapes.Replace(stable), star)
	}
	return append(path, stable+star...)
}

// Holding is a place in a value that holds a user's id.
type Holding struct{ field, format, name, id string }

// Holdings returns where some samples hold one of the ids, in any format and any field.
func (w *Walker) Holdings(samples []Sample, ids []string) (all []Holding) {
	if len(ids) == 0 {
		return nil
	}
	for _, s := range samples {
		values := map[string][]byte{"": s.Value}
		maps.Copy(values, s.Fields)
		for _, field := range slices.Sorted(maps.Keys(values)) {
			for _, format := range append(formats, "@text") {
				w.walk(0, format, values[field], func(name []byte, leaf scan.Leaf) {
					isBare := len(name) == 0 && bytes.Equal(leaf.Text, values[field]) // such a number is text, like other users' ids
					if slices.Contains(ids, string(leaf.Text)) && isBare == (format == "@text") {
						all = append(all, Holding{field, format, string(name), string(leaf.Text)})
					}
				})
			}
		}
	}
	return all
}
