//go:build long && linux

package chaos

import (
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// start starts an arena of three nodes that ends with the test. Findings make the test fail.
func start(t *testing.T, flags ...string) *arena {
	need.Root(t)
	t.Helper()
	dir := t.TempDir()
	binary, err := harness.Build(dir)
	if err != nil {
		t.Fatal(err)
	}
	a, err := openArena(dir, binary, 3, 1, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		a.Close()
		for _, text := range a.found() {
			t.Error(text)
		}
		if t.Failed() {
			for _, n := range a.Nodes {
				t.Logf("log of %s:\n%s", n.Name, n.Log())
			}
		}
	})
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	return a
}
