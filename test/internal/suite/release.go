package suite

import (
	"errors"
	"sync"
	"testing"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// building lets parallel tests share one build of a release.
var building sync.Mutex

// Release returns the binary of an earlier release, which is built from the git history. Only long parts may use it, because
// `make test` has to pass in a copy of the source without that history.
func Release(t *testing.T, commit string) string {
	t.Helper()
	if need.InGate() {
		t.Fatal("a test that runs an earlier release needs the build tag long")
	}
	building.Lock()
	defer building.Unlock()
	binary, err := harness.BuildRelease(commit)
	if errors.Is(err, harness.ErrNoHistory) {
		need.Met(t, "the release "+commit[:7], err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return binary
}
