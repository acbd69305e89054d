package preset

import (
	"regexp"
	"strings"
)

// meaning classifies an entry of a session by what its name says about its value. Lower values are stronger evidence
// that the entry names the user.
type meaning uint8

const (
	frameworkUser meaning = iota // the entry in which the framework itself stores the user: see Preset.User
	guardUser                    // the user of one of the framework's additional logins, such as for admins: see guards
	userID                       // a user's id: userId, user.id
	userName                     // a name that no two users share: username, user.email
	roleUser                     // another kind of user: adminId, customer.email
	sharedUser                   // a user, or something that several people share: account.id, sellerId, user.name
	possibleUser                 // a user, or something that a visitor has typed: email, pendingUserId
	otherID                      // any other id, such as cartId, or the id of an unknown kind of user
	loginFlag                    // a flag that says whether somebody is logged in: loggedIn
	unrelated
)

// Fragments of the regular expressions in the table patterns. They match paths that were converted to lower case and
// stripped of "_" and "-".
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

// meaningOfToken returns the meaning of the claim sub, if an entry's name suggests a JWT. Only OpenID Connect's id token
// is certain to name the user, since other tokens may stand for a visitor or for the application.
func meaningOfToken(name string) (_ meaning, isToken bool) {
	name = separators.Replace(strings.ToLower(name))
	if strings.HasSuffix(name, "idtoken") {
		return userID, true
	}
	return sharedUser, strings.HasSuffix(name, "token") || strings.HasSuffix(name, "jwt")
}

// guards describes the entries in which a framework keeps a separate login for each kind of user: Laravel's guards,
// Devise's scopes and Symfony's firewalls.
type guards struct {
	entry *regexp.Regexp // matches the name of such an entry; its first capture group is the guard's name
	path  string         // the path to the guard's user, with $1 for the guard's name
}

var (
	laravelGuards    = &guards{regexp.MustCompile(`^(login_[\w-]+_)[0-9a-f]{40}$`), "$1*"}
	deviseScopes     = &guards{regexp.MustCompile(`^(warden\.user\.\w+\.key)$`), "[$1][0][0]"}
	symfonyFirewalls = &guards{regexp.MustCompile(`^(_security_[\w-]+)$`), symfonyData + ".$1" + symfonyUser + ".(id|email|username)"}
)
