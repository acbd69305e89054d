package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func refusedThrice(user, command string) Refusal {
	return Refusal{User: user, Command: command, Reason: "command", Ages: make([]time.Duration, 3)}
}

func TestRefusalsEnd(t *testing.T) {
	for oldest, want := range map[time.Duration]Level{59 * time.Minute: Warning, time.Hour: OK} {
		f := well(3)
		for i, age := range []time.Duration{0, time.Minute, oldest} {
			f.Members[i].Refusals = []Refusal{{User: "shop", Command: "keys", Reason: "command", Ages: []time.Duration{age}}}
		}
		if f.Judge().Level != want {
			t.Errorf("after %v: got %v, want %v", oldest, f.Judge(), want)
		}
	}
}

func TestRefusalRemedies(t *testing.T) {
	for _, test := range []struct {
		command       string
		admin, grants bool
		want          string
	}{
		{"keys", false, true, "ACL file"},
		{"client|tracking", false, true, `"+client|tracking"`},
		{"flushdb", false, false, "a database of its own"},
		{"flushall", false, false, "log everybody out"},
		{"config|get", true, false, "reads passwords"},
		{"client|list", true, false, "+info|own-clients"},
		{"acl|setuser", true, false, "administrative"},
	} {
		r := refusedThrice("shop", test.command)
		r.Admin = test.admin
		_, remedy := r.words()
		if !strings.Contains(remedy, test.want) || strings.Contains(remedy, "SETUSER") != test.grants {
			t.Errorf("%+v: got %s", test, remedy)
		}
	}
}

func TestNoGrantThatExposesOthers(t *testing.T) {
	for command, want := range map[string]string{"scan": "init --application", "keys": "init --application", "function|load": "Remove the call"} {
		r := refusedThrice("blog", command)
		r.Exposes = true
		if _, remedy := r.words(); !strings.Contains(remedy, want) || strings.Contains(remedy, "SETUSER") {
			t.Errorf("%s: got %s", command, remedy)
		}
	}
}

func TestRefusalsAreFewAndLast(t *testing.T) {
	f := well(3)
	f.Members[1].kill()
	for i := range 100 {
		f.Members[0].Refusals = append(f.Members[0].Refusals, refusedThrice(fmt.Sprintf("\x1b%%s%d", i), "keys"))
	}
	found := f.Judge().Findings
	if len(found) != 10 || found[0].Cause != MemberDown || !strings.Contains(found[9].Summary, "92") {
		t.Fatalf("got %v", found)
	}
	if !strings.Contains(found[1].Summary, `"\x1b%s0"`) {
		t.Errorf("got %q, want a quoted name", found[1].Summary)
	}
}
