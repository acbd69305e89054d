// Package frameworks checks the session presets against real web frameworks. The applications in the directory sessions,
// and that in spring, have the same routes:
//
//	POST /        logs in user 4711 or 815 with the password "secret": "welcome"
//	GET /         counts the visit in the session: "4711 7", or "please log in"
//	GET /?slow=1  the same, but requests the URL in $GATE between loading the session and changing it
//	POST /logout  leaves word as a message, if there is still a session: "goodbye"
//	POST /switch  replaces the user without a new id: "switched"
//	POST /note    sets the message to word, or with name=cart appends that to the cart; slow=1 as above: "noted"
//	GET /page     "user;cart;message", which consumes the message
//
// The applications of the presets have three more. Each takes slow=1, and then waits after it has loaded the session:
//
//	POST /impersonate  lets user 4711 act as user, in the framework's own or usual way: "switched"
//	POST /return       ends the impersonation: "switched"
//	POST /renew        takes a new id and keeps the session's data, if the framework can: "renewed"
//
// The parameter way selects another way of logging in or out than the framework's usual one:
//
//	keep        a login keeps the id; with Passport, a login or a logout keeps the session's data
//	regenerate  it takes a new id
//	clear       it empties the session and keeps the id
//	unset       a logout removes only the user
//	destroy     it deletes the session; cookie deletes the cookie too, and revoke is Better Auth's word
//
// At /note, way names a call with which some applications save a new session early: see crawlTargets.
//
// They listen on $PORT and use the store at $REDIS_PORT. $KEY_PREFIX, if set, goes into the framework's setting for the
// prefix or namespace of its keys. With $REQUIRED_ONLY, they leave out the optional files of docs/guide/frameworks.md. The
// other directories hold the applications of that guide.
package frameworks

import (
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// application is a row of the table in without_preset.md.
type application struct {
	name    string
	options string // of POLICY PRESET, as `holdfast sessions detect` must print them
	dir     string
	command func(t *testing.T) string // for the shell; it skips the test if something is not installed
	env     []string
	locks   bool   // a logout waits for the slow request
	index   string // the prefix of the sets in which the framework lists each user's sessions

	logins, logouts string // its other ways; one that begins with / is a route
	impersonations  string // its other ways at /impersonate and /return
	noSwitch        bool
	logsInAt        string // the routes at which its usual way logs the revoked user in with an empty session, which no store can tell from a login
	noRenewal       bool
}

const (
	phpServer = "PHP_CLI_SERVER_WORKERS=4 php -d variables_order=EGPCS -S 127.0.0.1:$PORT "
	rackup    = "rackup --host 127.0.0.1 --port $PORT"
)

// applications are all but expressApplications.
var applications = []application{
	{name: "Fastify", options: "fastify", dir: "node", command: node("fastify.js"), logins: "keep", logouts: "unset destroy"},
	{name: "Fastify, session 11.1", options: "fastify", dir: "node", command: node("fastify.js"), logins: "keep", logouts: "unset destroy",
		env: []string{"FASTIFY_SESSION=fastify-session-11.1"}, logsInAt: "/impersonate /return"},
	{name: "Koa", options: "koa", dir: "node", command: node("koa.js"), logins: "keep clear", logouts: "unset destroy"},
	{name: "Better Auth", options: "better-auth", dir: "node", command: node("better-auth.js"), logouts: "revoke", noSwitch: true, noRenewal: true},
	{name: "Auth.js", options: "authjs", dir: "node", command: node("authjs.js"), noSwitch: true, noRenewal: true},
	{name: "PHP", options: "php PATH user_id", dir: "php", command: php("index.php"), logins: "keep clear", logouts: "unset clear cookie"},
	{name: "PHP, locking", options: "php PATH user_id", dir: "php", locks: true, logins: "keep clear", logouts: "unset clear cookie",
		command: php("-d redis.session.locking_enabled=1 -d redis.session.lock_retries=-1 -d session.serialize_handler=php_serialize index.php")},
	{name: "PHP, Holdfast's handler", options: "php PATH user_id", dir: "php", locks: true, logins: "keep clear", logouts: "unset clear cookie",
		command: php("-d session.use_strict_mode=1 index.php"), env: []string{"HANDLER=1"}},
	{name: "Laravel", options: "laravel", dir: "laravel", command: laravel, logins: "keep", logouts: "unset clear"},
	{name: "Laravel, older settings", options: "laravel PREFIX laravel_database_laravel_cache_", dir: "laravel", command: laravel,
		env: []string{"OLDER_SETTINGS=1"}, logins: "keep", logouts: "unset clear"},
	{name: "Symfony", options: "symfony PATH username", dir: "symfony", command: symfony, logouts: "/unset"},
	{name: "Symfony, SET XX", options: "symfony PATH username", dir: "symfony", command: symfony, env: []string{"SET_XX=1"}, logouts: "/unset"},
	{name: "Django", options: "django", dir: "django", command: python("django"), logins: "keep", logouts: "unset", logsInAt: "/return"},
	{name: "Django, JSON", options: "django PREFIX shop:1:django.contrib.sessions.cache", dir: "django", command: python("django"),
		env: []string{"JSON=1"}, logins: "keep", logouts: "unset", logsInAt: "/return"},
	{name: "Flask", options: "flask", dir: "flask", command: python("flask"), logins: "clear regenerate", logouts: "clear"},
	{name: "aiohttp", options: "aiohttp PATH user_id", dir: "aiohttp", command: python("aiohttp"), logins: "keep clear", logouts: "unset",
		noRenewal: true},
	{name: "aiohttp, aiohttp-security", options: "aiohttp", dir: "aiohttp", command: python("aiohttp"),
		env: []string{"SECURITY=1"}, logins: "keep clear", logouts: "unset", noRenewal: true},
	{name: "Rails, cache_store", options: "rails", dir: "rails", command: rails, logins: "keep", logouts: "unset destroy",
		impersonations: "pretender"},
	{name: "Rails 6.1, cache_store", options: "rails", dir: "rails", command: olderRails("cache_store"), logins: "keep", logouts: "unset destroy",
		impersonations: "pretender"},
	{name: "Rails, redis_store", options: "rails PREFIX 2::", dir: "rails", command: olderRails("redis_store"), logins: "keep", logouts: "unset destroy",
		impersonations: "pretender"},
	{name: "scs", options: "scs PATH userID", dir: "go", command: goRun("scs"), logins: "keep", logouts: "unset regenerate"},
	{name: "gorilla", options: "gorilla PATH user_id", dir: "go", command: goRun("gorilla"), logins: "clear", logouts: "unset", noRenewal: true},
	{name: "Spring", options: "spring", dir: "../spring", command: spring, logouts: "/unset"},
	{name: "Spring, indexed, own principal", options: "spring", dir: "../spring", command: spring, logouts: "/unset",
		env:   []string{"CUSTOMERS=1", "SPRING_SESSION_DATA_REDIS_REPOSITORYTYPE=indexed"},
		index: "spring:session:index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:"},
}

var express = application{name: "Express", options: "express", dir: "node", command: node("express.js"), logins: "keep", logouts: "keep destroy",
	impersonations: "keep", logsInAt: "/return"}

var expressOwn = application{name: "Express, own login", options: "express PATH userId", dir: "node", command: node("express-own.js"),
	logins: "keep", logouts: "unset destroy"}

// expressApplications need only Node.js.
var expressApplications = []application{
	express,
	{name: "Express, Passport 0.5, user as object", options: "express", dir: "node", command: node("express.js"),
		env: []string{"PASSPORT=passport-0.5", "OBJECT=1"}, logouts: "destroy"},
	expressOwn,
}

func root() string { return filepath.Join(harness.Root(), "test", "internal", "frameworks") }

func node(file string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.NodeModules(t, root())
		return "node " + file
	}
}

