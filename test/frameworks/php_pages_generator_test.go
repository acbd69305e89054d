//go:build long

package frameworks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// visit is what one browser does at a generated application, whose functions are in test/internal/frameworks/phppages.
type visit struct {
	isBuffered bool     // output_buffering is 4096 as in php.ini-production, and not 0
	settings   []string // statements with which each page begins
	cookie     string   // a session id that the browser has at first, if any
	steps      []step
}

// step is a page, and perhaps a second one that the browser requests when the first has reached pause or stream.
type step struct{ page, parallel []string }

const (
	strictMode     = "ini_set('session.use_strict_mode', 1)"
	startSession   = "session_start()"
	readAndClose   = "session_start(['read_and_close' => true])"
	closeSession   = "session_write_close()"
	abortSession   = "session_abort()"
	resetSession   = "session_reset()"
	destroySession = "session_destroy()"
	renewID        = "session_regenerate_id(true)"
	copyToNewID    = "session_regenerate_id()"
	chooseID       = "session_id('chosen-by-the-application')"
	createID       = "session_id(session_create_id())"

	// deletionDuringWait stands for the statements that delete a session while another page may wait for it.
	deletionDuringWait = "a deletion during a wait"
)

var phpSettings = []string{
	strictMode,
	"ini_set('session.lazy_write', 0)",
	"ini_set('session.serialize_handler', 'php_serialize')",
	"ini_set('display_errors', 1)",
	"session_name('shop')",
	"session_set_cookie_params(['lifetime' => 3600, 'httponly' => true, 'samesite' => 'Strict'])",
	"session_cache_limiter('')",
}

// phpStatements are those of the pages, with their weights.
var phpStatements = []struct {
	weight int
	code   string
}{
	{4, startSession}, {2, readAndClose}, {5, closeSession}, {2, abortSession}, {2, resetSession},
	{3, destroySession}, {1, "session_unset()"}, {8, renewID}, {3, copyToNewID}, {1, "session_create_id()"}, {1, chooseID},
	{1, createID}, {1, "session_register_shutdown()"}, {1, "register_shutdown_function('session_write_close')"},

	{10, "append('count')"}, {4, "$_SESSION['user'] = 'ada'"}, {1, "$_SESSION = []"}, {1, "$_SESSION['large'] = str_repeat('x', 60000)"},
	{4, "$_SESSION['object'] = new Sleeper()"}, {2, "$_SESSION['outdated'] = new Outdated()"}, {1, "$_SESSION[7] = 'numeric'"},

	{4, "$saver = new Saver()"}, {2, "register_shutdown_function(fn () => append('shutdown'))"}, {1, "register_shutdown_function(fn () => print 'bye')"},
	{2, `ob_start('Pages\filter')`}, {1, `ob_start('Pages\filter', 100)`}, {1, "header_register_callback(fn () => append('headers'))"},

	{6, "print 'hello'"}, {2, "print str_repeat('o', 5000)"}, {1, "download()"}, {1, "flush()"}, {1, "ob_start()"}, {1, "ob_get_clean()"},
	{1, "ob_get_level() && ob_end_flush()"}, {2, "header('Location: /next')"}, {1, "http_response_code(404)"}, {1, "setcookie('theme', 'dark')"},

	{1, "exit('done')"}, {1, `throw new \RuntimeException('bug')`}, {1, "trigger_error('bug', E_USER_ERROR)"}, {1, "trigger_error('notice')"},
	{1, "str_repeat('m', 64 << 20)"}, {1, "register_shutdown_function(fn () => exit)"}, {1, "usleep(120000)"},
}

// newVisit returns a random visit without some settings and statements.
func newVisit(random *rand.Rand, without []string) visit {
	v := visit{isBuffered: random.IntN(2) == 0}
	for i, setting := range phpSettings {
		if random.IntN(2+min(i, 2)) == 0 && !slices.Contains(without, setting) {
			v.settings = append(v.settings, setting)
		}
	}
	if random.IntN(4) == 0 {
		v.cookie = strings.Repeat("ab", 16)
	}
	for range 2 + random.IntN(3) {
		v.steps = append(v.steps, newStep(random, without))
	}
	return v
}

