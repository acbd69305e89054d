package member

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/cluster/internal/loghistory"
	"holdfast/test/kit/need"
)

func TestBootstrapSteps(t *testing.T) {
	others := []string{"b", "c"}
	for _, test := range []struct {
		what      string
		discovery Discovery
		want      Step
		follows   bool
	}{
		{"the lowest of enough nodes", Discovery{Self: "a", NewNodes: others}, Bootstrap, true},
		{"another of enough nodes", Discovery{Self: "d", NewNodes: others}, AwaitNodes, true},
		{"too few nodes", Discovery{Self: "a", NewNodes: others[:1]}, AwaitNodes, true},
		{"too few nodes and a doubt", Discovery{Self: "a", Inconclusive: 1}, AwaitNodes, false},
		{"enough nodes and a doubt", Discovery{Self: "a", NewNodes: others, Inconclusive: 1}, AwaitAnswers, false},
		{"a member among new nodes", Discovery{Self: "a", NewNodes: others, Members: 1, Inconclusive: 1}, Join, false},
		{"a superseded node and a member", Discovery{Superseded: true, Members: 1}, Join, false},
		{"a superseded node among new ones", Discovery{Self: "a", NewNodes: others, Superseded: true}, AwaitMember, false},
		{"a new node beside a superseded one", Discovery{Self: "a", NewNodes: others, Rejoining: true}, AwaitRejoining, false},
		{"an extra replica", Discovery{Self: "a", NewNodes: others, Extra: true}, AwaitCluster, false},
	} {
		test.discovery.Expect = 3
		if got, follows := test.discovery.Next(), test.discovery.MayFollow(); got != test.want || follows != test.follows {
			t.Errorf("%s: step %d, follows %v; want %d, %v", test.what, got, follows, test.want, test.follows)
		}
	}
}

func TestMakeRoom(t *testing.T) {
	a, now := Absences{}, time.Now()
	voters := []Presence{{"a", true, true}, {"b", true, false}}
	for _, step := range []struct {
		after   time.Duration
		present bool
		demote  string
		promote bool
	}{
		{0, false, "", false}, {time.Second / 2, true, "", true}, // a restart
		{time.Second, false, "", false}, {time.Second, false, "b", true},
	} {
		now, voters[1].Present = now.Add(step.after), step.present
		if demote, promote := a.MakeRoom(voters, time.Second, now); demote != step.demote || promote != step.promote {
			t.Errorf("%+v: got %q, %v", step, demote, promote)
		}
	}
}

func TestExpired(t *testing.T) {
	now := time.Now()
	members := []Presence{{"voter", true, false}, {"gone", false, false}, {"back", false, true}, {"recent", false, false}}
	for expect, want := range map[int][]string{1: {"gone"}, 2: nil} {
		long := now.Add(-RemoveAfter)
		a := Absences{"voter": long, "gone": long, "back": long, "former": long, "recent": long.Add(time.Second)}
		if got := a.Expired(members, expect, time.Minute, now); !slices.Equal(got, want) || len(a) != 2 {
			t.Errorf("with %d voters expected: %v expire, want %v; the notes are %v", expect, got, want, a)
		}
	}
}

func TestExcludes(t *testing.T) {
	for _, test := range []struct {
		replicas int
		id       string
		want     bool
	}{
		{3, "my-db-2", false}, {3, "my-db-3", true}, {5, "my-db-4", false}, {5, "my-db-10", true},
		{0, "my-db-4", false}, {1, "my-db-4", false}, {2, "my-db-2", false}, {2, "my-db-4", false},
		{3, "other-4", false}, {3, "my-db-04", false}, {3, "my-db-+4", false}, {3, "my-db", false}, {3, "4", false}, {3, "", false},
	} {
		if got := (Scale{"my-db"}).Excludes(test.replicas, test.id); got != test.want || (Scale{}).Excludes(test.replicas, test.id) {
			t.Errorf("%d replicas exclude %q: got %v, want %v", test.replicas, test.id, got, test.want)
		}
	}
}

// Whichever removals CheckRemainder allows, in whichever order, a majority answers after each of them. If all nodes that
// stay answer, and the others do until they are removed, it allows all.
func TestRemovalsKeepAQuorum(t *testing.T) {
	seed, s := need.Seed(t), Scale{"db"}
	dice := rand.New(rand.NewPCG(seed, 0))
	for range 2000 {
		replicas, healthy := 3+dice.IntN(3), dice.IntN(4) == 0
		var voters []Presence
		for i := range replicas + 1 + dice.IntN(4) {
			voters = append(voters, Presence{fmt.Sprint("db-", i), true, healthy || dice.IntN(3) > 0})
		}
		for _, i := range dice.Perm(len(voters) - replicas) {
			id := fmt.Sprint("db-", replicas+i)
			if err := s.CheckRemainder(voters, id, replicas); err != nil {
				if healthy {
					t.Fatalf("seed %d: %v: %v", seed, voters, err)
				}
				continue
			}
			voters = slices.DeleteFunc(voters, func(m Presence) bool { return m.ID == id })
			for _, group := range [][]Presence{voters, voters[:replicas]} {
				if absent := slices.DeleteFunc(slices.Clone(group), func(m Presence) bool { return m.Present }); 2*len(absent) >= len(group) {
					t.Fatalf("seed %d: without %s, %v has no quorum", seed, id, group)
				}
			}
		}
	}
}

