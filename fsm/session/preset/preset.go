// Package preset knows how web frameworks store their sessions: under which keys, where the values name the user, and
// which fence is safe. It also detects sessions in a sample of keys. A preset is expanded to policies before anything
// enters the log, so presets may change without a cluster version.
package preset

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Fence says which late writes to an ended session are dropped.
type Fence uint8

const (
	FenceUser Fence = iota // drop the writes that name the user whose session has ended
	FenceAll               // drop all writes that recreate the key; safe only if the framework replaces unknown ids
)

// Preset describes how a framework stores sessions in its default configuration.
type Preset struct {
	Name        string
	Prefix      string
	OtherPrefix string // the prefix of a second common session store, which Detect also tries
	Shape       string // the pattern that session ids match, for scan.ParseShape; "" if the prefix alone identifies sessions
	idLengths   []int  // the lengths of the framework's session ids, unless they are UUIDs

	Root    string   // the path to the application's data in a session value, beginning with the value's format, such as @json
	User    string   // the path from Root to the user; "" if the operator must give it
	Guesses []string // common paths to the user, if User is ""
	Objects []string // paths of the framework's own entries in a session, which may hold the user as an object
	data    string   // the path to the application's data, if Root descends further than that
	guards  *guards  // the framework's additional logins, such as for admins; nil if it has only one kind of login
	logsIn  bool     // the framework itself logs users in, so a user name in any other entry is probably form input

	Field      string // if not "", sessions are hashes, and the path to the user applies to this hash field
	EndedField string // name of a hash field; a session has no user while that field holds a serialized Java 0

	Fence Fence

	// MarksLogins selects the policy MARK login rather than MARK logout. It is set if a correct application may log in
	// on a session id whose session it has emptied or ended, which loses the fencing token written at the logout.
	MarksLogins bool

	// Touches means that an ordinary HTTP request extends the session's TTL or saves the session unchanged, so that the
	// policy TOUCH avoids a write.
	Touches bool
	// LockSuffix follows the session id in the key of a session's lock. Such locks are never extended, so the policy
	// TOUCH does not affect them.
	LockSuffix string

	// ShortFence and Deletes are workarounds for cluster version 3, which has no fencing tokens.
	ShortFence bool // use a 60 s fence, because session ids are reused and the fence also drops the same user's next login
	Deletes    bool // delete a key when its user logs out, so that the framework issues a new session id
}

const djangoCache = "django.contrib.sessions.cache"

const (
	phpAlphabet = "[A-Za-z0-9,-]" // has no "_", and so excludes phpredis's lock keys, which end in _LOCK
	phpID       = phpAlphabet + "{22,256}"
)

// symfonyData is the path to the attributes of a Symfony session, and symfonyUser the path from a security token to its
// user. A token nests its parent class's data, which begins with the user: at index 2 for passwords and remember-me, at
// 1 for other authenticators, and one level deeper for an impersonation.
const symfonyData, symfonyUser = "@phpsession._sf2_attributes", ".@php.(2.0|1.0|2.2.0)"

