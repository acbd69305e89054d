package suite

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"
)

// idMark is near the beginning of every id of MarkedID, so that a shortened id has it too.
const idMark = "Zq7Mk9"

// MarkedID returns a new session id of the usual 32 characters, which RefuseMarkedIDs recognizes. The helpers that run
// tools, and EndsWith, call that function, so any test fails if it plants such an id and a tool or a node prints it.
func MarkedID() string {
	random := rand.Text()
	return random[:2] + idMark + random[2:]
}

// RefuseMarkedIDs fails the test if an output has an id of MarkedID. source is the command line that has printed it, or a
// description. A command line that asks for whole keys is exempt.
func RefuseMarkedIDs(t testing.TB, output string, source ...string) {
	t.Helper()
	for line := range strings.Lines(output) {
		if strings.Contains(line, idMark) && !slices.Contains(source, "--show-keys") {
			t.Errorf("%q prints a session id: %.500s", source, line)
			return
		}
	}
}
