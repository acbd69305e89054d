package console

import (
	"strings"
	"testing"

	"holdfast/fsm"
)

func TestEveryCauseHasAText(t *testing.T) {
	for cause := range (fsm.EndingCounts{}).All() {
		if causeTexts[cause].meaning == "" {
			t.Errorf("no text explains the cause %s", cause)
		}
	}
}

func TestEndingIsFactGuessOrUnknown(t *testing.T) {
	for _, c := range []struct {
		ending  object
		isExact bool
		want    string
	}{
		{object{"cause": "new-id", "command": "del", "handle": "1"}, true, "New id: This was no logout"},
		{object{"cause": "new-id", "command": "rename", "handle": "1"}, false, "New id: This was no logout"},
		{object{"cause": "new-id", "command": "del", "handle": "1"}, false, "that is a guess"},
		{object{"cause": "logout", "guess": "new-id", "handle": "1"}, true, "that is a guess"},
		{object{"cause": "revoke", "command": "session|revokeall", "by": "ops", "until": int64(1)}, true, "ops ran SESSION REVOKEALL. Too many"},
		{object{"cause": "flush"}, true, "only if the user had a session"},
	} {
		explainEnding(c.ending, c.isExact)
		got := c.ending["title"].(string) + ": " + c.ending["explanation"].(string)
		if !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q in it", got, c.want)
		}
	}
}

// After a mass ending that has lost its handles, an unknown id and a revoked user look alike.
func TestEmptyAnswerSaysWhatItKnows(t *testing.T) {
	for want, ended := range map[string][]object{
		"knows no session":          nil,
		"has no live session.":      {{"handle": "1"}, {"until": int64(1)}},
		"cannot tell whether there": {{"until": int64(1)}},
	} {
		got := new(coverage).none("", ended)
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
