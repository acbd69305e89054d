package fsm

import (
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// userLine returns the line of an ACL user in ACL LIST, or "".
func (m *versioned) userLine(name string) string {
	if user := m.Users().Get(name); user != nil {
		return user.String()
	}
	return ""
}

// randomRule returns an ACL rule that is made of the pieces that have a meaning in a line of ACL LIST, or could be taken for one.
func randomRule(dice *rand.Rand, inSelector bool) string {
	pick := func(all ...string) string { return all[dice.IntN(len(all))] }
	if !inSelector && dice.IntN(4) == 0 {
		rules := make([]string, dice.IntN(4))
		for i := range rules {
			rules[i] = randomRule(dice, true)
		}
		return "(" + strings.Join(rules, " ") + ")"
	}
	if dice.IntN(5) == 0 {
		return pick("on", "off", "nopass", "resetpass", ">secret", "allkeys", "resetkeys", "allchannels", "resetchannels", "+@all", "-@read",
			"+get", "-get", "reset", "clearselectors", "skip-sanitize-payload", "%R~*", "%W~*")
	}
	rule := pick("~", "%R~", "%W~", "%RW~", "&", "+get|")
	for range dice.IntN(3) {
		rule += pick("a", "*", "*", "(", ")", "~", "%", "\u00a0", "\u0085", "\u2003", "\xff", "İ", "\u212a", "+set")
	}
	return rule
}

// Whatever rules a version accepts, a snapshot brings the ACL user back as it was.
func TestUsersSurviveSnapshots(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	setUser := func(m *versioned, name string, rules []string) Reply {
		args := [][]byte{[]byte("ACL"), []byte("SETUSER"), []byte(name)}
		for _, rule := range rules {
			args = append(args, []byte(rule))
		}
		index := m.Index() + 1
		return m.Apply(index, entryOf(m.v, m.now, index, Request{Calls: []Call{{Args: args}}}))[0].Reply
	}
	for round := range need.Count(500, 50_000) {
		m := newVersioned(Version3 + Version(round%2))
		name := []string{"ann", "(ann", "ann\u00a0on", "\xff)"}[dice.IntN(4)]
		var history []string
		for range 8 {
			rule := randomRule(dice, false)
			history = append(history, rule)
			setUser(m, name, []string{rule})
		}
		restored := &versioned{restoredFrom(t, m.Machine), Version4, m.now}
		m.v = Version4
		for range 3 { // the two must also go on alike
			if got, want := restored.userLine(name), m.userLine(name); got != want {
				t.Fatalf("after the rules %q: restored as %q, want %q", history, got, want)
			}
			rule := randomRule(dice, false)
			history = append(history, rule)
			if got, want := setUser(restored, name, []string{rule}), setUser(m, name, []string{rule}); string(got) != string(want) {
				t.Fatalf("after the rules %q: the restored machine answers %q, want %q", history, got, want)
			}
		}
	}
}

func TestUsersKeepTheRulesOfVersion3(t *testing.T) {
	const rest = " resetchannels -@all"
	for _, test := range []struct{ name, lines, v3, v4 string }{
		{"a pattern that is not UTF-8", "ACL|SETUSER|u|%R~\xff", "user u off %R~R~\xff" + rest, "user u off %R~\xff" + rest},
		{"a pattern that is shorter in lower case", "ACL|SETUSER|u|%W~İz", "user u off %W~\xb0z" + rest, "user u off %W~İz" + rest},
		{"all keys in two halves", "ACL|SETUSER|u|%R~*|~a|%W~*", "user u off ~* ~a" + rest, "user u off ~*" + rest},
		{"a parenthesis in a selector", "ACL|LOAD|user u off" + rest + " (~a)" + rest + ")",
			"user u off" + rest + " -@all) (~a" + rest + ")", "user u off" + rest + " (~a)" + rest + ")"},
		{"Unicode white space", "ACL|LOAD|user u off ~a\u00a0on" + rest, "user u on ~a" + rest, "user u off ~a\u00a0on" + rest},
	} {
		for v, want := range map[Version]string{Version3: test.v3, Version4: test.v4} {
			m := newVersioned(v)
			m.do(test.lines)
			if got := m.userLine("u"); got != want {
				t.Errorf("%s, version %d: got %q, want %q", test.name, v, got, want)
			}
		}
	}
}

// Nodes of release 0.1.0 would store another ACL user than the client has asked for, or could not restore their snapshots.
func TestMisreadRulesNeedVersion4(t *testing.T) {
	for line, first := range map[string]Version{
		"ACL|SETUSER|u|on|!" + PasswordHash("") + "|%R~é*|~a)|(~b +get)|nonsense": Version1,
		"ACL|SETUSER|u":                                Version1,
		"ACL|DELUSER|u\u00a0":                          Version1,
		"ACL|LOAD|user u on ~a (~b +get)":              Version1,
		"ACL|SETUSER|u\u00a0v":                         Version4,
		"ACL|SETUSER|u|on|~a\u2003b":                   Version4,
		"ACL|SETUSER|u|%RW~\xff":                       Version4,
		"ACL|SETUSER|u|%R~\xff\xff":                    Version4,
		"ACL|SETUSER|u|(~a) +get)":                     Version4,
		"ACL|LOAD|user u off %R~İ resetchannels -@all": Version4,
	} {
		for v := Version1; v <= LatestVersion; v++ {
			if err := CheckRequest(requestOf(line), v); (err == nil) != (v >= first) {
				t.Errorf("%q at version %d: %v", line, v, err)
			}
		}
	}
}

// No line of a snapshot could hold such a name.
func TestUserNamesHaveNoSpaces(t *testing.T) {
	for _, line := range []string{"ACL|SETUSER|a b", "ACL|SETUSER|"} {
		if got := newVersioned(Version4).do(line); !strings.HasPrefix(got, "-ERR Usernames can't contain") {
			t.Errorf("%s: got %q", line, got)
		}
	}
}
