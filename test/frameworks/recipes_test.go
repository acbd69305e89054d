//go:build long

package frameworks

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	presets "holdfast/test/internal/frameworks"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// recipe is an application in test/internal/frameworks that has the lines of a section of docs/guide/frameworks.md.
//
//	POST /              logs in a user: "welcome"
//	GET /               counts the visit in the session: "ada 7", or "please log in"
//	POST /logout        deletes the session
//	POST /unset         removes only the user from the session
//	GET /cached?word=x  shows the word in the framework's cache, which is x if there was none
//	GET /clear          clears that cache: "cleared"
//	GET /act            runs generated steps: see actPage
type recipe struct {
	name   string // its section, and after a comma its variant
	run    string // starts it at 127.0.0.1:$PORT
	needs  string // a directory that scripts/deps fills, for which run has $INSTALLED
	prefix string // of its session keys; a recipe that changed it would log out the users of those who adopt it
	logout string // the path that it has in place of /logout, if any
	locks  bool   // its sessions, so that two tabs lose no count
	caches bool
	shared bool // it is an application of the presets' tests, which takes the form's way=unset at /logout in place of /unset

	requiredOnly bool // it leaves out the lines that wire in its section's optional file
}

const (
	php          = "PHP_CLI_SERVER_WORKERS=8 php -q -d display_errors=0 -d log_errors=1 -d error_log=/dev/stderr -S 127.0.0.1:$PORT "
	django       = "PYTHONPATH=$INSTALLED python3 -m django runserver --noreload --settings settings $PORT"
	rackup       = "rackup --include . --quiet --env production --host 127.0.0.1 --port $PORT"
	installed    = "PATH=$INSTALLED/bin:$PATH "
	withSettings = "env $(cat settings.env) " + php + "index.php"
	djangoPrefix = ":1:django.contrib.sessions.cache"
	indexed      = "Spring Boot, indexed"
	phpredis     = "PHP with phpredis's handler"

	// php -S prepends no file to a router script, so that application has to be the site's index.
	unchangedPHP = "mv phpredis.php index.php && "
	prepended    = "-c phpredis.ini -d auto_prepend_file=prepend.php"
)

var recipes = []recipe{
	{name: "Express", run: "node app.js", prefix: "sess:"},
	{name: "PHP", run: php + "-c php.ini index.php", prefix: "PHPREDIS_SESSION:", locks: true},
	{name: "PHP, phpredis 6", needs: "phpredis", prefix: "PHPREDIS_SESSION:", locks: true,
		run: "PHP_INI_SCAN_DIR= " + php + "-c php.ini -d extension=$INSTALLED/redis.so index.php"},
	{name: phpredis, run: unchangedPHP + php + prepended, prefix: "PHPREDIS_SESSION:", locks: true},
	{name: phpredis + ", version 6", needs: "phpredis", prefix: "PHPREDIS_SESSION:", locks: true,
		run: unchangedPHP + "PHP_INI_SCAN_DIR= " + php + prepended + " -d extension=$INSTALLED/redis.so"},
	{name: "Laravel", run: installed + withSettings, needs: "laravel", prefix: "laravel-database-laravel-cache-", caches: true},
	{name: "Django", run: django, needs: "django", prefix: djangoPrefix, caches: true},
	{name: "Django, async", run: "ASYNC=1 " + django, needs: "django", prefix: djangoPrefix},
	{name: "Flask", run: "PYTHONPATH=$INSTALLED python3 -m flask run --port $PORT", needs: "flask", prefix: "session:", caches: true},
	{name: "Rails", run: installed + rackup, needs: "rails", prefix: "_session_id:2::", caches: true},
	{name: "Spring Boot", prefix: "spring:session:sessions:", caches: true},
	{name: indexed, run: "--spring.profiles.active=indexed", prefix: "indexed:session:sessions:"},
	{name: "Go", run: "./app", prefix: "scs:session:"},
}

// allRecipes adds those that meet only refusals and failed commands, and not the faults of TestFrameworks.
var allRecipes = append(slices.Clone(recipes),
	recipe{name: "Spring Boot, logout in a controller", logout: "leave"},
	recipe{name: "Symfony", run: installed + withSettings, needs: "symfony"},
	recipe{name: "Symfony, SET XX", run: "SET_XX=1 " + installed + withSettings, needs: "symfony"},
	// Its ids get the length that PHP 8.5 gives the others under its prefix, or `holdfast sessions detect` would ask about them.
	recipe{name: "Symfony, 5.4", run: "env $(cat settings.env) " + php + "-d session.sid_length=32 index.php"},
	recipe{name: "Rails, 6.1", run: rackup},
	recipe{name: "ASP.NET Core", run: "--urls http://127.0.0.1:$PORT"},
	recipe{name: "Fastify", shared: true},
	recipe{name: "Koa", shared: true},
	recipe{name: "Better Auth", shared: true},
	recipe{name: "Auth.js", shared: true},
	recipe{name: "gorilla", shared: true},
	recipe{name: "aiohttp", shared: true},
)

// requiredRecipes have only the lines that their sections require.
var requiredRecipes = []recipe{
	required("Express"),
	required("PHP"),
	required(phpredis),
	required(phpredis + ", version 6"),
	required("Laravel"),
	required("Symfony"),
	required("Django"),
	required("Flask"),
	required("Rails"),
	required("Spring Boot"),
	required(indexed),
	required("Go"),
	required("ASP.NET Core"),
	required("Fastify"),
	required("Koa"),
	required("Better Auth"),
	required("Auth.js"),
	required("gorilla"),
	required("aiohttp"),
}

