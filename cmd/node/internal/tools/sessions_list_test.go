package tools

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestSessionListSaysWhatItCannotTell(t *testing.T) {
	for answer, want := range map[string]string{
		`{"sessions": [], "ended": []}`:                                                   "earlier release",
		`{"sessions": [], "noHistory": "the ACL forbids it"}`:                             "cannot be shown: the ACL forbids it.",
		`{"sessions": [], "ended": [], "since": null}`:                                    "not recorded",
		`{"sessions": [], "none": "Nobody.", "unknown": []}`:                              `Nobody. The id was "ann".`,
		`{"sessions": [], "unknown": ["Some are hidden."]}`:                               "Some are hidden.",
		`{"sessions": [{"began": 1000, "seen": null, "predates-policy": 1}]}`:             "before 1970-01-01 00:00:01  unknown",
		`{"sessions": [], "ended": [{"cause": "ttl", "at": 1000, "until": 9000}]}`:        "00:00:01 to 1970-01-01 00:00:09",
		`{"sessions": [], "ended": [{"cause": "ttl", "handle": "1"}], "truncated": true}`: "Only the latest",
		`{"sessions": [], "ended": [{"cause": "revoke", "explanation": "\u001b[2J"}]}`:    `\x1b[2J`,
	} {
		var list sessionList
		if err := json.Unmarshal([]byte(answer), &list); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := list.print(&out, "ann"); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q, %v; want %q in it", answer, out.String(), err, want)
		}
	}
}

func TestSessionListSendsTheIDVerbatim(t *testing.T) {
	const user, prefix = "https://id.example/7?a=1&b=#2 +", "a b?:"
	address := consoleWith(t, "sessions/list", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("user") != user || r.FormValue("prefix") != prefix {
			t.Errorf("asked for %q", r.Form)
		}
		fmt.Fprint(w, `{"total": 0, "sessions": []}`)
	})
	if err := runCommand(t, "sessions", "list", user, "--prefix", prefix, "--http", address); err != nil {
		t.Error(err)
	}
}
