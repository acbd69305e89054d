//go:build long && linux

package release

import (
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// step is a command that a page of the manual shows behind a prompt.
type step struct{ host, command string }

// guide has the steps of a page that no test has taken yet, by the heading of their section.
type guide map[string][]step

var prompted = regexp.MustCompile(`^    (\w*)\$ (.*)`)

func readGuide(t *testing.T, path string) guide {
	page, err := os.ReadFile(path)
	noError(t, err)
	g, heading := guide{}, ""
	for line := range strings.SplitSeq(strings.ReplaceAll(string(page), "amd64", runtime.GOARCH), "\n") {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			heading = title
		}
		if m := prompted.FindStringSubmatch(line); m != nil {
			g[heading] = append(g[heading], step{m[1], m[2]})
		}
	}
	return g
}

func (g guide) take(t *testing.T, heading string) []step {
	t.Helper()
	steps := g[heading]
	if len(steps) == 0 {
		t.Fatalf("the page has no commands under %q", heading)
	}
	delete(g, heading)
	return steps
}

// forHost turns the steps for db1 into those for another node.
func forHost(name string, steps ...step) (own []step) {
	for _, s := range steps {
		own = append(own, step{strings.ReplaceAll(s.host, "db1", name), strings.ReplaceAll(s.command, "db1", name)})
	}
	return own
}