// All returns the presets.
func All() []Preset {
	common, objects := []string{"user_id"}, []string{"passport.user"}
	const passport = "passport.user|passport.user.id|passport.user._id"
	return []Preset{
		{Name: "express", idLengths: []int{32}, Prefix: "sess:", Root: "@json", User: passport, Objects: objects, Touches: true},
		// From @fastify/session 11.2 on, regenerate empties the session and keeps its key, so this preset needs
		// MarksLogins.
		{Name: "fastify", idLengths: []int{32}, Prefix: "sess:", Root: "@json", User: "passport|passport.id|passport._id",
			Objects: []string{"passport"}, MarksLogins: true, Touches: true},
		{Name: "koa", Shape: "uuid", Root: "@json", User: passport, Objects: objects, MarksLogins: true},
		{Name: "better-auth", idLengths: []int{32}, Prefix: "better-auth:", Shape: "[A-Za-z0-9]{32}",
			Root: "@json", User: "session.userId"},
		{Name: "authjs", Prefix: "user:session:", Shape: "uuid", Root: "@json", User: "userId"},
		{Name: "php", idLengths: []int{26, 32}, Prefix: "PHPREDIS_SESSION:", Shape: phpID, Root: "@phpsession",
			Guesses: common, MarksLogins: true, ShortFence: true, Touches: true, LockSuffix: "_LOCK"},
		{Name: "laravel", idLengths: []int{40}, Prefix: "laravel-database-laravel-cache-", Shape: "[A-Za-z0-9]{40}",
			Root: "@php.(@php|@json)", User: "login_web_*", guards: laravelGuards, logsIn: true, MarksLogins: true},
		{Name: "symfony", idLengths: []int{26, 32}, Prefix: "sf_s",
			Root: symfonyData + "._security_main" + symfonyUser, data: symfonyData, guards: symfonyFirewalls,
			Guesses: []string{"id", "email", "username"}, logsIn: true},
		// The id pattern in Shape excludes the keys of Django's cached_db engine, which have the same prefix.
		{Name: "django", idLengths: []int{32}, Prefix: ":1:" + djangoCache, Shape: "[a-z0-9]{32}",
			Root: "(@pickle|@json)", User: "_auth_user_id", logsIn: true},
		{Name: "flask", idLengths: []int{43}, Prefix: "session:", Root: "(@msgpack|@json|@pickle)", User: "_user_id",
			MarksLogins: true, Deletes: true, Touches: true},
		{Name: "rails", idLengths: []int{64}, Prefix: "_session_id:2::", OtherPrefix: "2::", Shape: "[0-9a-f]{64}",
			Root: "@rails", User: "[warden.user.user.key][0][0]", guards: deviseScopes},
		{Name: "scs", idLengths: []int{43}, Prefix: "scs:session:", Root: "@gob.Values", Guesses: common},
		{Name: "gorilla", idLengths: []int{52}, Prefix: "session_", Root: "@gob", Guesses: common,
			MarksLogins: true, ShortFence: true},
		// The User path has many alternatives, because an application's own UserDetails class in Spring Security keeps
		// the user's name in one of its fields, or in an entity that it wraps.
		{Name: "spring", Prefix: "spring:session:sessions:", Shape: "uuid", Root: "@java.authentication",
			User:    "principal.(username|userName|email|login|(user|account|member).(username|userName|email))|principal",
			Objects: []string{"principal", "principal.user", "principal.account", "principal.member"},
			Field:   "sessionAttr:SPRING_SECURITY_CONTEXT", EndedField: "maxInactiveInterval", Fence: FenceAll, Touches: true},
	}
}

// Lookup returns the preset with the given name, which is case-insensitive.
func Lookup(name string) (Preset, bool) {
	all := All()
	i := slices.IndexFunc(all, func(p Preset) bool { return strings.EqualFold(p.Name, name) })
	if i < 0 {
		return Preset{}, false
	}
	return all[i], true
}

// Path returns the full path to the user. user is what the operator has typed: a path relative to Root, a full path
// that begins with @, or "" for the preset's default.
func (p Preset) Path(user string) (scan.Path, error) {
	if user == "" {
		user = p.User
	}
	switch {
	case user == "":
		return scan.Path{}, fmt.Errorf("preset %s needs a PATH, such as %s: the application chooses where it keeps the user", p.Name, p.Guesses[0])
	case strings.HasPrefix(strings.TrimLeft(user, "("), "@"):
		return scan.ParsePath(user)
	case strings.Contains(user, "|"):
		user = "(" + user + ")"
	}
	return scan.ParsePath(p.Root + "." + user)
}

// MarkedPolicies returns the preset as kind-value pairs for POLICY SET, including the policy MARK (fencing tokens),
// which needs cluster version 4. user is as for Path. An empty value deletes what an earlier preset has set for the
// prefix.
func (p Preset) MarkedPolicies(user string) ([]string, error) {
	p.ShortFence, p.Deletes = false, false
	policies, err := p.Policies(user)
	if err != nil {
		return nil, err
	}
	if p.MarksLogins {
		return append(policies, "mark", "login"), nil
	}
	return append(policies, "mark", "logout"), nil
}

// Policies is like MarkedPolicies, but for cluster version 3, which has no policy MARK.
func (p Preset) Policies(user string) ([]string, error) {
	path, err := p.Path(user)
	if err != nil {
		return nil, err
	}
	fence := "10m"
	if p.ShortFence {
		fence = "60s"
	}
	if p.Fence == FenceAll {
		fence += ",all"
	} else if p.Deletes {
		fence += ",delete"
	}
	return []string{"user", path.String(), "shape", p.Shape, "field", p.Field, "ended", p.EndedField, "fence", fence}, nil
}

var plainWord = regexp.MustCompile(`^[\w:.%,-]+$`)

// Quote quotes arbitrary bytes as one argument for redis-cli's prompt, using only printable ASCII.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	quoted := []byte{'"'}
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + `"`
}
