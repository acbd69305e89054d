//go:build long

package frameworks

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// The manual's recipes work on a cluster from `holdfast init`, no failure of the store logs their users out, and none lets an
// unsaved logout pass for a success. HOLDFAST_SENTINEL=1 adds the comparison for docs/measurements.md.
func TestFrameworks(t *testing.T) {
	t.Run("required lines", checkRequiredLines)
	t.Run("without policies", func(t *testing.T) { checkRecipes(t, false) })
	t.Run("with policies", func(t *testing.T) { checkRecipes(t, true) })
	t.Run("refusals", refuseEachRequest)
	t.Run("each command fails", failEachCommand)
	t.Run("without the optional files", showWhatFilesPrevent)
	t.Run("full store", useFullStore)
	if harness.Setting(t, "HOLDFAST_SENTINEL", false, strconv.ParseBool) {
		t.Run("Redis with Sentinel", func(t *testing.T) {
			s := startSentinels(t)
			startSite(t, relay(t, s.dialPrimary, nil), recipes).endure(t, s.faults())
		})
	}
}

// checkRequiredLines has the applications without their optional files meet the faults that no user may notice.
func checkRequiredLines(t *testing.T) {
	d := deploy(t)
	unnoticed := slices.DeleteFunc(d.faults(), func(f fault) bool { return !f.unnoticed })
	s := startSite(t, d.agent.Addr, requiredRecipes)
	s.endure(t, unnoticed)
}

func checkRecipes(t *testing.T, policies bool) {
	t.Parallel()
	d := deploy(t)
	s := startSite(t, d.agent.Addr, recipes)
	if policies {
		d.shell("holdfast sessions detect --apply --config shop/operator/cluster.conf")
		checkPolicies(t, d, s)
	}
	for _, a := range s {
		if a.caches && a.name != "Laravel" {
			checkCache(t, a)
		}
	}
	grantFlush(t, d, s.named("Laravel"))

	s.endure(t, d.faults())

	// The grant and the setting for events have to outlast the restarts.
	checkCache(t, s.named("Laravel"))
	checkEvents(t, s.named(indexed))
}

// checkPolicies checks that the cluster knows the user of every session.
func checkPolicies(t *testing.T, d *deployment, s site) {
	sessions := map[string]int64{}
	for _, a := range s {
		sessions[a.prefix] += int64(len(a.users))
	}
	for prefix, want := range sessions {
		got, err := d.operator.Do("SESSION", "COUNT", "ada", "PREFIX", prefix)
		if got != want {
			t.Errorf("under %s, the user has %v sessions, want %d: %v", prefix, got, want, err)
		}
	}
}

// grantFlush follows the recipe for Laravel's cache.
func grantFlush(t *testing.T, d *deployment, laravel *application) {
	page, _ := laravel.users[0].Get("clear")
	if page == "cleared" {
		t.Error("Laravel clears its cache without the grant")
	}
	d.grantAsInGuide("Laravel")
}

// grantAsInGuide edits the ACL file as a recipe says. The nodes read their folders in place, so nothing has to be installed.
func (d *deployment) grantAsInGuide(section string) {
	d.shell(inGuide(d.t, section, `(?m)^    (sed .*)`)[0])
	d.shell("holdfast init --out shop")
	suite.MustDo(d.t, d.operator, "ACL", "LOAD")
}

// With the grants of both recipes, the application can flush the databases of their caches, and no other.
func TestFlushGrants(t *testing.T) {
	d := deploy(t)
	d.grantAsInGuide("Laravel")
	d.grantAsInGuide("WordPress")
	caches := []string{inGuide(t, "Laravel", `'cache' => .*'database' => (\d+)`)[0], inGuide(t, "WordPress", `'WP_REDIS_DATABASE', (\d+)`)[0]}
	conn := suite.DialNode(t, d.agent)
	for _, db := range []string{"0", "1", "2", "3"} {
		suite.Do(t, conn, "SELECT", db)
		_, err := conn.Do("FLUSHDB")
		if (err == nil) != slices.Contains(caches, db) {
			t.Errorf("FLUSHDB in database %s: %v", db, err)
		}
	}
}

func checkCache(t *testing.T, a *application) {
	t.Logf("%s clears its cache", a.name)
	user := a.users[0]
	shows(t, user, "cached?word=old", "old")
	shows(t, user, "cached?word=new", "old")
	shows(t, user, "clear", "cleared")
	shows(t, user, "cached?word=new", "new")
	shows(t, user, "", "ada ")
}

func checkEvents(t *testing.T, spring *application) {
	spring.logIn(t).LogOut(t)
	shows(t, spring.logIn(t), "expire", "expiring")
	shows(t, spring.users[0], "events", "SessionCreatedEvent SessionDeletedEvent SessionExpiredEvent")
}

// shows waits until a page begins with a text, because Spring clears its cache and gets its events in the background. No page may fail.
func shows(t *testing.T, user *suite.Visitor, path, want string) {
	t.Helper()
	wait.For(t, func() error {
		page, err := user.Get(path)
		if err != nil {
			return wait.GiveUp(fmt.Errorf("/%s: %w", path, err))
		}
		if !strings.HasPrefix(page, want) {
			return fmt.Errorf("/%s shows %.200q, want %q", path, page, want)
		}
		return nil
	})
}
