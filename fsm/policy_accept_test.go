package fsm

import (
	"strings"
	"testing"
)

func TestAcceptValues(t *testing.T) {
	for value, valid := range map[string]bool{
		"adminId,databases": true, "a b~": true, strings.Repeat("a", 1024): true,
		"": false, strings.Repeat("a", 1025): false, "a\nb": false, "\x7f": false, "é": false, "\xff": false,
	} {
		got := newVersioned(LatestVersion).do("POLICY|SET|s|ACCEPT|" + value)
		if valid && got != "+OK" || !valid && !strings.HasPrefix(got, "-ERR ACCEPT: the value must be") {
			t.Errorf("%q: got %s", value, got)
		}
	}
}

func TestAcceptIsNoSessionPolicy(t *testing.T) {
	const listed = "*1 *3 $1 s $6 accept $3 a,B"
	m := newVersioned(LatestVersion)
	for _, step := range [][2]string{
		{"POLICY|SET|s|Accept|a,B;POLICY|LIST", listed},
		{"POLICY|TEST|s1", listed},
		{"SESSION|STATS", "*0"},
		{"POLICY|DEL|s|ACCEPT", ":1"},
		// Unlike a session policy, it fits on any prefix, and leaves a trial running.
		{"POLICY|SET|s:|USER|@text|SHAPE|uuid|FENCE|1m,observe;POLICY|SET|s:0|ACCEPT|a", "+OK"},
		{"POLICY|SET|s:|ACCEPT|a", "+OK"},
		{"POLICY|DEL|s:|ACCEPT", ":1"},
	} {
		if got := m.do(step[0]); got != step[1] {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
	rules := m.sessionRules()
	m.do("POLICY|SET|s:|ACCEPT|b")
	if m.sessionRules() != rules {
		t.Error("ACCEPT has replaced the session rules")
	}
}
