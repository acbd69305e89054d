package offer_test

import (
	"fmt"
	"testing"
)

// The invariants, by what breaks them.
const (
	safe       = "no violation"
	lostCommit = "a lost commit"
	staleRead  = "a stale read"
)

// modelCase is a search of all states within bounds, and what it has to find.
type modelCase struct {
	name    string
	dropped rules
	bounds  bounds
	want    string
}

// TestModel checks the rules of commit offers in every state of a small cluster. It shares no code with the Ledger.
func TestModel(t *testing.T) {
	checkModel(t, []modelCase{
		{"three voters", 0, bounds{voters: 3, elections: 2, commands: 1}, safe},
		{"from three voters", 0, bounds{voters: 3, elections: 1, commands: 1, changes: 1}, safe},
		{"from four voters", 0, bounds{voters: 4, elections: 1, commands: 1, changes: 1}, safe},
		{"two changes", 0, bounds{voters: 3, commands: 2, changes: 2}, safe},
	})
}

// TestModelWithoutRules shows what each rule is for. With -v it prints the shortest counter-examples.
func TestModelWithoutRules(t *testing.T) {
	one := bounds{voters: 3, commands: 1}
	elections := bounds{voters: 3, elections: 2, commands: 1}
	change := bounds{voters: 3, elections: 1, commands: 1, changes: 1}
	checkModel(t, []modelCase{
		{"durable", durable, one, lostCommit},
		{"majority", majority, bounds{voters: 5, commands: 1}, lostCommit},
		{"noLaterTerm", noLaterTerm, elections, lostCommit},
		{"sameEntry", sameEntry, bounds{voters: 3, elections: 1, commands: 3}, lostCommit},
		{"coversOffers", coversOffers, one, staleRead},
		{"asksForLog", asksForLog, one, staleRead},
		{"leaderVotes", leaderVotes, bounds{voters: 4, commands: 1, changes: 1}, lostCommit},
		{"followerVotes", followerVotes, bounds{voters: 4, commands: 1, changes: 1}, lostCommit},

		// Either rule about terms is enough. Raft itself commits with the latest voters, committed or not.
		{"ownTerm and termCommitted", ownTerm | termCommitted, elections, lostCommit},
		{"ownTerm", ownTerm, elections, safe},
		{"termCommitted and votersCommitted", termCommitted | votersCommitted, change, safe},
	})
}

func checkModel(t *testing.T, cases []modelCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			got, trace, states := search(c.bounds, c.dropped)
			t.Logf("%s in %d states%s", got, states, trace)
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// path is a list of steps, the last one first.
type path struct {
	step
	before *path
}

func (p *path) String() string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("%v\nnode %d %s %d", p.before, p.node, p.does, p.what)
}

// search visits all states breadth-first, until one breaks an invariant.
func search(b bounds, dropped rules) (verdict string, trace *path, states int) {
	seen := map[state]*path{start(b): nil}
	for queue := []state{start(b)}; len(queue) > 0; queue = queue[1:] {
		s := &queue[0]
		trace = seen[*s]
		switch {
		case s.losesCommit():
			return lostCommit, trace, len(seen)
		case s.readsStale(dropped):
			return staleRead, trace, len(seen)
		}
		visit := func(next state, by step) {
			next.offer(dropped)
			if _, known := seen[next]; !known {
				seen[next] = &path{by, trace}
				queue = append(queue, next)
			}
		}
		for a := range uint8(nodes) {
			s.raftSteps(a, visit)
			s.offerSteps(a, dropped, visit)
		}
	}
	return safe, nil, len(seen)
}
