//go:build long

package frameworks

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// phpRecipe is a way to set up a handler. Its texts have the agent's usual port.
type phpRecipe struct {
	name    string
	ini     string
	code    string // the beginning of the application's first file
	prepend string // an auto_prepend_file, if any
}

// Generated pages behave with each recipe as they do with PHP's file handler: they observe the same, and have the same status,
// cookies, body, log and stored sessions. HOLDFAST_PHP_VISITS says how many visits of two to four steps each recipe gets. Default: 150.
func TestPHPPages(t *testing.T) {
	visits := harness.Setting(t, "HOLDFAST_PHP_VISITS", 150, strconv.Atoi)
	files := suite.FrameworkFiles(t, "PHP")
	for version, extension := range phpredisVersions(t) {
		t.Run("phpredis "+version, func(t *testing.T) {
			t.Parallel()
			control, handlers := startPHPHandlers(t, extension,
				phpRecipe{name: "in-code", code: files["prepend.php"]},
				phpRecipe{name: "prepended", ini: files["phpredis.ini"], prepend: files["prepend.php"]},
				phpRecipe{name: "phpredis", ini: files["phpredis.ini"]})
			random := rand.New(rand.NewPCG(need.Seed(t), 0))
			for i := 0; i < visits && !t.Failed(); i++ {
				v := newVisit(random, nil)
				compare(t, v, control, handlers[0])
				compare(t, v, control, handlers[1])

				// The guide lists how phpredis's own handler differs.
				v = newVisit(random, []string{strictMode, resetSession, deletionDuringWait})
				compare(t, v, storingNoEmpty(control), storingNoEmpty(handlers[2]))
			}
		})
	}
}

// So do pages that take longer than a lock lasts without renewal, and pages that are killed. One handler's locks expire soon, and
// the other's too late for the test, so that only the store can free them. HOLDFAST_PHP_MISHAPS says how many visits each gets. Default: 40.
func TestPHPPagesSlowOrKilled(t *testing.T) {
	const lockSeconds = 6
	visits := harness.Setting(t, "HOLDFAST_PHP_MISHAPS", 40, strconv.Atoi)
	withLocksOf := func(name string, seconds int) phpRecipe {
		arguments := fmt.Sprintf("%s, lockSeconds: %d", suite.AgentPort, seconds)
		return phpRecipe{name: name, code: strings.ReplaceAll(suite.FrameworkFiles(t, "PHP")["prepend.php"], suite.AgentPort, arguments)}
	}
	for version, extension := range phpredisVersions(t) {
		t.Run("phpredis "+version, func(t *testing.T) {
			t.Parallel()
			control, handlers := startPHPHandlers(t, extension, withLocksOf("in-code", lockSeconds), withLocksOf("prepended", 3600))
			handlers[0].linger = (lockSeconds + 1) * time.Second
			random := rand.New(rand.NewPCG(need.Seed(t), 0))
			for i := 0; i < visits && !t.Failed(); i++ {
				// A killed page leaves a new session's empty file behind, and no key. Only strict mode can tell.
				v := newVisit(random, []string{strictMode}).withMishaps(random)
				for _, h := range handlers {
					compare(t, v, storingNoEmpty(control), storingNoEmpty(awaitingLocks(h)))
				}
			}
		})
	}
}

// The generated pages find the faults of the recipe of 0.5.0.
func TestPHPPagesFindFaults(t *testing.T) {
	old := func(path string) string {
		text, err := exec.Command("git", "-C", harness.Root(), "show", "7b68bbeb:"+path).Output()
		need.Met(t, "the release 0.5.0 in the git history", err)
		return string(text)
	}
	control, handlers := startPHPHandlers(t, "", phpRecipe{name: "released", ini: old("test/internal/frameworks/php/php.ini"),
		code: old("examples/php/SessionHandler.php") + "session_set_save_handler(new SessionHandler('127.0.0.1', 6379));\n"})
	faults := []struct {
		name, cause string // a statement that the smallest visit with the fault needs
		shows       func(d difference) bool
	}{
		{"a waiting page replaces the cookie", renewID, func(d difference) bool {
			return d.page == "parallel" && d.kind == "cookies" && d.value == ""
		}},
		{"what a destructor saves is lost", "new Saver", func(d difference) bool {
			return d.kind == "sessions" && strings.Contains(d.value, "destructor") && !strings.Contains(d.got, "destructor")
		}},
		{"a download runs out of memory", "download()", func(d difference) bool {
			return d.kind == "log" && d.value == "" && strings.Contains(d.got, "memory size")
		}},
	}
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	for _, fault := range faults {
		shows := func(v visit) bool {
			return slices.ContainsFunc(differences(control.run(v), handlers[0].run(v)), fault.shows)
		}
		for visits := 1; ; visits++ {
			if visits > 2000 {
				t.Fatalf("no visit shows that %s", fault.name)
			}
			v := newVisit(random, nil)
			if !slices.Contains(v.settings, strictMode) || !shows(v) { // The recipe turns that mode on, so the control needs it.
				continue
			}
			v = v.shrink(func(v visit) bool { return slices.Contains(v.settings, strictMode) && shows(v) })
			if strings.Contains(v.String(), fault.cause) {
				t.Logf("after %d visits, %s:\n%v", visits, fault.name, v)
				break
			}
		}
	}
}

