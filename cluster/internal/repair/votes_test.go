package repair

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/wire"
)

// reportsOf returns the reports of the nodes 1, 2 and so on, one for each word. A word is a digest, or "-" for silence.
// Digits follow for the nodes that the state was copied from, "?" if its sources are unknown, and "n" for a non-voter.
func reportsOf(words string) (reports []report) {
	for i, word := range strings.Fields(words) {
		r := report{node: fmt.Sprint(i + 1), voter: !strings.Contains(word, "n"), sum: strings.Trim(word[:1], "-")}
		if !strings.Contains(word, "?") {
			r.sources = union(strings.Split(strings.TrimSuffix(word[1:], "n"), ""), r.node)
		}
		reports = append(reports, r)
	}
	return reports
}

func TestRightDigest(t *testing.T) {
	for _, test := range []struct{ name, reports, right string }{
		{"all agree", "a a a", "a"},
		{"one differs", "a a b", "a"},
		{"non-voters do not vote", "b b a an", "b"},
		{"all differ", "a b c", ""},
		{"one is silent", "a a -", "a"},
		{"non-voters break no tie", "a b - an an an", ""},
		{"two are silent", "a - -", ""},
		{"two voters", "a b", ""},
		{"four voters", "a a b b an", ""},
		{"two of five differ", "a a a b b", "a"},
		{"two of five are silent", "a a b - -", ""},
		{"the only voter may be the wrong one", "a bn", ""},

		{"a copy does not help its source", "a a1 b", ""},
		{"a copy helps another node against its source", "b a1 a", "a"},
		{"a copy can be outvoted", "a b1 a", "a"},
		{"a silent node may be the right one", "a a1 -", ""},
		{"so may a non-voter", "a a1 a1 bn", ""},
		{"a replaced member does not keep copies unchecked for good", "a a1 a1 -n", "a"},
		{"a restored cluster has only copies", "a a1 a1", "a"},
		{"two copies of a removed node", "a9 a9 b", ""},
		{"a copy of a copy", "a b a19", ""},
		{"copies of different nodes", "a8 a9 b", "a"},
		{"two originals outvote a node with two copies", "b b1 b1 a a", "a"},
		{"one original does not outvote four copies", "b b1 b1 b1 a", ""},
		{"a copy completes a majority of two originals", "a a1 a b -", "a"},
		{"two originals need a majority while others are silent", "b b1 a a -", ""},

		{"unknown sources may be anybody's", "a a? b", ""},
		{"two unknown states have one vote", "a? a? b", ""},
		{"an unknown state can be outvoted", "a a b?", "a"},
		{"unknown states can all agree", "a? a? a?", "a"},
	} {
		if got := rightDigest(reportsOf(test.reports)); got != test.right {
			t.Errorf("%s (%s): got %q, want %q", test.name, test.reports, got, test.right)
		}
	}
}

// A node of release 0.5.0 counts the voters in a verdict, and must reach the leader's result.
func TestVerdictAtEarlierRelease(t *testing.T) {
	for _, right := range []string{"", "a", "b"} {
		d := wire.Decoder{Buf: verdict{7, right, reportsOf("a a a b b")}.encode()}
		d.Uint()
		voters, votes, got := d.Uint(), map[string]uint64{}, ""
		for range d.Count() {
			if _, voter, sum := d.String(), d.Bool(), d.String(); voter {
				votes[sum]++
			}
		}
		for sum, n := range votes {
			if n > voters/2 {
				got += sum
			}
		}
		if got != right {
			t.Errorf("got %q, want %q", got, right)
		}
	}
}

// A leader of release 0.5.0 cannot say which states are copies, so its majorities prove nothing.
func TestVerdictOfEarlierRelease(t *testing.T) {
	for words, right := range map[string]string{"a a a": "a", "a a b": "", "a a": "", "a a an": "", "a a a bn": ""} {
		var e wire.Encoder
		reports := reportsOf(words)
		e.Uint(7)
		e.Uint(3)
		e.Uint(uint64(len(reports)))
		for _, r := range reports {
			e.String(r.node)
			e.Bool(r.voter)
			e.String(r.sum)
		}
		if v, err := decodeVerdict(e.Buf); err != nil || v.right != right {
			t.Errorf("%s: got %q, %v, want %q", words, v.right, err, right)
		}
	}
}