func php(arguments string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.Success(t, "php", "--ri", "redis")
		return phpServer + arguments
	}
}

// installed returns the start of a shell command that takes its program from a directory that scripts/deps has filled.
func installed(t *testing.T, name string) string {
	return "PATH='" + suite.Installed(t, name) + "/bin':$PATH "
}

func laravel(t *testing.T) string { return installed(t, "laravel") + phpServer + "index.php" }

func symfony(t *testing.T) string { return installed(t, "symfony") + phpServer + "index.php" }

func python(packages string) func(*testing.T) string {
	return func(t *testing.T) string {
		return "PYTHONPATH='" + suite.Installed(t, packages) + "' python3 app.py" // t.Setenv would rule out parallel tests
	}
}

func rails(t *testing.T) string { return installed(t, "rails") + "STORE=cache_store " + rackup }

// olderRails is that of Debian 12, the last with redis-actionpack. It writes the oldest format of cache entries. It also checks that
// a session exists before it saves it, as Rails's newest source does and the release that rails runs does not.
func olderRails(store string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.Success(t, "gem", "which", "devise", "redis-actionpack")
		return "STORE=" + store + " " + rackup
	}
}

func goRun(library string) func(*testing.T) string {
	return func(t *testing.T) string {
		app := filepath.Join(t.TempDir(), "app")
		need.Success(t, "go", "build", "-C", filepath.Join(root(), "sessions", "go"), "-trimpath", "-o", app)
		return app + " " + library
	}
}

func spring(t *testing.T) string {
	return strings.Join(suite.Java(t, "spring", filepath.Join(root(), "spring"), filepath.Join(harness.Root(), "examples", "spring")), " ") +
		" --spring.data.redis.port=$REDIS_PORT ${KEY_PREFIX:+--spring.session.data.redis.namespace=$KEY_PREFIX}"
}

// Start runs the application of a row of without_preset.md, and returns when it listens. It ends with the test.
func Start(t *testing.T, name string, port int, store string, env ...string) {
	t.Helper()
	a := applications[slices.IndexFunc(applications, func(a application) bool { return a.name == name })]
	a.env = slices.Concat(a.env, env)
	a.start(t, port, &harness.Node{Addr: store})
}

// start returns when the application listens. It ends with the test.
func (a application) start(t *testing.T, port int, store *harness.Node) *site {
	t.Helper()
	s := newSite(t, port)
	_, storePort, _ := net.SplitHostPort(store.Addr)
	env := []string{"PORT=" + strconv.Itoa(port), "REDIS_PORT=" + storePort, "GATE=" + s.gate, "TMPDIR=" + t.TempDir(), "no_proxy=127.0.0.1"}
	suite.StartServer(t, a.name, filepath.Join(root(), "sessions", a.dir), a.command(t), append(env, a.env...)...)
	s.awaitListener()
	return s
}

func (s *site) awaitListener() {
	wait.For(s.t, func() error {
		conn, err := net.Dial("tcp", s.url.Host)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// runOn starts the application on an unused port, with env as its environment.
func (a application) runOn(t *testing.T, store *harness.Node, env ...string) run {
	t.Helper()
	port, err := strconv.Atoi(suite.UnusedPort(t))
	if err != nil {
		t.Fatal(err)
	}
	a.env = env
	return run{a, a.start(t, port, store), store, store}
}
