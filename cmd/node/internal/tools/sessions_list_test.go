package tools

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"holdfast/fsm"
)

func TestEveryCauseHasAText(t *testing.T) {
	for cause := range (fsm.EndingCounts{}).All() {
		if causeTexts[cause] == "" {
			t.Errorf("no text explains the cause %s", cause)
		}
	}
}

func TestSessionListSaysWhatItCannotTell(t *testing.T) {
	for answer, want := range map[string]string{
		`{"sessions": []}`: "earlier release",
		`{"sessions": [], "noHistory": "the ACL forbids it"}`:                                "cannot be shown: the ACL forbids it.",
		`{"sessions": [], "ended": [], "since": null}`:                                       "not recorded",
		`{"sessions": [], "ended": [], "since": 1000}`:                                       `no session of the user "ann"`,
		`{"sessions": [], "ended": [], "since": 1000, "unreadable": 3}`:                      "the cluster has 3",
		`{"sessions": [], "ended": [{"cause": "flush", "handle": null}], "since": 1000}`:     "if the user had a session",
		`{"sessions": [], "ended": [{"cause": "ttl", "handle": "1"}], "truncated": true}`:    "Only the latest",
		`{"sessions": [], "ended": [{"cause": "revoke", "handle": "1", "by": "\u001b[2J"}]}`: `\x1b[2J`,
	} {
		var list sessionList
		if err := json.Unmarshal([]byte(answer), &list); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := list.print(&out, describeUser("ann", nil, "")); err != nil || !strings.Contains(out.String(), want) {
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
