package detect

import (
	"bytes"
	"cmp"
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

var fences = map[Fence]string{FenceUser: "10m", FenceAll: "10m,all"} // the policy FENCE, by Preset.Fence

// Preset describes how a framework stores sessions in its default configuration.
type Preset struct {
	Name        string
	Prefix      string
	OtherPrefix string // the prefix of a second common session store, which a survey also tries
	Shape       string // the pattern that session ids match, for scan.ParseShape; "" if the prefix alone identifies sessions

	Root    string   // the path to the application's data in a session value, beginning with the value's format, such as @json
	User    string   // the path from Root to the user; "" if the operator must give it
	Guesses []string // common paths to the user, if User is ""
	Objects []string // paths of the framework's own entries in a session, which may hold the user as an object

	Field      string // if not "", sessions are hashes, and the path to the user applies to this hash field
	EndedField string // name of a hash field; a session has no user while that field holds a serialized Java 0

	Fence Fence

	// NeedsNoMark means that the framework neither logs in on an id that it has used, nor lets a request save an ended session
	// under a new one. The fence of a key then makes a revoke final.
	NeedsNoMark bool
	ReusesIDs   bool // a correct application may log in on a session id whose session it has emptied or ended

	// Envelope is the path to the only map that a login library on top of the framework saves back. The mark goes there too
	// if the user does.
	Envelope string

	// LockSuffix follows the session id in the key of a session's lock. Such locks are never extended, so the policy
	// TOUCH does not affect them.
	LockSuffix string

	// ShortFence and Deletes are workarounds for cluster version 3, which has no fencing tokens.
	ShortFence bool // use a 60 s fence, because session ids are reused and the fence also drops the same user's next login
	Deletes    bool // delete a key when its user logs out, so that the framework issues a new session id
}

// Presets returns the presets of all frameworks.
func Presets() (all []Preset) {
	for _, f := range frameworks {
		all = append(all, f.Preset)
	}
	return slices.CompactFunc(all, func(a, b Preset) bool { return a.Name == b.Name })
}

// Lookup returns the preset with the given name, which is case-insensitive.
func Lookup(name string) (Preset, bool) {
	found := filter(Presets(), func(p Preset) bool { return strings.EqualFold(p.Name, name) })
	return append(found, Preset{})[0], len(found) > 0
}

// Path returns the full path to the user. user is what the operator has typed: a path relative to Root, a full path
// that begins with @, or "" for the preset's default.
func (p Preset) Path(user string) (scan.Path, error) {
	if user == "" && p.User == "" {
		return scan.Path{}, fmt.Errorf("preset %s needs a PATH, such as %s: the application chooses where it keeps the user", p.Name, p.Guesses[0])
	}
	return scan.ParsePath(p.fullPath(user))
}

func (p Preset) fullPath(user string) string {
	user = cmp.Or(user, p.User)
	switch {
	case strings.HasPrefix(strings.TrimLeft(user, "("), "@"):
		return user
	case strings.Contains(user, "|"):
		return p.Root + ".(" + user + ")"
	}
	return p.Root + "." + user
}

// Mark returns the preset's value of the policy MARK, for a full path to the user and a cluster version.
func (p Preset) Mark(path string, version int) string {
	switch {
	case p.NeedsNoMark:
		return markOff
	case p.Envelope == "" || !strings.Contains(path, p.Envelope+"."):
		return markLogin
	case version < versionDescent: // MARK takes no path yet, and such a library gives each login a new id
		return markLogout
	}
	return p.Envelope
}

// MarkedPolicies returns the preset as kind-value pairs for POLICY SET, including the policy MARK (fencing tokens),
// which needs cluster version 4. user is as for Path. An empty value deletes what an earlier preset has set for the
// prefix.
func (p Preset) MarkedPolicies(user string, version int) ([]string, error) {
	p.ShortFence, p.Deletes = false, false
	policies, err := p.Policies(user)
	if err != nil {
		return nil, err
	}
	return append(policies, "mark", p.Mark(p.fullPath(user), version)), nil
}

// Policies is like MarkedPolicies, but for cluster version 3, which has no policy MARK.
func (p Preset) Policies(user string) ([]string, error) {
	path, err := p.Path(user)
	if err != nil {
		return nil, err
	}
	fence := fences[p.Fence]
	if p.ShortFence {
		fence = strings.Replace(fence, "10m", "60s", 1)
	}
	if p.Deletes && p.Fence != FenceAll {
		fence += ",delete"
	}
	return []string{"user", path.String(), "shape", p.Shape, "field", p.Field, "ended", p.EndedField, "fence", fence}, nil
}

// framework is all that Holdfast knows of one session library. .github/CONTRIBUTING.md says how to add one.
type framework struct {
	Preset

	// signature reports whether a value has something that the framework adds to every session or login. It counts only
	// if the value can also be decoded. proof is like it, but counts by itself. Each framework needs one of them.
	signature, proof func(Sample) bool
	isKnownByKey     bool              // only the keys show the signature, so sessions with other ids lack it
	weakSignature    func(Sample) bool // other records can have this signature too, so it does not count beside a stronger one

	idLengths []int // the lengths of its session ids, unless they are UUIDs

	data   string // the path to the application's entries, if that is not Root
	logsIn bool   // it logs users in itself, so a user name in another entry may be form input

	// guards matches the paths to the users of Laravel's guards, Devise's scopes or Symfony's firewalls, and its first group is
	// the guard's name. guardPath, if not "", is the replacement that makes such a path fit all of the guard's sessions.
	guards    *regexp.Regexp
	guardPath string
}

func (f *framework) isWeak(s Sample) bool { return f.weakSignature != nil && f.weakSignature(s) }

const (
	djangoCache     = "django.contrib.sessions.cache"
	fastifyMetadata = `"__fastifySessionMetadata"` // every session of @fastify/session has it from version 11.2 on
	openIDData      = "@json.data"                 // where express-openid-connect keeps a session
	passport        = "passport.user|passport.user.id|passport.user._id"
	phpAlphabet     = "[A-Za-z0-9,-]" // has no "_", and so excludes phpredis's lock keys, which end in _LOCK
	phpID           = phpAlphabet + "{22,256}"

	// symfonyUser is the path from a security token to its user. A token nests its parent class's data, which begins with
	// the user: at index 2 for passwords and remember-me, at 1 for other authenticators, and one level deeper for an
	// impersonation.
	symfonyData, symfonyUser = "@phpsession._sf2_attributes", ".@php.(2.0|1.0|2.2.0)"
)

var commonPaths, passportObjects = []string{"user_id"}, []string{"passport.user"}

// frameworks is the table of frameworks. If several fit equally well, the earliest is taken. Neighbours with one Name share the first one's preset.
var frameworks = []*framework{{
	Preset:    Preset{Name: "express", Prefix: "sess:", Root: "@json", User: passport, Objects: passportObjects, Envelope: openIDData},
	idLengths: []int{32},
	signature: func(s Sample) bool {
		hasLogin := s.begins(`{"passport":{`) && strings.Contains(s.Key, ":") && !s.isKoas()
		return (s.hasCookie() || hasLogin) && !s.has(fastifyMetadata) && !s.isOpenIDs()
	},
}, { // express-openid-connect
	Preset:    Preset{Name: "express", Prefix: "sess:", Root: "@json", Envelope: openIDData},
	idLengths: []int{32}, signature: Sample.isOpenIDs, data: openIDData, logsIn: true,
}, { // From @fastify/session 11.2 on, regenerate empties the session and keeps its key, and a script saves the session.
	Preset: Preset{Name: "fastify", Prefix: "sess:", Root: "@json", User: "passport|passport.id|passport._id",
		Objects: []string{"passport"}, ReusesIDs: true},
	idLengths: []int{32},
	signature: func(s Sample) bool { return s.hasCookie() || s.has(fastifyMetadata) },
}, {
	Preset:    Preset{Name: "koa", Shape: "uuid", Root: "@json", User: passport, Objects: passportObjects, ReusesIDs: true},
	signature: Sample.isKoas,
}, {
	Preset:    Preset{Name: "better-auth", Prefix: "better-auth:", Shape: "[A-Za-z0-9]{32}", Root: "@json", User: "session.userId", NeedsNoMark: true},
	idLengths: []int{32},
	signature: func(s Sample) bool { return s.begins(`{"session":{`) && s.has(`"userId":`) },
}, {
	Preset:    Preset{Name: "authjs", Prefix: "user:session:", Shape: "uuid", Root: "@json", User: "userId", NeedsNoMark: true},
	signature: func(s Sample) bool { return s.has(`"sessionToken":`) && s.has(`"userId":`) && s.has(`"expires":`) },
}, {
	Preset: Preset{Name: "php", Prefix: "PHPREDIS_SESSION:", Shape: phpID, Root: "@phpsession", Guesses: commonPaths,
		ReusesIDs: true, ShortFence: true, LockSuffix: "_LOCK"},
	idLengths: []int{26, 32}, weakSignature: func(s Sample) bool { return s.begins("a:") },
	signature: func(s Sample) bool { // only sessions use PHP's default serializer, but caches store arrays too
		return (s.has("|") && phpEntry.Match(s.Value) || s.begins("a:") && s.hasPHPID()) && !s.has("_sf2_")
	},
}, {
	Preset: Preset{Name: "laravel", Prefix: "laravel-database-laravel-cache-", Shape: "[A-Za-z0-9]{40}",
		Root: "@php.(@php|@json)", User: "login_web_*", ReusesIDs: true},
	idLengths: []int{40}, logsIn: true, guards: regexp.MustCompile(`^(login_[\w-]+_)\*$`),
	signature: func(s Sample) bool { return s.begins("s:") && (s.has(`s:6:"_token";`) || s.has(`"_token":`)) },
	// An encrypted value is a string with the base64 of {"iv":. The key tells a session from a cached value.
	proof: func(s Sample) bool { return s.begins("s:") && s.has(`:"eyJpdiI6`) && laravelKey.MatchString(s.end(40)) },
}, {
	Preset: Preset{Name: "symfony", Prefix: "sf_s", Root: symfonyData + "._security_main" + symfonyUser,
		Guesses: []string{"id", "email", "username"}},
	idLengths: []int{26, 32}, data: symfonyData, logsIn: true,
	guards: regexp.MustCompile(`^(_security_[\w-]+)\.@php\.(?:2\.0|1\.0|2\.2\.0)\.(id|email|username)$`), guardPath: "$1" + symfonyUser + ".$2",
	signature: func(s Sample) bool { return s.has("_sf2_") },
}, { // The Shape excludes the keys of Django's cached_db engine, which have the same prefix.
	Preset:    Preset{Name: "django", Prefix: ":1:" + djangoCache, Shape: "[a-z0-9]{32}", Root: "(@pickle|@json)", User: "_auth_user_id"},
	idLengths: []int{32}, logsIn: true, isKnownByKey: true,
	proof: func(s Sample) bool { return strings.Contains(s.Key, djangoCache) && djangoKey.MatchString(s.Key) },
}, {
	Preset: Preset{Name: "flask", Prefix: "session:", Root: "(@msgpack|@json|@pickle)", User: "_user_id",
		ReusesIDs: true, Deletes: true},
	idLengths: []int{43},
	signature: func(s Sample) bool { return s.hasEntry("_permanent") || s.hasEntry("_fresh") },
}, { // aiohttp-session saves back only the entries created and session. The user is that of aiohttp-security.
	Preset: Preset{Name: "aiohttp", Prefix: "AIOHTTP_SESSION_", Shape: "[0-9a-f]{32}", Root: "@json.session.@data",
		User: "AIOHTTP_SECURITY", ReusesIDs: true},
	idLengths: []int{32},
	signature: func(s Sample) bool { return s.begins(`{"created":`) && aiohttpValue.Match(s.Value) },
}, {
	Preset: Preset{Name: "rails", Prefix: "_session_id:2::", OtherPrefix: "2::", Shape: "[0-9a-f]{64}",
		Root: "@rails", User: "[warden.user.user.key][0][0]"},
	idLengths: []int{64}, guards: regexp.MustCompile(`^\[(warden\.user\.\w+\.key)\]\.0\.0$`), isKnownByKey: true,
	signature: func(s Sample) bool {
		return strings.Contains(s.Key, "2::") && (railsKey.MatchString(s.Key) || s.has("_csrf_token"))
	},
}, {
	Preset:    Preset{Name: "scs", Prefix: "scs:session:", Root: "@gob.Values", Guesses: commonPaths},
	idLengths: []int{43},
	signature: func(s Sample) bool { return s.has("Deadline") && s.has("Values") },
}, {
	Preset:    Preset{Name: "gorilla", Prefix: "session_", Root: "@gob", Guesses: commonPaths, ReusesIDs: true, ShortFence: true},
	idLengths: []int{52}, isKnownByKey: true,
	signature: func(s Sample) bool { return gorillaKey.MatchString(s.end(52)) && !recordPrefix.MatchString(s.Key) },
}, { // An application's own UserDetails class keeps the user's name in one of its fields, or in an entity that it wraps.
	Preset: Preset{Name: "spring", Prefix: "spring:session:sessions:", Shape: "uuid", Root: "@java.authentication",
		User:    "principal.(username|userName|email|login|(user|account|member).(username|userName|email))|principal",
		Objects: []string{"principal", "principal.user", "principal.account", "principal.member"},
		Field:   "sessionAttr:SPRING_SECURITY_CONTEXT", EndedField: "maxInactiveInterval", Fence: FenceAll, NeedsNoMark: true},
	proof: func(s Sample) bool { return s.Fields["maxInactiveInterval"] != nil },
}}

var (
	laravelKey    = regexp.MustCompile(`^[A-Za-z0-9]{40}$`)
	railsKey      = regexp.MustCompile(`2::[0-9a-f]{64}$`)
	djangoKey     = regexp.MustCompile(regexp.QuoteMeta(djangoCache) + `[a-z0-9]{32}$`)
	gorillaKey    = regexp.MustCompile(`^[A-Z2-7]{52}$`)
	phpKey        = regexp.MustCompile(`^[0-9a-v]{26}$`)
	phpSessionKey = regexp.MustCompile(`(?i:sess(ions?)?(id)?)[:_./-]*[0-9a-v]{26,32}$`)
	phpEntry      = regexp.MustCompile(`^[^|;"{]+\|[A-Za-z][:;]`)
	aiohttpValue  = regexp.MustCompile(`^\{"created": ?\d+, ?"session": ?\{`)

	// recordPrefix matches the keys of data other than sessions that applications store under a random id.
	recordPrefix = regexp.MustCompile(`(?i)(cache|cart|basket|order)s?[:_./-][a-z0-9]+$`)
)

func (s Sample) has(text string) bool    { return bytes.Contains(s.Value, []byte(text)) }
func (s Sample) begins(text string) bool { return bytes.HasPrefix(s.Value, []byte(text)) }
func (s Sample) end(length int) string   { return s.Key[max(0, len(s.Key)-length):] }

// hasCookie reports whether a value has the entry that Express's session stores need. express-openid-connect also adds
// that to its records of logouts at the provider, whose keys end with the provider's URL, "|" and an id.
func (s Sample) hasCookie() bool {
	_, afterScheme, _ := strings.Cut(s.Key, "://")
	return (s.begins(`{"cookie":{`) || s.has(`"originalMaxAge"`)) && !strings.Contains(afterScheme, "|")
}

// isOpenIDs reports whether a value has the envelope in which express-openid-connect stores a session.
func (s Sample) isOpenIDs() bool { return s.begins(`{"header":{"iat":`) && s.has(`"data":{`) }

func (s Sample) isKoas() bool {
	return s.has(`"_expire":`) && s.has(`"_maxAge":`) || s.has(`"_session":true`)
}

// hasEntry reports whether the value contains name as a complete short string, encoded as in JSON, pickle or
// MessagePack.
func (s Sample) hasEntry(name string) bool {
	length := byte(len(name))
	return s.has(name) && (s.has(`"`+name+`"`) || s.has(string([]byte{length})+name) || s.has(string([]byte{0xa0 | length})+name))
}

// hasPHPID reports whether a key ends with a PHP session id and does not look like a cache key, which often ends with a
// hexadecimal hash.
func (s Sample) hasPHPID() bool {
	isCached := strings.Trim(s.end(26), hexDigits) == "" || strings.Contains(strings.ToLower(s.Key), "cache") || recordPrefix.MatchString(s.Key)
	return phpKey.MatchString(s.end(26)) && (!isCached || phpSessionKey.MatchString(s.Key))
}