func recipeNamed(name string) recipe {
	return allRecipes[slices.IndexFunc(allRecipes, func(r recipe) bool { return r.name == name })]
}

func required(name string) recipe {
	r := recipeNamed(name)
	r.requiredOnly = true
	return r
}

func (r recipe) section() string {
	section, _, _ := strings.Cut(r.name, ",")
	return section
}

// codeInGuide returns the blocks of code of a section before and after its offer of an optional file.
func codeInGuide(t *testing.T, section string) (required, wiring []string) {
	t.Helper()
	blocks := func(text string) (found []string) {
		for _, match := range regexp.MustCompile("(?s)```\\w+\n(.*?)\n```").FindAllStringSubmatch(text, -1) {
			found = append(found, match[1])
		}
		return found
	}
	before, after, _ := strings.Cut(inGuide(t, section, `(?s)(.+)`)[0], "**Optional: copy ")
	return blocks(before), blocks(after)
}

// files returns the texts of the files of an application that is not shared.
func (r recipe) files(t *testing.T) map[string]string {
	t.Helper()
	files := suite.FrameworkFiles(t, r.section())
	if !r.requiredOnly {
		return files
	}
	_, wiring := codeInGuide(t, r.section())
	wiringLines := strings.Split(strings.Join(wiring, "\n"), "\n")
	isWiring := func(line string) bool {
		return strings.TrimSpace(line) != "" && slices.Contains(wiringLines, strings.TrimSpace(line))
	}
	for name, text := range files {
		files[name] = strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), isWiring), "\n")
	}
	return files
}

// command returns the shell command that starts the application.
func (r recipe) command(t *testing.T) string {
	t.Helper()
	if r.needs == "" {
		return r.run
	}
	return strings.ReplaceAll(r.run, "$INSTALLED", suite.Installed(t, r.needs))
}

// application is a recipe that runs.
type application struct {
	recipe
	port  int
	users []*suite.Visitor
}

// start runs the recipe with the store at an address, and logs in some users.
func (r recipe) start(t *testing.T, store string, users int) *application {
	t.Helper()
	need.NodeModules(t, suite.ClientsDir())
	need.Programs(t, "rackup")
	need.Success(t, "php", "--ri", "redis")
	port, err := strconv.Atoi(suite.UnusedPort(t))
	must(t, err)
	switch {
	case r.shared && r.requiredOnly:
		presets.Start(t, r.name, port, store, "REQUIRED_ONLY=1")
	case r.shared:
		presets.Start(t, r.name, port, store)
	default:
		files := r.files(t)
		suite.UseAgent(files, store)
		suite.StartFrameworkFrom(t, r.section(), r.command(t), port, files)
	}
	a := &application{recipe: r, port: port}
	for range users {
		a.users = append(a.users, a.logIn(t))
	}
	return a
}

func (a *application) logIn(t *testing.T) *suite.Visitor {
	t.Helper()
	return suite.LogIn(t, a.name, a.port)
}

// The README's lines are the Express recipe, with a comment and the port of a local agent.
func TestReadmeLines(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join(harness.Root(), "README.md"))
	must(t, err)
	recipe := inGuide(t, "Express", "(?s)```js\n(.*?)\n```")[0]
	if !hasLines(string(readme), strings.ReplaceAll(recipe, ":6379", ":7000")) {
		t.Errorf("the README lacks some of these lines:\n%s", recipe)
	}
}

// sharedSources has the file in test/internal/frameworks/sessions of each shared application.
var sharedSources = map[string]string{
	"Fastify": "node/fastify.js", "Koa": "node/koa.js", "Better Auth": "node/better-auth.js", "Auth.js": "node/authjs.js", "gorilla": "go/main.go",
	"aiohttp": "aiohttp/app.py",
}

// Each block of code in a recipe is in a file of its application, so that TestFrameworks runs what users copy.
func TestFrameworkLines(t *testing.T) {
	phpLogout, _ := codeInGuide(t, "When the store fails")
	if !hasLines(suite.FrameworkFiles(t, "PHP")["pages.php"], phpLogout[0]) {
		t.Errorf("PHP's application lacks these lines:\n%s", phpLogout[0])
	}
	for _, r := range slices.Concat(allRecipes, requiredRecipes) {
		blocks, wiring := codeInGuide(t, r.section())
		if len(blocks) == 0 {
			t.Errorf("%s: the section does not begin with required lines", r.name)
		}
		if !r.requiredOnly {
			blocks = append(blocks, wiring...)
		}
		if r.shared {
			hasCode(t, sharedSources[r.name], blocks)
			continue
		}
		files := slices.Collect(maps.Values(r.files(t)))
		for _, block := range blocks {
			if !slices.ContainsFunc(files, func(file string) bool { return hasLines(file, block) }) {
				t.Errorf("%s: no file of the application has these lines in this order:\n%s", r.name, block)
			}
		}
	}
}

// hasLines reports whether a file has the lines of a block in their order, with any indentation.
func hasLines(file, block string) bool {
	rest := strings.Split(file, "\n")
	for line := range strings.SplitSeq(block, "\n") {
		i := slices.IndexFunc(rest, func(l string) bool { return strings.TrimSpace(l) == strings.TrimSpace(line) })
		if i < 0 {
			return false
		}
		rest = rest[i+1:]
	}
	return true
}