func newStep(random *rand.Rand, without []string) step {
	page := func(without []string) []string {
		before := randomStatements(random, random.IntN(5)/3, without)
		if random.IntN(12) > 0 {
			before = append(before, startSession)
		}
		return append(before, randomStatements(random, random.IntN(5), without)...)
	}
	if random.IntN(3) > 0 {
		return step{page: page(without)}
	}
	// Once both pages run, neither may ask for the lock anew or hold two, or the outcome would depend on a race with any handler.
	once := append([]string{startSession, readAndClose, resetSession, chooseID, createID}, without...)
	if slices.Contains(without, deletionDuringWait) {
		once = append(once, renewID, destroySession)
	}
	before, after := page(without), randomStatements(random, random.IntN(4), once)
	if slices.Contains(after, renewID) || slices.Contains(after, destroySession) {
		// A waiting page cannot tell that a session was deleted if it has never been stored, so it keeps its own changes.
		sameID := append([]string{renewID, copyToNewID, destroySession}, once...)
		before = append([]string{startSession, closeSession, startSession}, randomStatements(random, random.IntN(3), sameID)...)
	}
	wait := []string{"pause()", "pause()", "stream()"}[random.IntN(3)]
	return step{slices.Concat(before, []string{wait}, after), page(once)}
}

// withMishaps makes the visit's pauses long, and has about a quarter of its pages killed somewhere.
func (v visit) withMishaps(random *rand.Rand) visit {
	alter := func(page []string) []string {
		page = slices.Clone(page)
		if i := slices.Index(page, "pause()"); i >= 0 {
			page[i] = "linger()"
		}
		if page != nil && random.IntN(4) == 0 {
			page = slices.Insert(page, len(page)-random.IntN(len(page)/2+1), "kill()")
		}
		return page
	}
	v.steps = slices.Clone(v.steps)
	for i, s := range v.steps {
		v.steps[i] = step{alter(s.page), alter(s.parallel)}
	}
	return v
}

func randomStatements(random *rand.Rand, count int, without []string) (chosen []string) {
	var weighted []string
	for _, s := range phpStatements {
		if !slices.Contains(without, s.code) {
			weighted = append(weighted, slices.Repeat([]string{s.code}, s.weight)...)
		}
	}
	for range count {
		chosen = append(chosen, weighted[random.IntN(len(weighted))])
	}
	return chosen
}

// source returns a page that observes each of its statements.
func (v visit) source(statements []string) string {
	source := "<?php\nnamespace Pages;\n"
	for _, s := range slices.Concat(v.settings, statements) {
		source += fmt.Sprintf("observe('%s', %s);\n", strings.NewReplacer(`'`, `"`).Replace(s), s)
	}
	return source
}

func (v visit) String() string {
	text := fmt.Sprintf("buffered: %t, cookie: %q, settings: %s", v.isBuffered, v.cookie, strings.Join(v.settings, "; "))
	for i, s := range v.steps {
		text += fmt.Sprintf("\npage %d: %s", i+1, strings.Join(s.page, "; "))
		if s.parallel != nil {
			text += "\n  beside it: " + strings.Join(s.parallel, "; ")
		}
	}
	return text
}

// shrink returns the smallest part of v that it can find for which a condition still holds.
func (v visit) shrink(holds func(visit) bool) visit {
	for {
		smaller := v.smaller()
		i := slices.IndexFunc(smaller, holds)
		if i < 0 {
			return v
		}
		v = smaller[i]
	}
}

// smaller returns the visits that lack one step, setting or statement of v.
func (v visit) smaller() (visits []visit) {
	for i := range v.settings {
		other := v
		other.settings = withoutIndex(v.settings, i)
		visits = append(visits, other)
	}
	for i, s := range v.steps {
		replace := func(steps ...step) {
			other := v
			other.steps = slices.Concat(v.steps[:i], steps, v.steps[i+1:])
			visits = append(visits, other)
		}
		replace()
		for j := range s.page {
			replace(step{withoutIndex(s.page, j), s.parallel})
		}
		for j := range s.parallel {
			replace(step{s.page, withoutIndex(s.parallel, j)})
		}
	}
	return visits
}

func withoutIndex(list []string, i int) []string { return slices.Concat(list[:i], list[i+1:]) }
