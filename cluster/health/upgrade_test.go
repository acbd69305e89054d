package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The status never names a time at which a rollback may already have stopped working.
func TestRollbackSentence(t *testing.T) {
	now := time.Date(2027, 1, 8, 10, 0, 0, 0, time.UTC)
	const window, hold = "2027-01-09 10:00 UTC", "2027-01-08 12:00 UTC"
	held := now.Add(2 * time.Hour)
	for name, c := range map[string]struct {
		change      func(*Versions, *Member)
		want, steps string
	}{
		"all upgraded":       {func(*Versions, *Member) {}, "until " + window + ", when", "[]"},
		"finished":           {func(v *Versions, _ *Member) { v.Current = 8 }, "is not possible.", "[]"},
		"an older node":      {func(v *Versions, b *Member) { v.Older, b.Release = []string{"b"}, "" }, "is upgraded, and at least until " + window, "[older_nodes]"},
		"an absent node":     {func(_ *Versions, b *Member) { b.Linked = false }, "reaches b again, and at least until " + window, "[]"},
		"one never heard of": {func(v *Versions, b *Member) { v.Unknown, b.Linked = true, false }, "reaches b again.", "[]"},
		"a limit":            {func(v *Versions, b *Member) { v.Limited, b.Linked = []string{"b"}, false }, "from all nodes.", "[version_limited]"},
		"a limit and a hold": {func(v *Versions, _ *Member) { v.Limited, v.HeldUntil = []string{"b"}, held }, "at least until " + hold, "[version_limited]"},
		"a later patch":      {func(v *Versions, b *Member) { v.Current, b.Release = 8, "0.6.1" }, "is not possible.", "[older_nodes]"},
	} {
		f := Facts{Now: now, Self: "a", Versions: Versions{Current: 7, Latest: 8, WindowEnd: now.Add(day)}}
		for _, id := range []string{"a", "b"} {
			f.Members = append(f.Members, Member{ID: id, Linked: true, Report: Report{Release: "0.6.0"}})
		}
		c.change(&f.Versions, &f.Members[1])
		u := f.Upgrade()
		var causes []Cause
		for _, step := range u.Steps {
			causes = append(causes, step.Cause)
		}
		if !strings.Contains(u.Summary, c.want) || fmt.Sprint(causes) != c.steps {
			t.Errorf("%s: got %q and %v, want %q and %s", name, u.Summary, causes, c.want, c.steps)
		}
	}
}
