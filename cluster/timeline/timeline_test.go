package timeline

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"holdfast/cluster/status"
)

func at(ms int) time.Time { return time.UnixMilli(int64(ms)) }

func TestCauses(t *testing.T) {
	suspect := func(leader, cause string, since, now int) func(*Timeline) {
		return func(l *Timeline) { l.Suspect(Loss{Leader: leader, Cause: cause, Since: at(since)}, at(now)) }
	}
	follow := func(leader string, now int) func(*Timeline) {
		return func(l *Timeline) { l.Follow(leader, 2, at(now)) }
	}
	type steps = []func(*Timeline)
	for _, test := range []struct {
		name   string
		steps  steps
		cause  string
		waited time.Duration
	}{
		{"no sign", steps{follow("", 9900)}, status.Timeout, 100},
		{"silence counts from the last contact", steps{suspect("a", status.Silence, 9500, 9900), follow("", 9950)}, status.Silence, 500},
		{"a crashed leader is silent too", steps{suspect("a", status.Crash, 9400, 9400), suspect("a", status.Silence, 9300, 9700)}, status.Crash, 600},
		{"a long outage keeps its cause", steps{suspect("a", status.Crash, 1000, 1000), follow("", 1500)}, status.Crash, 9000},
		{"a late proof keeps the beginning", steps{follow("", 9000), suspect("a", status.Crash, 9500, 9500)}, status.Crash, 1000},
		{"a failed transfer is forgotten", steps{suspect("a", status.Transfer, 1000, 1000), suspect("a", status.Crash, 9990, 9990)}, status.Crash, 10},
		{"a false alarm is forgotten", steps{suspect("a", status.Silence, 1000, 1400), follow("", 9900)}, status.Timeout, 100},
		{"the leader came back", steps{follow("", 1000), follow("a", 2000), follow("", 9900)}, status.Timeout, 100},
		{"a sign about another node", steps{suspect("c", status.Crash, 9000, 9900), follow("", 9900)}, status.Timeout, 100},
	} {
		l := New("b", time.Second)
		if got := l.Follow("a", 2, at(0)); got != nil {
			t.Fatalf("a node that starts as a follower reports %v", got)
		}
		for _, step := range test.steps {
			step(l)
		}
		want := status.Event{At: at(10000), Kind: status.Election, Node: "b", Term: 3, Previous: "a", Cause: test.cause, Waited: test.waited * time.Millisecond}
		if got := l.Follow("b", 3, at(10000)); len(got) != 1 || got[0] != want || l.Won()[test.cause] != 1 {
			t.Errorf("%s: got %v and the wins %v, want %v", test.name, got, l.Won(), want)
		}
	}
}

func TestMergeInAnyOrder(t *testing.T) {
	election := func(ms int, cause string, waited time.Duration) status.Event {
		return status.Event{At: at(ms), Kind: status.Election, Node: "b", Term: 3, Cause: cause, Waited: waited}
	}
	admit := status.Event{At: at(1), Kind: status.Admit, Node: "c", Index: 3}
	accounts := []status.Event{election(5, status.Start, 0), election(6, status.Crash, 4), election(900, status.Crash, 800), election(7, status.Timeout, 1), admit, admit}
	want := []status.Event{admit, election(5, status.Crash, 4)}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		random.Shuffle(len(accounts), func(i, j int) { accounts[i], accounts[j] = accounts[j], accounts[i] })
		l := New("a", time.Second)
		l.Merge(accounts[:2])
		l.Merge(accounts[2:])
		if got := l.Events(); !slices.Equal(got, want) {
			t.Fatalf("after %v: got %v, want %v", accounts, got, want)
		}
	}
}

func TestKeepsTheNewest(t *testing.T) {
	l := New("a", time.Second)
	for i := range MaxEvents + 10 {
		l.Merge([]status.Event{{At: at(i), Kind: status.Election, Term: uint64(i)}})
	}
	if got := l.Events(); len(got) != MaxEvents || got[0].Term != 10 {
		t.Errorf("got %d events from term %d, want %d from term 10", len(got), got[0].Term, MaxEvents)
	}
}

func TestSlownessDisplacesNoElection(t *testing.T) {
	l := New("a", time.Second)
	l.Merge([]status.Event{{At: at(0), Kind: status.Election, Term: 1}})
	for i := range 2 * MaxEvents {
		l.Merge([]status.Event{{At: at(1 + i), Kind: []string{status.Slow, status.SlowEnded}[i%2], Index: uint64(i)}})
	}
	if got := l.Events(); len(got) != 1+maxSlowEvents || got[0].Term != 1 || got[maxSlowEvents].Index != 2*MaxEvents-1 {
		t.Errorf("got %v, want the election and the newest %d others", got, maxSlowEvents)
	}
}
