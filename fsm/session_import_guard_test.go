package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

// imports writes a session as holdfast import does, and reports whether it was taken.
func (m *versioned) imports(key, value string) bool {
	return m.do(fmt.Sprintf("SET|%[1]s|%[2]s;RENAME|%[1]s|%[3]s;DEL|%[1]s", ImportTag+"x", value, key)) == ":0"
}

// steps runs commands a second apart. "UNLISTED" is a flush too large for a list of its sessions.
func (m *versioned) steps(script string) {
	for line := range strings.SplitSeq(script, ";") {
		m.sleep(1000)
		if line != "UNLISTED" {
			m.do(line)
			continue
		}
		limits := m.historyLimits
		m.do("SET|s:other|cy")
		m.historyLimits.Bytes = 0
		tx := Tx{m: m.Machine, now: m.clock}
		tx.flush(0)
		m.historyLimits = limits
	}
}

func TestImportRevivesNoSession(t *testing.T) {
	own := session.HandleOf([]byte("s:1")).String()
	for script, want := range map[string]bool{
		"SET|s:1|ann;DEL|s:1":                          false,
		"SET|s:1|ann;SET|s:1|":                         false,
		"SET|s:1|ann;SET|s:1|bob":                      false,
		"SET|s:1|ann;RENAME|s:1|s:2":                   false,
		"SET|s:1|ann;SESSION|REVOKE|USER|ann":          false,
		"SET|s:1|ann;SESSION|REVOKEALL":                false,
		"SET|s:1|ann;POLICY|SET|s:|LIFETIME|1s":        false,
		"SET|s:1|ann;DEL|s:1;FLUSHALL":                 false,
		"SET|s:1|ann;FLUSHALL;SESSION|REVOKE|USER|ann": false,
		"SET|s:1|ann;FLUSHALL;SESSION|REVOKEALL":       false,
		"SET|s:1|ann;UNLISTED;SESSION|REVOKEALL":       false,
		"UNLISTED;SESSION|REVOKE|USER|ann;UNLISTED":    false,
		"SESSION|REVOKE|USER|ann":                      false,
		"SESSION|REVOKE|USER|ann|PREFIX|s:|DB|0":       false,
		"SESSION|REVOKE|HANDLE|" + own:                 false,

		"SET|s:1|ann":                           true,
		"SET|s:1|ann|EX|1":                      true,
		"SET|s:1|ann;FLUSHALL":                  true,
		"SET|s:1|bob;DEL|s:1":                   true,
		"SET|s:2|ann;DEL|s:2":                   true,
		"SESSION|REVOKEALL":                     true,
		"SESSION|REVOKE|USER|bob":               true,
		"SESSION|REVOKE|USER|ann|DB|1":          true,
		"SESSION|REVOKE|USER|ann|EXCEPT|" + own: true,
		"SESSION|REVOKE|USER|bob|HANDLE|" + own: true,
		"POLICY|SET|t:|USER|@text;SESSION|REVOKE|USER|ann|PREFIX|t:": true,
		"SESSION|REVOKE|USER|ann;SET|s:1|ann;FLUSHALL":               true,
		"SESSION|REVOKE|USER|ann;SET|s:1|ann;UNLISTED":               true,
		"SET|s:1|ann;DEL|s:1;CONFIG|SET|session-history-seconds|0":   true,
	} {
		m := withHistory("")
		m.steps(script)
		m.sleep(120_000) // the fences have ended
		foreseen := m.do("SESSION|RESTORE|s:1|0|ann||REPLACE|DRYRUN")
		history := causesIn(m.do("SESSION|HISTORY|ann"))
		if got := m.imports("s:1", "ann"); got != want || foreseen != map[bool]string{true: "+OK", false: "+ENDED"}[want] {
			t.Errorf("%s: taken: %v, want %v; the dry run says %s", script, got, want, foreseen)
		}
		if after := causesIn(m.do("SESSION|HISTORY|ann")); after != history || strings.Contains(after, "order") {
			t.Errorf("%s: the history has %q, and had %q", script, after, history)
		}
	}
}

func TestImportTakesWhatALogoutHasLeft(t *testing.T) {
	for ending, want := range map[string]bool{`SET|j:1|{"cart":3}`: true, "SESSION|REVOKE|USER|ann": false} {
		m := withHistory(`POLICY|SET|j:|USER|@json.u;SET|j:1|{"u":"ann"};` + ending + ";FLUSHALL")
		m.sleep(120_000)
		got := m.imports("j:1", `{"cart":3}`)
		if got != want || m.imports("j:1", `{"u":"ann"}`) {
			t.Errorf("after %s, the cart is taken: %v, want %v, and never the login", ending, got, want)
		}
	}
}

