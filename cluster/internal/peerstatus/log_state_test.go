package peerstatus

import (
	"slices"
	"testing"

	"holdfast/cluster/internal/replica"
)

func TestBetterLog(t *testing.T) {
	base := LogState{Term: 5, LastTerm: 4, LastIndex: 1000, Applied: 1000}
	with := func(change func(*LogState)) LogState {
		s := base
		change(&s)
		return s
	}
	for name, worse := range map[string]LogState{
		"unfit":            with(func(s *LogState) { s.Unfit, s.LastIndex = true, 2000 }),
		"an earlier term":  with(func(s *LogState) { s.LastTerm, s.LastIndex = 3, 2000 }),
		"a shorter log":    with(func(s *LogState) { s.LastIndex = 999 }),
		"much not applied": with(func(s *LogState) { s.Applied = 1000 - replica.BehindEntries - 1 }),
	} {
		for _, first := range []bool{false, true} {
			if !base.BetterThan(worse, first) || worse.BetterThan(base, first) {
				t.Errorf("%s is not worse", name)
			}
		}
	}
	if almost := with(func(s *LogState) { s.Applied = 1000 - replica.BehindEntries }); !almost.BetterThan(base, true) || base.BetterThan(almost, false) {
		t.Error("a few entries that are not applied yet make a difference")
	}
}

// Voters may compare the logs in any order, and must choose the same one.
func TestSameBestLog(t *testing.T) {
	logs := []LogState{{Applied: 1000}, {Applied: 1200}, {Applied: 1400}, {Applied: 1401}}
	for i := range logs {
		logs[i].LastIndex = 1500
	}
	var all []int // the best one in each order
	orders := [][]int{{0, 1, 2, 3}, {0, 2, 1, 3}, {1, 0, 3, 2}, {1, 2, 0, 3}, {2, 1, 3, 0}, {3, 0, 2, 1}}
	for _, order := range orders {
		best := order[0]
		for _, i := range order[1:] {
			if logs[i].BetterThan(logs[best], i < best) {
				best = i
			}
		}
		all = append(all, best)
	}
	if slices.Min(all) != slices.Max(all) {
		t.Errorf("the best log is %v in the orders %v", all, orders)
	}
}
