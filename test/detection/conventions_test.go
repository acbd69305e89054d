package detection

import "strings"

// A stack is how a framework stores sessions. It is independent of the presets, so that it does not share their mistakes.
// Entries are JSON with the variables of person.fill.
type stack struct {
	name            string
	prefix, infix   string // a key is prefix + infix + id, and only the prefix can be configured
	ids             idForm
	session, record format   // of sessions, and of the application's other data
	always          string   // the entries of every session
	login, admin    string   // the entries of the framework's own login, and those for a second kind of user; "" if it has none
	variants        []string // other forms of the framework's own login
	closed          bool     // the application adds no entries
	envelope        string   // the entries around the application's, which %s stands for; "" if there are none
	isUnknown       bool     // Holdfast has no preset for it
	keeps           []string // the only top-level entries that it saves back; nil if it saves back all
	reusesIDs       bool     // it keeps a session id that the store does not know
}

// An idForm is an alphabet, and a pattern in which each x stands for a character of it.
type idForm struct{ alphabet, pattern string }

const (
	hexDigits    = "0123456789abcdef"
	lowerDigits  = "0123456789abcdefghijklmnopqrstuvwxyz"
	capitals     = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	alphanumeric = lowerDigits + capitals
	base64URL    = alphanumeric + "-_"

	expressCookie = `"cookie":{"originalMaxAge":86400000,"expires":"2090-01-01T00:00:00.000Z","httpOnly":true,"path":"/"}`
	passportLogin = `"passport":{"user":$id}`
	guardSuffix   = `_59ba36addc2b2f9401580f014c7f58ea4e30989d":$id`
	flaskLogin    = `"_user_id":$text,"_fresh":true,"_id":$token`
	djangoLogin   = `"_auth_user_id":$text,"_auth_user_backend":"django.contrib.auth.backends.ModelBackend","_auth_user_hash":$token`
	djangoInfix   = ":1:django.contrib.sessions.cache"
)

func idsOf(alphabet string, length int) idForm { return idForm{alphabet, strings.Repeat("x", length)} }

func firewall(name string) string {
	return `"_security_` + name + `":{"@":"Symfony\\Component\\Security\\Core\\Authentication\\Token\\UsernamePasswordToken","0":null,"1":"` +
		name + `","2":[{"@":"App\\Entity\\User","id":$id,"email":$email,"password":$token},true,null,[],["ROLE_USER"]]}`
}

func principal(entries string) string {
	return `"@":"org.springframework.security.core.context.SecurityContextImpl","authentication":{` +
		`"@":"org.springframework.security.authentication.UsernamePasswordAuthenticationToken","principal":{"@":"app.User",` + entries + "}}"
}

var (
	uuids    = idForm{hexDigits, "xxxxxxxx-xxxx-4xxx-axxx-xxxxxxxxxxxx"}
	otherIDs = []idForm{uuids, idsOf(hexDigits, 32), idsOf(hexDigits, 64), idsOf(base64URL, 21), idsOf(base64URL, 43),
		idsOf(alphanumeric+"+/", 32), {alphanumeric + "+/", strings.Repeat("x", 22) + "=="}}

	passportVariants = []string{`"passport":{"user":$email}`, `"passport":{"user":{"id":$id,"name":$name,"orgId":$tenant}}`,
		`"passport":{"user":{"email":$email,"displayName":$name}}`}

	stacks = []stack{
		{name: "express", prefix: "sess:", ids: idsOf(base64URL, 32), session: asJSON, record: asJSON,
			always: expressCookie, login: passportLogin, variants: passportVariants},
		{name: "express-openid-connect", prefix: "sess:", ids: idsOf(hexDigits, 32), session: asJSON, record: asJSON,
			envelope: `"header":{"iat":1,"uat":1,"exp":2},"data":{%s},"cookie":{"expires":2000,"maxAge":1000}`,
			login:    `"id_token":$jwt,"access_token":$token,"token_type":"Bearer"`},
		{name: "fastify", prefix: "sess:", ids: idsOf(base64URL, 32), session: asJSON, record: asJSON,
			always: expressCookie + `,"__fastifySessionMetadata":{}`, login: `"passport":$id`},
		{name: "koa", reusesIDs: true, ids: uuids, session: asJSON, record: asJSON,
			always: `"_expire":4000000000000,"_maxAge":86400000`, login: passportLogin, variants: passportVariants},
		{name: "better-auth", prefix: "better-auth:", ids: idsOf(alphanumeric, 32), session: asJSON, record: asJSON, closed: true,
			login: `"session":{"id":$token,"token":$token,"userId":$text},"user":{"id":$text,"email":$email,"name":$name}`},
		{name: "authjs", infix: "user:session:", ids: uuids, session: asJSON, record: asJSON, closed: true,
			login: `"sessionToken":$token,"userId":$text,"expires":"2090-01-01T00:00:00.000Z"`},
		{name: "php", reusesIDs: true, prefix: "PHPREDIS_SESSION:", ids: idsOf(lowerDigits[:32], 26), session: asPHPSession, record: asPHP, always: `"csrf":$token`},
		{name: "php-8.4", reusesIDs: true, prefix: "PHPREDIS_SESSION:", ids: idsOf(hexDigits, 32), session: asPHPSession, record: asPHP},
		{name: "laravel", reusesIDs: true, prefix: "laravel-database-laravel-cache-", ids: idsOf(alphanumeric, 40), session: asLaravel, record: asLaravel,
			always: `"_token":$token,"_flash":{"old":[],"new":[]}`, login: `"login_web` + guardSuffix, admin: `"login_admin` + guardSuffix,
			variants: []string{`"login_customer` + guardSuffix}},
		{name: "symfony", prefix: "sf_s", ids: idsOf(hexDigits, 32), session: asSymfony, record: asPHP,
			always: `"_csrf/authenticate":$token`, login: firewall("main"), admin: firewall("admin"), variants: []string{firewall("shop")}},
		{name: "django", infix: djangoInfix, ids: idsOf(lowerDigits, 32), session: asPickle, record: asPickle, login: djangoLogin},
		{name: "django-json", infix: djangoInfix, ids: idsOf(lowerDigits, 32), session: asJSON, record: asJSON, login: djangoLogin},
		{name: "flask", reusesIDs: true, prefix: "session:", ids: idsOf(base64URL, 43), session: asMsgpack, record: asMsgpack,
			always: `"_permanent":true`, login: flaskLogin},
		{name: "rails", prefix: "_session_id:", infix: "2::", ids: idsOf(hexDigits, 64), session: asMarshal, record: asMarshal,
			always: `"_csrf_token":$token`, login: `"warden.user.user.key":[[$id],$token]`, admin: `"warden.user.admin_user.key":[[$id],$token]`,
			variants: []string{`"warden.user.member.key":[[$id],$token]`}},
		{name: "scs", prefix: "scs:session:", ids: idsOf(base64URL, 43), session: asSCS, record: asGob},
		{name: "gorilla", reusesIDs: true, prefix: "session_", ids: idsOf(capitals+"234567", 52), session: asGob, record: asGob},
		{name: "spring", prefix: "spring:session:", infix: "sessions:", ids: uuids, session: asJava, record: asJSON, closed: true,
			login: principal(`"username":$login`), variants: []string{principal(`"id":$id,"email":$email,"name":$name`)}},
		{name: "aiohttp", prefix: "AIOHTTP_SESSION_", ids: idsOf(hexDigits, 32), session: asJSON, record: asJSON,
			envelope: `"created":1700000000,"session":{%s}`, keeps: []string{"created", "session"}, login: `"AIOHTTP_SECURITY":$text`},
		{name: "hono", isUnknown: true, prefix: "session:", ids: uuids, session: asHono, record: asJSON},
		{name: "starsessions", isUnknown: true, reusesIDs: true, prefix: "starsessions.", ids: idsOf(hexDigits, 32), session: asJSON, record: asJSON,
			always: `"__metadata__":{"lifetime":0,"created":1700000}`},
		{name: "tower", isUnknown: true, ids: idsOf(base64URL, 22), session: asTower, record: asJSON},
		{name: "actix-0.11", isUnknown: true, ids: idsOf(alphanumeric, 64), session: asActix, record: asJSON},
		{name: "actix-0.12", isUnknown: true, ids: idsOf(alphanumeric, 64), session: asJSON, record: asJSON,
			envelope: `"v":1,"state":{%s}`, keeps: []string{"v", "state"}},
	}
)

