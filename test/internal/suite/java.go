package suite

import (
	"os/exec"
	"path/filepath"
	"testing"

	"holdfast/test/kit/need"
)

// Java compiles the sources in some directories against installed libraries, and returns the command that runs their App. A
// compiler warning fails the test.
func Java(t *testing.T, libraries string, dirs ...string) []string {
	t.Helper()
	need.Programs(t, "javac", "java")
	const quickStart = "-XX:TieredStopAtLevel=1"
	classes := t.TempDir()
	path := classes + ":" + filepath.Join(Installed(t, libraries), "*")
	compile := exec.Command("javac", "-J"+quickStart, "-Xlint:all", "-Werror", "-proc:none", "-cp", path, "-d", classes)
	for _, dir := range dirs {
		sources, err := filepath.Glob(filepath.Join(dir, "*.java"))
		if err != nil {
			t.Fatal(err)
		}
		compile.Args = append(compile.Args, sources...)
	}
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return []string{"java", quickStart, "-cp", path, "app.App"}
}
