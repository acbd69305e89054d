package repair

import (
	"fmt"
	"testing"

	"holdfast/cluster/internal/parttest"
)

func newProvenance(rig *parttest.Rig) *Provenance {
	return NewProvenance(ProvenanceDeps{Env: rig.Env, Dir: rig.Dir, Replica: rig.Replica})
}

func labelOf(sources ...string) []byte { return appendSources([]byte(labelPrefix), sources) }

// restarted returns the Provenance that the node would have after a crash.
func restarted(rig *parttest.Rig) *Provenance {
	p := newProvenance(rig)
	p.load()
	return p
}

func TestSources(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		rig.Start("n2")
		p := newProvenance(rig)
		want := func(when, sources string) {
			t.Helper()
			if got, stored := fmt.Sprint(p.sources()), fmt.Sprint(restarted(rig).sources()); got != sources || stored != sources {
				t.Errorf("%s: got %s, and %s on disk, want %s", when, got, stored, sources)
			}
		}
		accept := func(index uint64, label []byte) {
			t.Helper()
			if err := p.Accept("n2", index, label); err != nil {
				t.Fatal(err)
			}
		}
		want("at first", "[n1]")
		accept(10, labelOf("n2", "n9"))
		want("as a copy of a copy", "[n1 n2 n9]")
		if got, err := p.Label(); string(got) != string(labelOf("n1", "n2", "n9")) {
			t.Errorf("its own snapshot has the label %q, %v", got, err)
		}
		accept(20, labelOf("n3"))
		want("while either snapshot may be the state", "[n1 n2 n3 n9]")
		p.noteVerdict(verdict{index: 15, right: "a"}, "a")
		want("after a check of the earlier state", "[n1 n2 n3 n9]")
		p.noteVerdict(verdict{index: 21}, "a")
		p.noteVerdict(verdict{index: 22, right: "a"}, "")
		p.noteVerdict(verdict{index: 23, right: "a"}, "b")
		want("after checks that did not confirm it", "[n1 n2 n3 n9]")
		p.noteVerdict(verdict{index: 24, right: "a"}, "a")
		want("after a check", "[n1]")
		accept(30, []byte("\x91\xa2n2"))
		want("as a copy from an earlier release", "[]")
		p.noteVerdict(verdict{index: 31, right: "a"}, "a")
		want("after another check", "[n1]")

		rig.Replica.MarkDiverged()
		rig.Replica.MarkRepaired()
		want("after a repair", "[]")
		if _, err := p.Label(); err == nil {
			t.Error("a quarantined node sends its snapshot")
		}
	})
}

func TestDisputeLasts(t *testing.T) {
	parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
		rig.Start("n2")
		p := newProvenance(rig)
		for _, step := range []struct{ reports, right, mine, opponents string }{
			{"a b b", "", "a", "[2 3]"},
			{"a", "", "a", "[2 3]"},
			{"b b b", "", "", "[2 3]"},
			{"a a b", "", "a", "[3]"},
			{"a a", "a", "", "[]"},
		} {
			p.noteVerdict(verdict{7, step.right, reportsOf(step.reports)}, step.mine)
			p = restarted(rig)
			if got := fmt.Sprint(p.Opponents()); got != step.opponents {
				t.Errorf("after %+v: in dispute with %s", step, got)
			}
			if err := p.Accept("4", 9, labelOf("3", "4")); (err != nil) != (step.opponents != "[]") {
				t.Errorf("after %+v: a snapshot that stems from node 3: %v", step, err)
			}
		}
	})
}
