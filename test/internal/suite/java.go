package suite

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"holdfast/test/kit/need"
)

// Installed returns a directory that a script in scripts/deps.d has filled, or skips the test.
func Installed(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "holdfast-deps", name)
	_, err := os.Stat(dir)
	need.Met(t, "the scripts in scripts/deps.d", err)
	return dir
}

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
