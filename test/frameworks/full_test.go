//go:build long

package frameworks

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// useFullStore has the users of all recipes with a preset meet maxmemory under ANONYMOUS unread. Fastify gets a cluster of
// its own, because it has the key prefix of Express.
func useFullStore(t *testing.T) {
	var fastify, others []recipe
	for _, r := range allRecipes {
		switch r.name {
		case "ASP.NET Core":
		case "Fastify":
			fastify = append(fastify, r)
		default:
			others = append(others, r)
		}
	}
	t.Run("Fastify", func(t *testing.T) { meetLimit(t, fastify) })
	t.Run("others", func(t *testing.T) { meetLimit(t, others) })
}

func meetLimit(t *testing.T, recipes []recipe) {
	d := deploy(t)
	var s site
	for _, r := range recipes {
		s = append(s, r.start(t, d.agent.Addr, 2))
	}
	d.shell("holdfast sessions detect --apply --config shop/operator/cluster.conf")
	for _, stats := range suite.MustDo(t, d.operator, "SESSION", "STATS").([]any) {
		suite.MustDo(t, d.operator, "POLICY", "SET", stats.([]any)[1].(string), "ANONYMOUS", "unread")
	}

	t.Run("of a crawler's sessions", func(t *testing.T) {
		suite.MustDo(t, d.operator, "CONFIG", "SET", "maxmemory", "4mb")
		for _, a := range s {
			for _, request := range requests {
				d.crawl(t)
				send := request.prepare(t, a)
				d.crawl(t)
				o := send()
				if err := errors.Join(o.err, o.violation()); err != nil {
					t.Errorf("%s of %s: %v", request.name, a.name, err)
				}
			}
			if loggedIn, err := isLoggedIn(a.users[0]); !loggedIn {
				t.Errorf("an idle user of %s was logged out: %v", a.name, err)
			}
		}
	})
	t.Run("with nothing to evict", func(t *testing.T) { s.logOutAtLimit(t, d) })
}

// crawl stores unread sessions under the prefix of Express until one of them has evicted another. Every application must make room
// among them, whatever its own prefix. TestCrawlers has the sessions that each framework creates itself.
func (d *deployment) crawl(t *testing.T) {
	evicted := func() string {
		info, err := d.operator.Info("stats")
		must(t, err)
		return info["evicted_keys"]
	}
	guest := `{"cookie":{"originalMaxAge":null},"data":"` + strings.Repeat("x", 10_000) + `"}`
	for before := evicted(); evicted() == before; d.guests++ {
		suite.MustDo(t, d.operator, "SET", fmt.Sprintf("sess:%032d", d.guests), guest)
	}
}

// logOutAtLimit checks that each kind of logout ends its login in the store, even if the page then fails for lack of room for the next
// anonymous session.
func (s site) logOutAtLimit(t *testing.T, d *deployment) {
	for _, policy := range suite.MustDo(t, d.operator, "POLICY", "LIST").([]any) {
		if words := policy.([]any); words[1] == "anonymous" {
			suite.MustDo(t, d.operator, "POLICY", "SET", words[0].(string), "ANONYMOUS", "keep")
		}
	}
	for _, a := range s {
		for name, send := range map[string]logout{"logout": logOut, "logout that keeps the session": unsetUser} {
			suite.MustDo(t, d.operator, "CONFIG", "SET", "maxmemory", "0")
			user := a.logIn(t)
			oldCookie := user.Copy()
			suite.MustDo(t, d.operator, "CONFIG", "SET", "maxmemory", "3800kb")
			awaitRefusal(t, d.agent.Addr, "OOM")
			failure := send(a, user)
			suite.MustDo(t, d.operator, "CONFIG", "SET", "maxmemory", "0")
			d.releaseLocks()
			if loggedIn, err := isLoggedIn(oldCookie); loggedIn || err != nil {
				t.Errorf("%s of %s: the login has not ended: %v, %v", name, a.name, failure, err)
			}
			if failure != nil {
				t.Logf("%s of %s ends the login, but shows an error page", name, a.name)
			}
		}
	}
}