// What applications choose for themselves.
var (
	plainPrefixes = []string{"myapp:", "shop:prod:", "sessions:", "myapp:sess:", "assessment:", "possessions:"}
	oddPrefixes   = []string{"", "myapp", "sess", "shop_", "app-session-", "tenant:$tenant:sess:", "sess:$tenant:"}

	plainLogins = []string{`"userId":$id`, `"user_id":$id`, `"userID":$id`, `"uid":$id`}
	ownLogins   = []string{
		`"user":$login`, `"username":$login,"loggedin":true`, `"email":$email,"authenticated":true`, `"customer_id":$id`, `"memberId":$id`,
		`"account_id":$id`, `"sub":$text`, `"user":{"id":$id,"email":$email,"name":$name}`, `"user":{"_id":$text,"username":$login}`,
		`"currentUser":{"email":$email,"name":$name}`, `"auth":{"userId":$id,"tenantId":$tenant}`, `"account":{"id":$id,"email":$email}`,
		`"user_id":$id,"username":$login,"email":$email`, `"id":$id,"username":$name`, `"user":$name,"employee_id":$id`,
		`"user":{"email":$email},"account":{"id":$tenant}`, `"accountId":$tenant,"login":$login`, `"profile":{"id":$id,"name":$name}`,
		`"user":{"name":$name,"mail":$email,"company":{"id":$tenant}}`,
		`"id_token":$jwt`, `"oidc":{"idToken":$jwt,"accessToken":$token}`, `"token":$jwt`, `"customer_auth_id:1":$id`,
	}
	// Nothing tells an id under this name from other data unless the operator is asked for it. So it is an application's first
	// and only kind of login, and has no entry username beside it.
	foreignLogin = `"piloto":$text`

	besideLogins = []string{`"tenantId":$tenant`, `"account":{"id":$tenant,"plan":"pro"}`, `"account_id":$tenant`, `"org":{"id":$tenant}`,
		`"name":$name`, `"username":$name`, `"email":$email`, `"role":"member","locale":"en"`, `"lastViewed":{"userId":$tenant}`,
		`"id_token":$jwt`}
	adminLogins = []string{`"adminId":$id`, `"admin":{"id":$id,"email":$email}`, `"staff_id":$id`, `"admin_user_id":$id`, `"seller":{"id":$id}`}
	guestIDs    = []string{`0`, `-1`, `null`, `false`, `""`, `"guest"`, `"anonymous"`}

	browsing   = []string{`"views":3`, `"cart":{"id":812,"items":[{"id":1,"quantity":2}]}`, `"returnTo":"/account"`}
	typedInput = []string{`"_old_input":{"email":$email}`, `"form":{"username":$login}`, `"checkout":{"email":$email,"name":$name}`, `"email":$email`}
)
