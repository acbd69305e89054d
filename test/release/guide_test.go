//go:build long && linux

package release

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// step is a command that a page of the manual shows behind a prompt.
type step struct {
	host, command string
	section       string
	output        []string // the lines that the page shows below it
}

func at(host, command string) step { return step{host: host, command: command} }

// guide has the steps of a page that no test has taken yet.
type guide struct{ steps []step }

var (
	prompted  = regexp.MustCompile(`^ {4,}(\w*)\$ (.*)`)
	continued = regexp.MustCompile(`(\\|&&)$`)
)

func readGuide(t *testing.T, path string) *guide {
	page, err := os.ReadFile(path)
	noError(t, err)
	g, section := &guide{}, ""
	var last *step // of the present block
	for line := range strings.SplitSeq(strings.ReplaceAll(string(page), "amd64", runtime.GOARCH), "\n") {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = title
		}
		switch m := prompted.FindStringSubmatch(line); {
		case m != nil:
			g.steps = append(g.steps, step{host: m[1], command: m[2], section: section})
			last = &g.steps[len(g.steps)-1]
		case last == nil || line == "":
		case !strings.HasPrefix(line, "    "):
			last = nil
		case continued.MatchString(last.command):
			last.command += "\n" + line
		default:
			last.output = append(last.output, line)
		}
	}
	return g
}

func (g *guide) take(t *testing.T, section string) []step {
	t.Helper()
	steps := slices.DeleteFunc(slices.Clone(g.steps), func(s step) bool { return s.section != section })
	if len(steps) == 0 {
		t.Fatalf("the page has no commands under %q", section)
	}
	g.steps = slices.DeleteFunc(g.steps, func(s step) bool { return s.section == section })
	return steps
}

// replaced returns steps with another text in their hosts and commands.
func replaced(old, text string, steps ...step) (own []step) {
	for _, s := range steps {
		s.host = strings.ReplaceAll(s.host, old, text)
		s.command = strings.ReplaceAll(s.command, old, text)
		own = append(own, s)
	}
	return own
}

// forHost turns the steps for db1 into those for another node.
func forHost(name string, steps ...step) []step { return replaced("db1", name, steps...) }

// varying matches what differs between runs: words with a digit, ids, a member's role, and the plural after a count.
var varying = regexp.MustCompile(`sess:[\w-]{32}|[\w.µ]*\d[\w.µ]*|\b([0-9a-f]{8}|leader|voter|keys?|entry|entries)\b`)

func shape(text string) string {
	return strings.Join(strings.Fields(varying.ReplaceAllString(text, "#")), " ")
}

// checkOutput reports a line that the page shows and the command has not printed.
func (s step) checkOutput(printed string) error {
	for _, line := range s.output {
		for part := range strings.SplitSeq(line, "…") {
			if !strings.Contains(shape(printed), shape(part)) {
				return fmt.Errorf("under %q, the manual shows\n%s\nbut %s prints\n%s", s.section, line, s.command, printed)
			}
		}
	}
	return nil
}
