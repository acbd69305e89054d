package suite

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"holdfast/test/kit/need"
)

// Installed returns a directory that scripts/deps has filled, or skips the test.
func Installed(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "holdfast-deps", name)
	_, err := os.Stat(dir)
	need.Met(t, "scripts/deps", err)
	return dir
}

// UseInstalled puts the programs that scripts/deps has installed under a name first in the PATH.
func UseInstalled(t *testing.T, name string) {
	t.Helper()
	t.Setenv("PATH", filepath.Join(Installed(t, name), "bin")+string(os.PathListSeparator)+os.Getenv("PATH"))
}
