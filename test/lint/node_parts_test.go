package lint

import (
	"regexp"
	"strings"
	"testing"
)

// Deps is embedded and exported, so the compiler would let a part reach what another one was given, as in p.Leader.Bus.
func TestPartsUseOnlyWhatTheyAreGiven(t *testing.T) {
	const given = `(Bus|Peers|Dir|Group|Leader|Distance|Replica|Versions|Forks|PeerStatus|Clocks|Snapshots|Proposer|Writer|PeerFilter|Machine|Outbox)`
	throughAnother := regexp.MustCompile(`\.(` + given + `|Index|Timeline)\.` + given + `\b`)
	for name, text := range product(t) {
		if found := throughAnother.FindString(text); found != "" && strings.HasPrefix(name, "cluster/internal/") {
			t.Errorf("%s uses %s: add what it needs to its own Deps", name, found)
		}
	}
}
