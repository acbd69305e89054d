package drill

import (
	"errors"
	"testing"
)

func TestVerdict(t *testing.T) {
	tests := []struct {
		name   string
		report Report
		good   bool
	}{
		{"promises kept, errors at nodes that were down", Report{Findings: Findings{Excused: 1, Unknown: 1}}, true},
		{"an error at a surviving node", Report{Findings: Findings{Errors: 1}}, false},
		{"a lost write", Report{Findings: Findings{Lost: 1}}, false},
		{"a duplicated increment", Report{Findings: Findings{Duplicated: 1}}, false},
		{"a stale read", Report{Findings: Findings{Stale: 1}}, false},
		{"no final check", Report{Unfinished: errors.New("no answer")}, false},
		{"states that differ", Report{Differ: errors.New("the digests differ")}, false},
	}
	for _, test := range tests {
		if got := test.report.Good(); got != test.good {
			t.Errorf("%s: good is %v", test.name, got)
		}
	}
}
