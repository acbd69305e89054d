package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

// Whatever happens during a revokeV7, it leaves nothing that an atomic one would end, ends nothing else, and counts
// each session once. A node that is restored from a snapshot in the middle agrees.
func TestLargeRevokeModel(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(need.Seed(t), 1))
	except := "|EXCEPT|" + session.HandleOf([]byte("a1")).String()
	revokes := []string{"REVOKE|USER|ann" + except, "REVOKEALL", "REVOKE|USER|ann|PREFIX|b", "REVOKE|USER|ann|BLOCK|1s", "REVOKE|USER|ann|DB|3",
		"REVOKE|USER|ann|BEFORE|1700000000005", "REVOKEALL|PREFIX|a" + except}
	for round := range need.Count(2, 21) {
		revoke, m := "SESSION|"+revokes[round%len(revokes)], withHeavyUserAt(atomicRevokes-1)
		line, _ := AllowJob(requestOf(revoke).Calls[0].Args)
		if got := m.do(string(bytes.Join(line, []byte("|")))); got != "+JOB 1" {
			t.Fatalf("%s: got %q", revoke, got)
		}
		if strings.Contains(revoke, "REVOKEALL") {
			revoke += fmt.Sprint("|BEFORE|", m.now+1)
		}
		m.now++
		nodes, ended, restoreAt := []*versioned{m}, 0, dice.IntN(2)
		for step := 0; m.resultOf(1) == ""; step++ {
			if step == restoreAt {
				nodes = append(nodes, m.restored(t))
			}
			traffic := duringRevoke(dice, step, !strings.Contains(revoke, "DB"))
			for _, n := range nodes {
				n.now++
				n.do(traffic)
			}
			before := m.sessionCounts().Sessions
			allowed := endedBy(m, revoke)
			for _, n := range nodes {
				n.reapEntry()
			}
			inStep := before - m.sessionCounts().Sessions
			ended += inStep
			if left := endedBy(m, revoke); inStep > 3*revokeStep || inStep != allowed-left {
				t.Fatalf("%s: step %d ends %d sessions, of which %d match", revoke, step, inStep, allowed-left)
			}
		}
		if got, left := m.resultOf(1), endedBy(m, revoke); got != fmt.Sprint(":", ended) || left > 0 || ended < 1000 {
			t.Errorf("%s: the reply is %s, %d sessions were ended, and %d are left", revoke, got, ended, left)
		}
		if fileOf(t, m.Machine) != fileOf(t, nodes[1].Machine) {
			t.Errorf("%s: a restored node differs", revoke)
		}
	}
}

// endedBy returns how many sessions a revoke would end if it ran atomically now.
func endedBy(m *versioned, revoke string) int {
	args := requestOf(revoke).Calls[0].Args
	tx := Tx{m: m.Machine, now: m.clock, readOnly: true}
	f, _ := tx.parseRevoke(args)
	found, _ := tx.findNext(&f, args, session.Position{}, 1<<30)
	return len(found)
}

// duringRevoke returns commands that log in, save, and move sessions to other keys and databases.
func duringRevoke(dice *rand.Rand, step int, swaps bool) string {
	lines := []string{fmt.Sprintf("SET|a-new%d|ann", step)}
	if step >= 8 { // a session that moves before every step can escape the walks
		return lines[0]
	}
	for range 5 {
		key := fmt.Sprint("a", 2+dice.IntN(manySessions))
		lines = append(lines, []string{"SET|" + key + "|ann", "RENAME|" + key + "|" + key + "-moved", "MOVE|" + key + "|1"}[dice.IntN(3)])
	}
	if swaps && dice.IntN(4) == 0 {
		lines = append(lines, "SWAPDB|0|3")
	}
	return strings.Join(lines, ";")
}

// A session that is renamed to a place which the walk has passed is ended, even if the revoke finds no other.
func TestLargeRevokeFollowsRename(t *testing.T) {
	t.Parallel()
	const revokes, first = 20, 1_700_000_000_000
	m := newVersioned(atomicRevokes - 1)
	m.do("POLICY|SET|a|user|@text")
	for id := range revokes {
		m.now = Millis(first + id)
		m.do(fmt.Sprintf("SET|a-old%d|ann", id))
	}
	m.now++
	m.logIn(0, "a", manySessions, "ann")
	for id := range uint64(revokes) {
		m.do(fmt.Sprint("SESSION|REVOKE|JOB|0|USER|ann|BEFORE|", first+id+1))
		for range manySessions / revokeStep / 2 {
			m.reapEntry()
		}
		m.do(fmt.Sprintf("RENAME|a-old%d|a-moved%[1]d", id))
		m.reapAll()
		if got := m.resultOf(id + 1); got != ":1" {
			t.Fatalf("revoke %d: got %q", id+1, got)
		}
	}
}

// A user who logs in faster than one step per walk can catch up with does not keep the revoke from ending.
func TestLargeRevokeEnds(t *testing.T) {
	t.Parallel()
	m := withHeavyUserAt(atomicRevokes - 1)
	m.do("SESSION|REVOKE|JOB|0|USER|ann|PREFIX|b")
	for step := 0; m.resultOf(1) == ""; step++ {
		if step > 200 {
			t.Fatal("the revoke does not end")
		}
		m.now += 2
		m.logIn(0, fmt.Sprint("b-", step, "-"), 20, "ann")
		m.reapEntry()
	}
}

// A revokeV7 runs to its end when the cluster version rises, beside a later revoke, and a restore finishes it.
func TestRevokeV7AcrossUpgrade(t *testing.T) {
	t.Parallel()
	m := withHeavyUserAt(atomicRevokes - 1)
	m.do("SESSION|REVOKE|JOB|0|USER|ann|PREFIX|a")
	m.reapEntry()
	if got := fromBackup(t, m).do("SESSION|COUNT|ann"); got != ":1500" {
		t.Errorf("a restore has %s sessions, want the 1500 under the other prefix", got)
	}
	m.v = atomicRevokes
	m.do("SESSION|REVOKE|JOB|0|USER|ann|PREFIX|b")
	m = m.restored(t)
	m.reapAll()
	if first, second := m.resultOf(1), m.resultOf(2); first != fmt.Sprint(":", manySessions+1500) || second != ":1500" {
		t.Errorf("got %q and %q", first, second)
	}
}