// difference is an observation of the control, with what another handler has shown instead.
type difference struct {
	observation
	got string
}

func differences(want, got []observation) (all []difference) {
	for _, w := range want {
		i := slices.IndexFunc(got, func(g observation) bool { return g.step == w.step && g.page == w.page && g.kind == w.kind })
		if i < 0 {
			all = append(all, difference{w, "nothing"})
		} else if got[i].value != w.value {
			all = append(all, difference{w, got[i].value})
		}
	}
	return all
}

// compare fails the test if a handler differs from the control, and shows the smallest part of the visit in which it does.
func compare(t *testing.T, v visit, control, h phpHandler) {
	differ := func(v visit) []difference { return differences(control.run(v), h.run(v)) }
	found := differ(v)
	if found == nil {
		return
	}
	t.Logf("the whole visit, whose first difference is in step %d:\n%v", found[0].step, v)
	v = v.shrink(func(v visit) bool {
		smaller := differ(v)
		if smaller != nil {
			found = smaller
		}
		return smaller != nil
	})
	t.Errorf("%s differs from the file handler\n%v", h.name, v)
	for _, d := range found {
		t.Logf("step %d, %s, %s:\n%s\nwant:\n%s", d.step, d.page, d.kind, d.got, d.value)
	}
}

// startPHPHandlers serves generated pages with the file handler, and with some recipes at an agent.
func startPHPHandlers(t *testing.T, extension string, recipes ...phpRecipe) (control phpHandler, handlers []phpHandler) {
	site := newPHPSite(t)
	files := sessionFiles{t, t.TempDir()}
	control = phpHandler{name: "files", site: site, sessionStore: files}
	pools := phpRecipe{name: control.name, ini: "session.save_path = " + files.dir + "\n"}.pools(site, "")
	keys := newSessionKeys(t, suite.StartAgent(t, suite.Start(t), 1))
	for _, r := range recipes {
		handlers = append(handlers, phpHandler{name: r.name, site: site, sessionStore: keys})
		pools = append(pools, r.pools(site, keys.port)...)
	}
	site.url = startFPM(t, site.dir, pools, extension)
	return control, handlers
}

// pools returns a recipe's pools without and with output buffering, which use the store at a port.
func (r phpRecipe) pools(site *phpSite, port string) []fpmPool {
	edit := strings.NewReplacer(suite.AgentPort, port).Replace
	write := func(name, source string) string {
		path := filepath.Join(site.dir, r.name+"-"+name+".php")
		must(site.t, os.WriteFile(path, []byte(edit(source)), 0o600))
		return path
	}
	support := filepath.Join(harness.Root(), "test", "internal", "frameworks", "phppages", "support.php")
	page := fmt.Sprintf("<?php ini_set('error_log', $_GET['log']); require '%s'; require '%s'; require $_GET['page'];", write("code", r.code), support)
	ini := "opcache.enable = 0\nsession.sid_length = 32\nsession.sid_bits_per_character = 4\n"
	ini += "memory_limit = 8M\ndisplay_errors = 0\nlog_errors = 1\nerror_reporting = -1\n"
	ini += edit(r.ini)
	if r.prepend != "" {
		ini += "auto_prepend_file = " + write("prepend", r.prepend) + "\n"
	}
	if strings.Contains(ini, "output_buffering") {
		return []fpmPool{{r.name, page, ini}, {r.name + "-buffered", page, ini}}
	}
	return []fpmPool{{r.name, page, ini + "output_buffering = 0\n"}, {r.name + "-buffered", page, ini + "output_buffering = 4096\n"}}
}
