package suite

import (
	"os/exec"
	"path/filepath"
	"testing"

	"holdfast/test/kit/need"
)

// Java compiles App.java in a directory against installed libraries, and returns the command that runs it. A compiler
// warning fails the test.
func Java(t *testing.T, libraries, dir string) []string {
	t.Helper()
	need.Programs(t, "javac", "java")
	const quickStart = "-XX:TieredStopAtLevel=1"
	classes := t.TempDir()
	path := classes + ":" + filepath.Join(Installed(t, libraries), "*")
	compile := exec.Command("javac", "-J"+quickStart, "-Xlint:all", "-Werror", "-proc:none", "-cp", path, "-d", classes, filepath.Join(dir, "App.java"))
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return []string{"java", quickStart, "-cp", path, "app.App"}
}
