package preset

import (
	"bytes"
	"regexp"
	"strings"

	"holdfast/fsm/session/scan"
)

// fastifyMetadata is a JSON key that every session of @fastify/session has from version 11.2 on.
const fastifyMetadata = `"__fastifySessionMetadata"`

// Patterns for the ends of keys. They tell a framework's sessions from its cached data where the values alone cannot.
var (
	railsKey   = regexp.MustCompile(`2::[0-9a-f]{64}$`)
	djangoKey  = regexp.MustCompile(regexp.QuoteMeta(djangoCache) + `[a-z0-9]{32}$`)
	gorillaKey = regexp.MustCompile(`[A-Z2-7]{52}$`)
)

var phpEntry = regexp.MustCompile(`^[^|:;"]+\|[A-Za-z][:;]`) // matches PHP's default session serializer, which only sessions use

func (s Sample) has(text string) bool    { return bytes.Contains(s.Value, []byte(text)) }
func (s Sample) begins(text string) bool { return bytes.HasPrefix(s.Value, []byte(text)) }

// recognizes reports whether a sample is a session of the reader's framework, whatever its prefix.
func (r *reader) recognizes(s Sample) bool {
	const encrypted = `:"eyJpdiI6` // a serialized PHP string that begins with the base64 of {"iv":
	if r.Name == "laravel" && s.begins("s:") && s.has(encrypted) {
		// Check that the key ends with a Laravel session id, because Laravel's cache can hold encrypted values too.
		return r.shape.Match(s.Key[max(0, len(s.Key)-r.idLengths[0]):])
	}
	if !r.hasSignature(s) {
		return false
	}
	found := r.find(s)
	return found.Outcome != scan.Unreadable || found.Reason == scan.Unfit || r.Name == "django" || r.Name == "spring"
}

// hasSignature reports whether a sample has the framework's signature: something that it adds to every session, or to
// every login.
func (p *Preset) hasSignature(s Sample) bool {
	switch p.Name {
	case "express":
		passport := s.begins(`{"passport":{`) && strings.Contains(s.Key, ":") && !s.isKoas()
		return (s.hasCookie() || passport || s.isOpenIDs()) && !s.has(fastifyMetadata)
	case "fastify":
		return s.hasCookie() || s.has(fastifyMetadata)
	case "koa":
		return s.isKoas()
	case "better-auth":
		return s.begins(`{"session":{`) && s.has(`"userId":`)
	case "authjs":
		return s.has(`"sessionToken":`) && s.has(`"userId":`) && s.has(`"expires":`)
	case "php":
		return (phpEntry.Match(s.Value) || s.begins("a:") && hasPHPID(s.Key)) && !s.has("_sf2_")
	case "laravel":
		return s.begins("s:") && (s.has(`s:6:"_token";`) || s.has(`"_token":`))
	case "symfony":
		return s.has("_sf2_")
	case "django":
		return djangoKey.MatchString(s.Key)
	case "flask":
		return s.hasEntry("_permanent") || s.hasEntry("_fresh")
	case "rails":
		return strings.Contains(s.Key, "2::") && railsKey.MatchString(s.Key)
	case "scs":
		return s.has("Deadline") && s.has("Values")
	case "gorilla":
		return gorillaKey.MatchString(s.Key[max(0, len(s.Key)-52):]) && !recordPrefix.MatchString(s.Key)
	case "spring":
		return s.Fields[p.EndedField] != nil
	}
	return false
}

// hasCookie reports whether a value has the entry that Express's session stores need. express-openid-connect also adds
// that to its records of logouts at the provider, whose keys end with the provider's URL, "|" and an id.
func (s Sample) hasCookie() bool {
	_, afterScheme, _ := strings.Cut(s.Key, "://")
	return (s.has(`"originalMaxAge"`) || s.begins(`{"cookie":{`)) && !strings.Contains(afterScheme, "|")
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
	return s.has(`"`+name+`"`) || s.has(string([]byte{length})+name) || s.has(string([]byte{0xa0 | length})+name)
}

// hasPHPID reports whether a key ends with a PHP session id and does not look like a cache key, which often ends with a
// hexadecimal hash.
func hasPHPID(key string) bool {
	id := key[max(0, len(key)-26):]
	if len(id) < 26 || strings.Trim(id, "0123456789abcdefghijklmnopqrstuv") != "" {
		return false
	}
	isCached := strings.Trim(id, "0123456789abcdef") == "" || strings.Contains(strings.ToLower(key), "cache")
	return !isCached && !recordPrefix.MatchString(key) || phpSessionKey.MatchString(key)
}

var (
	// recordPrefix matches the keys of data other than sessions, such as carts, that applications store under a session
	// id.
	recordPrefix  = regexp.MustCompile(`(?i)(cache|cart|basket)s?[:_./-][a-z0-9]+$`)
	phpSessionKey = regexp.MustCompile(`(?i:sess(ions?)?(id)?)[:_./-]*[0-9a-v]{26,32}$`)
)

// isKnownByKey reports whether only the form of their keys tells the framework's sessions from other data.
func (p *Preset) isKnownByKey() bool {
	return p.Name == "django" || p.Name == "rails" || p.Name == "gorilla"
}

// sessionWord matches "sess", "session" and their variants as a whole word, so that a prefix such as assessment: does
// not count.
var sessionWord = regexp.MustCompile(`((^|[^A-Za-z])(?i:(php)?sess)|[a-z]Sess)(?i:ions?)?(?i:id)?($|[^a-z])`)

func speaksOfSessions(key string) bool { return sessionWord.MatchString(key) }
