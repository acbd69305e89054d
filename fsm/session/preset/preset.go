// Package preset knows how web frameworks store their sessions: under which keys, where the user
// stands, and which fence is safe. It is plain data, expanded to policies before anything enters
// the log, so it may change without a cluster version.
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
	FenceUser Fence = iota // those that name the user who left
	FenceAll               // all; safe only where the framework replaces an unknown id
)

// Preset describes the default configuration of a framework.
type Preset struct {
	Name        string
	Prefix      string
	OtherPrefix string // of a second common store, which Detect also tries
	Shape       string // of the id, for scan.ParseShape; "" where the prefix suffices
	idLengths   []int  // of the ids that the framework makes, unless they are UUIDs

	Root    string   // the path to the application's data, beginning with the format
	User    string   // the path from Root to the user; "" if it must be given
	Guesses []string // usual paths, where User is ""
	Objects []string // the framework's own entries that may hold the user as an object
	data    string   // the path to the application's data, if Root leads further
	guards  *guards  // nil if the framework has only one kind of login
	logsIn  bool     // the framework itself logs users in, so a name in another entry is rather from a form

	Field      string // if not "", sessions are hashes and the path applies to this field
	EndedField string // a session has no user while scan.Scanner.JavaZero holds for this field

	Fence Fence

	// MarksLogins means that a correct application may log in on an id whose session it has emptied or ended, so that
	// nothing of the logout is left in the value. It selects MARK login rather than MARK logout.
	MarksLogins bool

	// Touches means that an ordinary request extends the session or saves it unchanged, so that the policy TOUCH saves a write.
	Touches bool
	// LockSuffix follows the id in the key of a session's lock. TOUCH does not affect a lock that is never extended.
	LockSuffix string

	// Cluster version 3 has no marks, and gets by with these.
	ShortFence bool // ids are reused, so the fence also keeps the same user from logging in again
	Deletes    bool // a key is deleted when its user leaves it, so that the framework takes a new id
}

const djangoCache = "django.contrib.sessions.cache"

const (
	phpAlphabet = "[A-Za-z0-9,-]" // has no _, and so leaves out phpredis's ID_LOCK
	phpID       = phpAlphabet + "{22,256}"
)

// A token of Symfony nests its parent class's data, which begins with the user: at 2 for passwords and remember-me, at 1 for other
// authenticators, and once more for an impersonation.
const symfonyData, symfonyUser = "@phpsession._sf2_attributes", ".@php.(2.0|1.0|2.2.0)"

// All returns the presets.
func All() []Preset {
	common, objects := []string{"user_id"}, []string{"passport.user"}
	const passport = "passport.user|passport.user.id|passport.user._id"
	return []Preset{
		{Name: "express", idLengths: []int{32}, Prefix: "sess:", Root: "@json", User: passport, Objects: objects, Touches: true},
		// From @fastify/session 11.2 on, regenerate empties the session and keeps its key.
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
		// The shape leaves out cached_db, whose keys have the same prefix.
		{Name: "django", idLengths: []int{32}, Prefix: ":1:" + djangoCache, Shape: "[a-z0-9]{32}",
			Root: "(@pickle|@json)", User: "_auth_user_id", logsIn: true},
		{Name: "flask", idLengths: []int{43}, Prefix: "session:", Root: "(@msgpack|@json|@pickle)", User: "_user_id",
			MarksLogins: true, Deletes: true, Touches: true},
		{Name: "rails", idLengths: []int{64}, Prefix: "_session_id:2::", OtherPrefix: "2::", Shape: "[0-9a-f]{64}",
			Root: "@rails", User: "[warden.user.user.key][0][0]", guards: deviseScopes},
		{Name: "scs", idLengths: []int{43}, Prefix: "scs:session:", Root: "@gob.Values", Guesses: common},
		{Name: "gorilla", idLengths: []int{52}, Prefix: "session_", Root: "@gob", Guesses: common,
			MarksLogins: true, ShortFence: true},
		// A UserDetails of the application's own has the name in a field, or in an entity that it wraps.
		{Name: "spring", Prefix: "spring:session:sessions:", Shape: "uuid", Root: "@java.authentication",
			User:    "principal.(username|userName|email|login|(user|account|member).(username|userName|email))|principal",
			Objects: []string{"principal", "principal.user", "principal.account", "principal.member"},
			Field:   "sessionAttr:SPRING_SECURITY_CONTEXT", EndedField: "maxInactiveInterval", Fence: FenceAll, Touches: true},
	}
}

// Lookup returns the preset of a name, in any case.
func Lookup(name string) (Preset, bool) {
	all := All()
	i := slices.IndexFunc(all, func(p Preset) bool { return strings.EqualFold(p.Name, name) })
	if i < 0 {
		return Preset{}, false
	}
	return all[i], true
}

// Path returns the whole path to the user, given what an operator typed: a path from Root, a
// whole path that begins with @, or "" for the default.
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

// MarkedPolicies returns the preset as pairs of a kind and a value for POLICY SET, from cluster version 4 on. user is as for
// Path. An empty value deletes what an earlier preset has set for the prefix.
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

// Policies is MarkedPolicies for cluster version 3.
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

// Quote quotes any bytes as one argument for redis-cli's prompt, in printable ASCII.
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
