package browser

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const consoleDir = "../../cmd/node/internal/console/"

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// pageScripts returns the console's scripts by their names.
func pageScripts(t *testing.T) map[string]string {
	paths, _ := filepath.Glob(consoleDir + "assets/*.js")
	scripts := map[string]string{}
	for _, path := range paths {
		scripts[filepath.Base(path)] = read(t, path)
	}
	return scripts
}

// Each route that the page names is run against failing nodes by TestOutcomes. A route that changes something needs a row
// for each confirmation that leads to it.
func TestEveryRouteHasRow(t *testing.T) {
	var page strings.Builder
	for _, script := range pageScripts(t) {
		page.WriteString(script)
	}
	rows := read(t, "outcomes_rows.js")
	used := 0
	for _, route := range regexp.MustCompile(`"(?:GET|POST) /api/v1/(\S+)"`).FindAllStringSubmatch(read(t, consoleDir+"console.go"), -1) {
		quoted := "'" + route[1] + "'"
		if !strings.Contains(page.String(), quoted) {
			continue
		}
		used++
		if !regexp.MustCompile(`(route:|card\('[^']+',) ` + quoted).MatchString(rows) {
			t.Errorf("the page uses the route %s, which has no row in outcomes_rows.js", route[1])
		}
	}
	if used == 0 {
		t.Error("the page seems to use no route")
	}
	verbs := regexp.MustCompile(`verb: ('[^']+')`)
	for _, verb := range verbs.FindAllStringSubmatch(page.String(), -1) {
		if strings.Count(rows, "confirm("+verb[1]+")") < strings.Count(page.String(), verb[0]) {
			t.Errorf("a confirmation with the button %s has no row in outcomes_rows.js", verb[1])
		}
	}
}

// Only api.js talks to the node, and only actions.js posts what changes something.
func TestPageHasOneWayToAct(t *testing.T) {
	sends := regexp.MustCompile(`\bfetch\(|XMLHttpRequest|sendBeacon|\.submit\(|api/v1`)
	posts := regexp.MustCompile(`\bpost\(([^,)]+)`)
	questions := map[string]bool{"'me'": true, "'sessions/explain'": true, "'keys/value'": true, "'keys/reveal'": true, "'slowlog/reveal'": true}
	for name, script := range pageScripts(t) {
		if found := sends.FindString(script); found != "" && name != "api.js" {
			t.Errorf("%s has %s: use api.js", name, found)
		}
		for _, call := range posts.FindAllStringSubmatch(script, -1) {
			if !questions[call[1]] && name != "actions.js" {
				t.Errorf("%s posts to %s: use act or ask of actions.js", name, call[1])
			}
		}
	}
}