func TestOrderKeepsToItsClientsRights(t *testing.T) {
	m := withHistory("POLICY|SET|t:|USER|@text;ACL|SETUSER|shop|on|nopass|~s:*|+@all|db=0")
	revoke := requestOf("SESSION|REVOKE|USER|ann")
	revoke.User = "shop"
	m.in(0, revoke)
	if own, other := m.imports("s:1", "ann"), m.imports("t:1", "ann"); own || !other {
		t.Errorf("taken: the client's own session %v, another application's %v", own, other)
	}
}

func TestRestoreTakesBackOnlyTheNamedEndings(t *testing.T) {
	m := withHistory("MSET|s:1|ann|s:2|bob")
	m.steps("SESSION|REVOKEALL")
	undo := fmt.Sprintf("||UNDO|%[1]d|%[1]d|%d", m.clock, m.sessions.lastFencingToken)
	m.steps("SESSION|REVOKE|USER|bob")
	got := m.do("SESSION|RESTORE|s:1|0|ann|") + m.do("SESSION|RESTORE|s:1|0|ann"+undo) + m.do("SESSION|RESTORE|s:2|0|bob"+undo)
	if got != "+ENDED+OK+ENDED" {
		t.Errorf("got %s", got)
	}
	m.steps("UNLISTED")
	if !m.imports("s:1", "ann") {
		t.Error("an ending that was taken back keeps the session out of the next import")
	}
}

// Sessions begin, end and are flushed at random, in a history of many blocks that passes through a snapshot.
func TestImportsAtRandom(t *testing.T) {
	for seed := range uint64(3) {
		dice, m := rand.New(rand.NewPCG(seed, 0)), withHistory("POLICY|DEL|s:|FENCE")
		var users []int
		live, ended := map[int]bool{}, map[int]bool{}
		for range 1500 {
			m.sleep(Millis(1 + dice.IntN(400_000)))
			i := dice.IntN(len(users) + 1)
			switch action := dice.IntN(100); {
			case action < 55 || i == len(users):
				users = append(users, dice.IntN(300))
				live[len(users)-1] = true
				m.do(fmt.Sprintf("SET|s:%d|u%d", len(users)-1, users[len(users)-1]))
			case action < 80:
				ended[i] = ended[i] || live[i]
				m.do(fmt.Sprint("DEL|s:", i))
			case action < 98:
				for j, user := range users {
					ended[j] = ended[j] || user == users[i]
				}
				m.do(fmt.Sprint("SESSION|REVOKE|USER|u", users[i]))
			default:
				clear(live)
				m.do("FLUSHALL")
			}
		}
		m = m.restored(t)
		for i, user := range users {
			if taken := m.imports(fmt.Sprint("s:", i), fmt.Sprint("u", user)); taken == ended[i] {
				t.Fatalf("seed %d: session %d: taken %v, ended %v", seed, i, taken, ended[i])
			}
		}
	}
}

func TestRestoreRepeatsLaterRevokes(t *testing.T) {
	m := withHistory("SESSION|REVOKE|USER|eve")
	m.steps("MSET|s:1|ann|s:2|bob|s:3|cy|s:4|dan|s:5|eve|s:6|ann")
	earlier := m.restored(t)
	m.steps("RENAME|s:1|s:7;SESSION|REVOKE|USER|ann|EXCEPT|" + session.HandleOf([]byte("s:6")).String() + ";SESSION|REVOKEALL;SESSION|REVOKE|USER|bob")
	ended := earlier.RepeatRevokes(m.Revokes().WithoutMistake(earlier.Machine))
	var left []string
	for key := range earlier.Snapshot().All() {
		left = append(left, string(key.Key))
	}
	slices.Sort(left)
	if got := fmt.Sprint(ended, left); got != "2 [s:3 s:4 s:5 s:6]" {
		t.Errorf("got %s", got)
	}
}

func TestRestoreRepeatsALaterRevokeAllUnlessItWasUndone(t *testing.T) {
	m := withHistory("MSET|s:1|ann|s:2|bob|s:guest|")
	earlier := m.restored(t)
	m.sleep(mistakeWithin)
	m.steps("SESSION|REVOKEALL")
	m.steps(fmt.Sprintf("SESSION|RESTORE|s:1|0|ann||UNDO|%[1]d|%[1]d|%d", m.clock, m.sessions.lastFencingToken))
	if ended := earlier.RepeatRevokes(m.Revokes().WithoutMistake(earlier.Machine)); ended != 1 || !lacks(earlier.Machine, dbKey{0, "s:2"}) {
		t.Errorf("%d sessions have ended, want only s:2", ended)
	}
}

func TestSnapshotHasTheFlushes(t *testing.T) {
	m := withHistory("SET|k|v;FLUSHALL;MSET|a|1|b|2;FLUSHDB")
	if got, want := m.restored(t).Flushes(0), m.Flushes(0); len(want) != 2 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
