//go:build long

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"holdfast/test/kit/harness"
)

// A part that fails keeps no other from running, and is in the summary. A mistyped name runs nothing.
func TestLongParts(t *testing.T) {
	const fakeGo = `#!/bin/sh
case "$*" in
*test/attack*) echo '--- FAIL: TestPlanted'; exit 1 ;;
*) echo '--- SKIP: TestLeftOut' ;;
esac
`
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "go"), []byte(fakeGo), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		parts  []string
		status int
		want   string
	}{
		{[]string{"sim"}, 0, `\nok +sim .*\n +--- SKIP: TestLeftOut\n`},
		{[]string{"attack", "sim"}, 1, `\nFAIL +attack .*\n +--- FAIL: TestPlanted\nok +sim `},
		{[]string{"sim", "migration"}, 2, `^there is no part "migration"; the parts are: .* migrate .*\n$`},
	} {
		command := exec.CommandContext(t.Context(), filepath.Join(harness.Root(), "scripts", "test-long"), test.parts...)
		command.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
		out, _ := command.CombinedOutput()
		if status := command.ProcessState.ExitCode(); status != test.status || !regexp.MustCompile(test.want).Match(out) {
			t.Errorf("%v: status %d, want %d and %q:\n%s", test.parts, status, test.status, test.want, out)
		}
	}
}
