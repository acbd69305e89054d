package resp

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// Below cluster version 5, a script can raise an error that looks like any RESP, or like none. A panic in the observer would undo
// the script at one node, and one in nextReply would end the connection that an agent's clients share.
func TestForgedRepliesAreHarmless(t *testing.T) {
	var logged strings.Builder
	observer := New(DefaultConfig(), newMemoryStore(), slog.New(slog.NewTextHandler(&logged, nil))).WatchScript()
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	pieces := []string{"\n", "\r\n", "-B", "*", "%", "$", "1", "-1", "9223372036854775807"}
	for range need.Count(5000, 500_000) {
		forged := fsm.Reply([]string{"-A", "*2\r\n-A"}[dice.IntN(2)])
		for range dice.IntN(12) {
			forged = append(forged, pieces[dice.IntN(len(pieces))]...)
		}
		observer.Ended(forged)
		if logged.Len() > 0 {
			t.Fatalf("%q: %s", forged, &logged)
		}
		for rest := forged; len(rest) > 0; {
			one, after := nextReply(rest)
			if len(one) == 0 || string(one)+string(after) != string(rest) {
				t.Fatalf("%q is split into %q and %q", rest, one, after)
			}
			rest = after
		}
	}
	observer.(fsm.DenialWatcher).Denied("user", nil)
	if !strings.Contains(logged.String(), "panicked") {
		t.Error("a panic of the observer is not reported")
	}
}
