//go:build long

package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/internal/drill"
)

// sampleComparison returns a report with one fault of each store.
func sampleComparison() *comparisonReport {
	r := &comparisonReport{results: map[result]*outcome{}, faults: map[string]int{"Holdfast": 1}, lasted: 20 * time.Second}
	for i, crowd := range crowdNames {
		r.results[result{"kill-leader", crowd}] = &outcome{pauses: drill.Pauses{time.Duration(i+1) * 100 * time.Millisecond}, findings: drill.Findings{Writes: 10}}
	}
	return r
}

// The comparison checks only Holdfast. Increments that go-redis sends again at the broken node do
// not count against it.
func TestComparison(t *testing.T) {
	tests := []struct {
		name  string
		crowd int
		f     drill.Findings
		good  bool
	}{
		{"nothing", 0, drill.Findings{}, true},
		{"an error at a surviving node", 0, drill.Findings{Errors: 1}, false},
		{"a duplicate at a surviving node", 0, drill.Findings{Duplicated: 1}, false},
		{"an error and a duplicate at the broken node", 1, drill.Findings{Errors: 1, Duplicated: 1}, true},
		{"a lost write at the broken node", 1, drill.Findings{Lost: 1}, false},
		{"a stale read at the broken node", 1, drill.Findings{Stale: 1}, false},
		{"everything in Redis", 2, drill.Findings{Errors: 1, Lost: 1, Duplicated: 1, Stale: 1}, true},
	}
	for _, test := range tests {
		r := sampleComparison()
		r.results[result{"kill-leader", crowdNames[test.crowd]}].findings = test.f
		if r.good() != test.good {
			t.Errorf("%s: good is %v", test.name, r.good())
		}
	}
	r := sampleComparison()
	r.differ = []error{errors.New("Holdfast: the digests differ")}
	if r.good() {
		t.Error("states that differ are good")
	}
	var out strings.Builder
	r.print(&out)
	for i, crowd := range crowdNames {
		if want := fmt.Sprintf("%-40s    1 %4d00.0", crowd, i+1); !strings.Contains(out.String(), want) {
			t.Errorf("no row %q in:\n%s", want, out.String())
		}
	}
}

func TestDefaultOf(t *testing.T) {
	help := "  --election-timeout=500ms  How long ($HOLDFAST_ELECTION_TIMEOUT)."
	if got := defaultOf("election-timeout", help) + defaultOf("max-entry-bytes", help); got != "500ms" {
		t.Errorf("the default is %q", got)
	}
}
