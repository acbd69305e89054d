package drill

import (
	"errors"
	"strings"
	"testing"
)

// A pass shows neither statistics nor the exempted errors of broken nodes.
func TestPassIsOnlyTheVerdict(t *testing.T) {
	const want = `
PASS. No errors at surviving nodes, no write lost or applied twice, and no stale read.
2 faults in 10 s; 10,234 commands answered; the longest pause was 600.0 ms (leader killed).
`
	var got strings.Builder
	sample().print(&got)
	if got.String() != want {
		t.Errorf("got %s, want %s", &got, want)
	}
}

func TestVerdict(t *testing.T) {
	tests := []struct {
		name   string
		report Report
		good   bool
	}{
		{"guarantees kept, errors at nodes that were down", Report{Findings: Findings{Exempted: 1, Unknown: 1}}, true},
		{"an error at a surviving node", Report{Findings: Findings{Errors: 1}}, false},
		{"a lost write", Report{Findings: Findings{Lost: 1}}, false},
		{"a duplicated increment", Report{Findings: Findings{Duplicated: 1}}, false},
		{"a stale read", Report{Findings: Findings{Stale: 1}}, false},
		{"no final check", Report{Unfinished: errors.New("no answer")}, false},
		{"a member that is down", Report{Missing: errors.New("n1 is down")}, false},
		{"states that differ", Report{Differ: errors.New("the digests differ")}, false},
	}
	for _, test := range tests {
		if got := test.report.Good(); got != test.good {
			t.Errorf("%s: good is %v", test.name, got)
		}
	}
}
