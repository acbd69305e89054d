//go:build long && linux

package release

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// logins has the path and the form with which ada logs in to each example.
var logins = map[string][2]string{
	"express-legacy": {"login", "user=ada&password=lovelace"},
	"express-login":  {"login", "user=ada&password=lovelace"},
	"go-login":       {"", "user=ada"},
	"twitter":        {"signup", "name=ada&password=lovelace"},
}

// TestExamplesFromArchive runs the commands of each example's README in an unpacked archive. A network of its own has their ports
// free, so the npm packages come from the checkout.
func TestExamplesFromArchive(t *testing.T) {
	need.Root(t)
	need.Programs(t, "tar", "diff", "curl", "redis-cli", "npm")
	dist := t.TempDir()
	mustRun(t, harness.Root(), "go", "run", "./scripts/packaging", "-out", dist, "-platforms", "linux/"+runtime.GOARCH, "archive")
	examples, err := os.ReadDir(filepath.Join(harness.Root(), "examples"))
	noError(t, err)
	for _, example := range examples {
		t.Run(example.Name(), func(t *testing.T) {
			top := t.TempDir()
			mustRun(t, top, "tar", "--extract", "--strip-components", "1", "--file", filepath.Join(dist, releaseName+".tar.gz"))
			dir, original := filepath.Join(top, "examples", example.Name()), filepath.Join(harness.Root(), "examples", example.Name())
			if _, err := os.Stat(filepath.Join(original, "README.md")); err != nil { // no application, but files for users to copy
				mustRun(t, top, "diff", "--recursive", dir, original)
				return
			}
			if _, err := os.Stat(filepath.Join(dir, "package.json")); err == nil {
				need.NodeModules(t, original)
				noError(t, os.Symlink(filepath.Join(original, "node_modules"), filepath.Join(dir, "node_modules")))
			}
			if _, err := os.Stat(filepath.Join(dir, "main.go")); err == nil {
				mustRun(t, dir, "go", "build", "-o", os.DevNull) // downloads and compiles before the limited wait for the example begins
			}
			page, err := os.ReadFile(filepath.Join(dir, "README.md"))
			noError(t, err)
			script := exampleScript(string(page), logins[example.Name()])
			out, err := runIsolated(top, script)
			noError(t, containsAll(out, err, "\nthe login has survived\n"))
		})
	}
}

// startExample returns a script that runs an example's command in the background, and waits until the example serves.
func startExample(command string) string {
	command = strings.Replace(command, "npm install && ", "", 1)
	const probe = "curl --silent --show-error --output /dev/null --retry-connrefused --retry-delay 1 http://127.0.0.1:3000"
	return fmt.Sprintf("(%s) &\n%s --retry %.0f", command, probe, wait.Timeout.Seconds())
}

// exampleScript returns the commands of a README. It logs in once the application serves, and reloads the page after each kill.
func exampleScript(page string, login [2]string) string {
	const browser = "curl --silent --show-error --fail --cookie jar --cookie-jar jar http://127.0.0.1:3000/"
	script := []string{"set -x"}
	for line := range strings.SplitSeq(page, "\n") {
		switch command, isCommand := strings.CutPrefix(line, "    "); {
		case !isCommand:
		case strings.HasPrefix(command, "cd "): // the second terminal
			script = append(script, startExample(command), browser, fmt.Sprintf("%s%s --data '%s'", browser, login[0], login[1]))
		case strings.Contains(command, "local kill"):
			script = append(script, command, browser+" | grep -w ada", "echo the login has survived")
		default:
			script = append(script, command)
		}
	}
	return strings.Join(script, "\n")
}
