// Package frameworks checks the session presets against real web frameworks. The applications in the directory sessions,
// and that in spring, know nothing of Holdfast and have the same routes:
//
//	POST /        logs in user 4711 or 815 with the password "secret": "welcome"
//	GET /         counts the visit in the session: "4711 7", or "please log in"
//	GET /?slow=1  the same, but requests the URL in $GATE between loading the session and changing it
//	POST /logout  "goodbye"
//
// They listen on $PORT and use the store at $REDIS_PORT. The other directories hold the applications of
// docs/guide/frameworks.md.
package frameworks

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// application is a row of the table in docs/guide/sessions.md.
type application struct {
	name    string
	options string // of POLICY PRESET, as `holdfast sessions detect` must print them
	dir     string
	command func(t *testing.T) string // for the shell; it skips the test if something is not installed
	locks   bool                      // a logout waits for the slow request
	reuses  bool                      // a login keeps the id of an ended session, and so waits for the fence
}

const phpServer = "PHP_CLI_SERVER_WORKERS=3 php -d variables_order=EGPCS -S 127.0.0.1:$PORT "

// applications are all but express.
var applications = []application{
	{name: "Fastify", options: "fastify", dir: "node", command: node("fastify.js")},
	{name: "Koa", options: "koa", dir: "node", command: node("koa.js")},
	{name: "Better Auth", options: "better-auth", dir: "node", command: node("better-auth.js")},
	{name: "PHP", options: "php PATH user_id", dir: "php", command: php("index.php")},
	{name: "PHP, locking", options: "php PATH user_id", dir: "php", locks: true,
		command: php("-d redis.session.locking_enabled=1 -d redis.session.lock_retries=-1 index.php")},
	{name: "Laravel", options: "laravel PREFIX laravel_database_laravel_cache:", dir: "laravel",
		command: php("index.php", "Illuminate")},
	{name: "Symfony", options: "symfony PATH username", dir: "symfony",
		command: php("index.php", "Symfony/Bundle/FrameworkBundle", "Symfony/Bundle/SecurityBundle")},
	{name: "Django", options: "django", dir: "django", command: django},
	{name: "Flask", options: "flask", dir: "flask", command: flask},
	{name: "Rails, cache_store", options: "rails", dir: "rails", command: rails("cache_store")},
	{name: "Rails, redis_store", options: "rails PREFIX 2::", dir: "rails", command: rails("redis_store")},
	{name: "scs", options: "scs PATH userID", dir: "go", command: goRun("scs")},
	{name: "gorilla", options: "gorilla PATH user_id", dir: "go", command: goRun("gorilla"), reuses: true},
	{name: "Spring", options: "spring", dir: "../spring", command: spring},
}

var express = application{name: "Express", options: "express", dir: "node", command: node("express.js")}

func root() string { return filepath.Join(harness.Root(), "test", "internal", "frameworks") }

func node(file string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.NodeModules(t, root())
		return "node " + file
	}
}

func php(arguments string, libraries ...string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.Success(t, "php", "--ri", "redis")
		for _, library := range libraries {
			need.Success(t, "php", "-r", "require '"+library+"/autoload.php';")
		}
		return phpServer + arguments
	}
}

func django(t *testing.T) string {
	need.Programs(t, "django-admin")
	return "/usr/bin/python3 app.py"
}

func flask(t *testing.T) string {
	t.Setenv("PYTHONPATH", suite.Installed(t, "flask"))
	return "python3 app.py"
}

func rails(store string) func(*testing.T) string {
	return func(t *testing.T) string {
		need.Success(t, "gem", "which", "devise", "redis-actionpack")
		return "STORE=" + store + " rackup --host 127.0.0.1 --port $PORT"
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
	return strings.Join(suite.Java(t, "spring", filepath.Join(root(), "spring")), " ") + " --spring.data.redis.port=$REDIS_PORT"
}

// start returns when the application listens. It ends with the test.
func (a application) start(t *testing.T, port int, store *harness.Node) *site {
	t.Helper()
	s := newSite(t, port)
	_, storePort, _ := net.SplitHostPort(store.Addr)
	suite.StartServer(t, a.name, filepath.Join(root(), "sessions", a.dir), a.command(t),
		"PORT="+strconv.Itoa(port), "REDIS_PORT="+storePort, "GATE="+s.gate, "TMPDIR="+t.TempDir(), "no_proxy=127.0.0.1")
	wait.For(t, func() error {
		conn, err := net.Dial("tcp", s.url.Host)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return s
}
