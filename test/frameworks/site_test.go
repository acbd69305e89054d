//go:build long

package frameworks

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// site is the applications of all recipes, which share a store.
type site []*application

// fault is a failure of the store, with its repair.
type fault struct {
	name      string
	unnoticed bool                // no page may fail, and no change may be lost
	run       func(served func()) // served returns when every user gets pages again
}

func startSite(t *testing.T, store string, recipes []recipe) (s site) {
	const users = 3
	for _, r := range recipes {
		s = append(s, r.start(t, store, users))
	}
	return s
}

func (s site) named(name string) *application {
	return s[slices.IndexFunc(s, func(a *application) bool { return a.name == name })]
}

// endure has all users request pages through each fault. HOLDFAST_FRAMEWORKS says how often each occurs. Default: 1.
func (s site) endure(t *testing.T, faults []fault) {
	rounds := harness.Setting(t, "HOLDFAST_FRAMEWORKS", 1, strconv.Atoi)
	served := func() { s.awaitPages(t) }
	for _, f := range faults {
		s.browse(t, func() {
			served()
			for range rounds {
				f.run(served)
				served()
			}
		})
		s.evaluate(t, f)
	}
}

// browse has all users request pages while a function runs, and returns when their last pages have ended.
func (s site) browse(t *testing.T, while func()) {
	var tabs sync.WaitGroup
	defer tabs.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, a := range s {
		for _, user := range a.users {
			tabs.Go(func() { user.Stay(ctx) })
			if a.locks {
				tabs.Go(func() { user.Stay(ctx) })
			}
		}
	}
	while()
}

// awaitPages returns when each user has loaded some more pages that did not fail.
func (s site) awaitPages(t *testing.T) {
	const pages = 4
	goals := map[*suite.Visitor]int{}
	for _, a := range s {
		for _, user := range a.users {
			goals[user] = user.Answered() + pages
		}
	}
	for _, a := range s {
		for _, user := range a.users {
			wait.Until(t, "pages of "+a.name, func() bool { return user.Answered() >= goals[user] })
		}
	}
}

// evaluate checks what the users have seen of a fault, and logs its cell of the table in docs/measurements.md.
func (s site) evaluate(t *testing.T, f fault) {
	var total suite.Tally
	loggedOut := 0
	details := ""
	for _, a := range s {
		var seen suite.Tally
		for i, user := range a.users {
			tally := user.TakeTally()
			seen.Add(tally)
			if tally.Anonymous > 0 {
				loggedOut++
				t.Errorf("%s: user %d of %s was logged out on %d pages", f.name, i+1, a.name, tally.Anonymous)
			}
		}
		total.Add(seen)
		if len(seen.Failed) == 0 && seen.Unsaved == 0 {
			continue
		}
		details += fmt.Sprintf("\n%s: %d failed, %d lost", a.name, len(seen.Failed), seen.Unsaved)
		if f.unnoticed {
			t.Errorf("%s: the users of %s noticed it; first errors: %q", f.name, a.name, seen.Failed[:min(3, len(seen.Failed))])
		}
	}
	t.Logf("%s: %d users logged out, %d pages failed, %d changes lost, %d pages served%s",
		f.name, loggedOut, len(total.Failed), total.Unsaved, total.Served, details)
}