func TestBinds(t *testing.T) {
	for _, test := range []struct {
		refusal                  Refusal
		own, other, fromAnOldOne bool // binds if it comes from the node's own history, from another one, from an old copy
	}{
		{Refusal{Text: Forgotten}, true, false, false},
		{Refusal{Text: Superseded + "the node was removed"}, true, false, false},
		{Refusal{Text: DuplicateID, Leads: true}, true, false, false},
		{Refusal{Text: Forgotten, NoPosition: true}, false, false, false},
		{Refusal{Text: Outdated}, true, true, false},
		{Refusal{Text: OldCopy}, true, true, true},
		{Refusal{Text: DuplicateID}, true, true, true},
		{Refusal{Text: ReplacedCluster}, true, true, true},
	} {
		own, stale := test.refusal, test.refusal
		own.Contains, stale.Contains, stale.Stale = true, true, true
		if own.Binds() != test.own || test.refusal.Binds() != test.other || stale.Binds() != test.fromAnOldOne {
			t.Errorf("%+v: got %v, %v, %v", test, own.Binds(), test.refusal.Binds(), stale.Binds())
		}
	}
}

func TestStreak(t *testing.T) {
	var s Streak
	start := time.Now()
	for _, step := range [][2]time.Duration{{0, 0}, {2, 2}, {5, 5}, {9, 0}, {10, 1}} {
		if got := s.Note(start.Add(step[0]), 3); got != step[1] {
			t.Errorf("at %d the streak has lasted %d, want %d", step[0], got, step[1])
		}
	}
}

func TestCopyDetector(t *testing.T) {
	common := loghistory.History{}.Begin(loghistory.Epoch{Term: 2, First: 2, Stamp: 1})
	right := common.Begin(loghistory.Epoch{Term: 3, First: 50, Stamp: 2}).EndAt(100)
	forked := common.Begin(loghistory.Epoch{Term: 3, First: 50, Stamp: 3}).EndAt(900)
	old := common.EndAt(40)
	for _, test := range []struct {
		what  string
		claim Claim
		want  string
	}{
		{"the same directory", Claim{Directory: "d", Term: 3, LastIndex: 100, History: &right}, ""},
		{"a later term that has truncated what was only acknowledged", Claim{Directory: "d", Term: 4, LastIndex: 90}, ""},
		{"a forgotten acknowledgement", Claim{Directory: "d", Term: 3, LastIndex: 99}, OldCopy},
		{"a forgotten term", Claim{Directory: "d", Term: 2, LastIndex: 100}, OldCopy},
		{"a copy that has outgrown the numbers", Claim{Directory: "d", Term: 9, LastIndex: 900, History: &forked}, OldCopy},
		{"a replaced directory", Claim{Directory: "e", History: &old, AdmittedAt: 5, OnRecord: "d"}, Outdated},
		{"a replaced directory that has gone on", Claim{Directory: "e", History: &forked}, Outdated},
		{"a successor that catches up", Claim{Directory: "e", History: &old, AdmittedAt: 100, OnRecord: "d"}, ""},
		{"a directory of an earlier release", Claim{Directory: "e", OnRecord: "d"}, ""},
		{"the directory on record", Claim{Directory: "e", History: &old, OnRecord: "e"}, ""},
	} {
		for _, dialled := range []bool{false, true} {
			var w CopyDetector
			w.Dialled(HighWaterMark{}, Claim{ID: "n", Boot: 1, Directory: "d"})
			w.Saw("n", "d", Progress{Term: 3, Acked: 100, Applied: 90, Committed: right.At(90)})
			test.claim.ID, test.claim.Boot = "n", 2
			evaluate := w.Accepted
			if dialled {
				evaluate = func(c Claim) error { return w.Dialled(w.Of("n"), c) }
			}
			if err := evaluate(test.claim); (err == nil) != (test.want == "") || err != nil && !strings.HasPrefix(err.Error(), test.want) {
				t.Errorf("%s (dialled: %v): got %v, want %q", test.what, dialled, err, test.want)
			}
			if err := evaluate(Claim{ID: "n", Boot: 3, Directory: "d", Term: 3, LastIndex: 100, History: &right}); err != nil {
				t.Errorf("the right directory after %s: %v", test.what, err)
			}
		}
	}
}

func TestCopyDetectorKeepsTheLatestFormerMembers(t *testing.T) {
	var w CopyDetector
	for i := range uint64(maxFormer + 3) {
		w.Dialled(HighWaterMark{}, Claim{ID: fmt.Sprint(i), Boot: 1, Directory: "d"})
		w.Saw(fmt.Sprint(i), "d", Progress{Applied: i})
	}
	isMember := func(id string) bool { return id == "0" }
	highWaterMarks := w.TakeUnsaved(isMember)
	if len(highWaterMarks) != maxFormer+1 || highWaterMarks["0"].Directory == "" || highWaterMarks["2"].Directory != "" || w.TakeUnsaved(isMember) != nil {
		t.Errorf("the high-water marks are %v", highWaterMarks)
	}
}
