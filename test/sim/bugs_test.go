package sim

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/faults"
	"holdfast/test/kit/need"
)

// TestPlantedBugs plants bugs in the simulated disk. The checkers of the clients find them.
//
// Each bug is looked for under the faults that bring it to light, which takes seconds. TestSim would
// find it as well. The forgotten vote takes up to a minute: only long runs, those with HOLDFAST_SIM,
// look for it. Bugs in Holdfast itself are planted by test/mutations.
func TestPlantedBugs(t *testing.T) {
	type planted struct {
		bugs   bugs
		faults []string
	}
	tests := map[string]planted{"acknowledge before fsync": {bugs{noFsync: true}, []string{"power", "crash"}}}
	if os.Getenv("HOLDFAST_SIM") != "" {
		tests["forget the vote"] = planted{bugs{forgetVote: true}, []string{"voter-crash"}}
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sum := &totals{faults: faults.Counts{}}
			dir, dice := t.TempDir(), rand.New(rand.NewPCG(need.Seed(t), 0))
			for range 100 {
				// A bug may be found before any client has sent a command. Then there is no history to check.
				if found := run(t, dice.Uint64()>>1, 3, test.faults, test.bugs, sum, dir); len(found) > 0 && sum.commands > 0 {
					for name, want := range map[string]string{"history": " -> ", "log": found[0]} {
						if kept, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(kept), want) {
							t.Errorf("%s has %d bytes (%v), and not %q", name, len(kept), err, want)
						}
					}
					t.Logf("found in cluster %d, after %v and %d failovers: %.300s", sum.clusters, sum.simulated, sum.failovers, found[0])
					return
				}
			}
			t.Errorf("not found in %d clusters with %d failovers", sum.clusters, sum.failovers)
		})
	}
}
