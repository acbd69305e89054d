//go:build long && linux

package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

const stepSeparator = "--- next step ---"

// readerActions has the actions of test/browser/tutorial.js in the tutorial's order, each beside a part of the command that it follows.
var readerActions = []struct{ after, actions string }{
	{"npm start", "log-in"},
	{"local kill", "after-kill"},
	{" up", "race"},
	{"sessions detect", "race-with-policy log-in-twice"},
	{"sessions revoke", "after-revoke"},
}

func tutorialSteps(t *testing.T, dir string) []step {
	return readGuide(t, filepath.Join(dir, "docs/tutorial.md")).steps
}

// testTutorial follows docs/tutorial.md in a directory, with Chromium as the reader's browser. A network of its own has the page's
// ports free, so the npm packages come from the checkout.
func testTutorial(t *testing.T, dir string, steps []step) {
	need.Root(t)
	need.Programs(t, "chromium", "npm")
	const example = "examples/express-login"
	need.NodeModules(t, filepath.Join(harness.Root(), example))
	need.NodeModules(t, filepath.Join(harness.Root(), "test/browser"))
	modules := filepath.Join(dir, example, "node_modules")
	noError(t, os.Symlink(filepath.Join(harness.Root(), example, "node_modules"), modules))
	defer os.Remove(modules)
	noError(t, os.RemoveAll(filepath.Join(dir, "data")))

	out, err := runIsolated(dir, tutorialScript(t, steps))
	t.Log(out)
	noError(t, err)
	outputs := strings.Split(out, stepSeparator)
	for i, s := range steps {
		noError(t, s.checkOutput(outputs[i]))
	}
}

// tutorialScript returns a script that runs the steps and the reader's actions, and prints stepSeparator after each step.
func tutorialScript(t *testing.T, steps []step) string {
	chromium, err := exec.LookPath("chromium")
	noError(t, err)
	reader := fmt.Sprintf("node %q %q %q", filepath.Join(harness.Root(), "test/browser/tutorial.js"), chromium, t.TempDir())
	var script []string
	pending := readerActions
	for _, s := range steps {
		switch {
		case strings.HasSuffix(s.command, "npm start"): // the second terminal
			script = append(script, startExample(s.command))
		case strings.HasSuffix(s.command, "local leader"):
			script = append(script, "leader=$("+s.command+")")
		default:
			script = append(script, s.command)
		}
		if len(pending) > 0 && strings.Contains(s.command, pending[0].after) {
			for action := range strings.FieldsSeq(pending[0].actions) {
				script = append(script, reader+" "+action+" $leader")
			}
			pending = pending[1:]
		}
		script = append(script, "echo "+stepSeparator)
	}
	if len(pending) > 0 {
		t.Fatalf("the tutorial has no command with %q", pending[0].after)
	}
	return strings.Join(script, "\n")
}
