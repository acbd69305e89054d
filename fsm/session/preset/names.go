package preset

import (
	"regexp"
	"strings"
)

// meaning is what the name of a session's entry says about its value. The better evidence of a user comes first.
type meaning uint8

const (
	frameworkUser meaning = iota // the preset's own path
	guardUser                    // the user of another guard, scope or firewall of the framework
	userID                       // userId, user.id
	userName                     // username, user.email: what no two users share
	roleUser                     // adminId, customer.email: another kind of user
	sharedUser                   // account.id, sellerId, user.name: a user, or what several users and visitors share
	possibleUser                 // email, pendingUserId: also what a visitor has typed
	otherID                      // cartId, or the id of a role that is not known here
	loginFlag                    // loggedIn
	unrelated
)

// These parts of patterns match paths in lower case, without _ and -.
const (
	qualifiers = `^((current|o?auth\d?|oidc|sso|authenticated|loggedin|logged|login|signedin|sess|session|active|app|data)\.?)*`
	userWord   = `(user(info|data|profile|details)?\.?)+`
	idWord     = `(id|uid|uuid|pk|sub)`
	nameWord   = `(username|email|mail|login)`
	roleWord   = `((super)?admin|administrator|staff|employee|moderator|member|customer|subscriber|student|principal|identity|usuario)`
	partyWord  = `(operator|manager|editor|agent|buyer|seller|vendor|merchant|partner|driver|teacher|doctor|patient|player|person)`
	property   = `(\.?(user\.?)?(` + idWord + `|` + nameWord + `|name|user))`
)

var patterns = []struct {
	*regexp.Regexp
	meaning
}{
	{regexp.MustCompile(qualifiers + `(` + userWord + idWord + `|uid|iduser)$`), userID},
	{regexp.MustCompile(qualifiers + `(user|username|` + userWord + nameWord + `)$`), userName},
	{regexp.MustCompile(qualifiers + `(id)?` + roleWord + property + `?$`), roleUser},
	{regexp.MustCompile(qualifiers + `(account|profile|auth|` + partyWord + `)` + property + `$`), sharedUser},
	{regexp.MustCompile(qualifiers + `(account|sub|user\.name)$`), sharedUser},
	{regexp.MustCompile(`^(id|` + nameWord + `)$|user\.?(id|name)$`), possibleUser},
	{regexp.MustCompile(`id$|^id`), otherID},
	{regexp.MustCompile(`^(is|user\.?|auth\.)*(logged|loggedin|signedin|auth|authed|authenticated)$`), loginFlag},
}

var separators = strings.NewReplacer("_", "", "-", "")

// meaningOf returns the meaning of the entry at a path in the application's data.
func (p *Preset) meaningOf(path string) meaning {
	object := longest(p.Objects, func(object string) bool { return strings.HasPrefix(path, object+".") })
	if object != "" {
		path = "user" + path[len(object):]
	}
	path = separators.Replace(strings.ToLower(path))
	for _, pattern := range patterns {
		if pattern.MatchString(path) {
			return pattern.meaning
		}
	}
	return unrelated
}

// guards describes the entries in which a framework keeps one login for each kind of user.
type guards struct {
	entry *regexp.Regexp // its first group is the name of the guard
	path  string         // to the user, with $1 for that name
}

var (
	laravelGuards    = &guards{regexp.MustCompile(`^(login_[\w-]+_)[0-9a-f]{40}$`), "$1*"}
	deviseScopes     = &guards{regexp.MustCompile(`^(warden\.user\.\w+\.key)$`), "[$1][0][0]"}
	symfonyFirewalls = &guards{regexp.MustCompile(`^(_security_[\w-]+)$`), symfonyData + ".$1" + symfonyUser + ".(id|email|username)"}
)
