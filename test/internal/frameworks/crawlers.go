//go:build long

package frameworks

import (
	"encoding/base64"
	"maps"
	"net/url"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// What becomes of a crawler's sessions under ANONYMOUS unread, in the words of the guide's table. The
// table leaves out the usual outcome, evictsUnread.
const (
	evictsUnread = "are evicted"
	readsBack    = "are read back"
	notCreated   = "are not created"
	lacksPrefix  = "have no prefix"
)

const (
	guestRoom    = 40            // maxmemory holds this many of a crawler's sessions
	crawlerPages = 4 * guestRoom // the crawler requests this many pages once memory is full
)

// crawlTarget is an application with a page that saves a guest's session.
type crawlTarget struct {
	application
	way    string // how that page saves the session, if not in the framework's usual way
	recipe string // if set, the shell command that starts the guide's recipe for PHP in place of the application
}

// crawlTargets returns the applications, and common variants of their settings and pages.
func crawlTargets() (targets []crawlTarget) {
	all := append([]application{express}, applications...)
	for _, a := range all {
		targets = append(targets, crawlTarget{application: a})
	}
	variant := func(base, name, way string, env ...string) crawlTarget {
		a := all[slices.IndexFunc(all, func(a application) bool { return a.name == base })]
		a.name, a.env = name, slices.Concat(a.env, env)
		return crawlTarget{application: a, way: way}
	}
	strict := variant("PHP", "PHP, strict mode", "")
	strict.command = php("-d session.use_strict_mode=1 index.php")
	return append(targets,
		variant("Express", "Express, `req.session.save()`", "save"),
		variant("Koa", "Koa, with a prefix", "", "KEY_PREFIX=koa:"),
		strict,
		variant("PHP", "PHP, `session_regenerate_id()`", "regenerate"),
		variant("PHP", "PHP, a second `session_start()`", "reopen"),
		crawlTarget{application: application{name: "PHP, recipe"}, recipe: phpServer + "-c php.ini index.php"},
		crawlTarget{application: application{name: "PHP, recipe for phpredis"}, recipe: phpServer + "-c phpredis.ini phpredis.php"},
		variant("Symfony", "Symfony, use of the session after `save()`", "save"),
		variant("Django", "Django, `session.create()`", "create"),
		variant("Django", "Django, `session.save()`", "save"),
		variant("Django", "Django, `session.cycle_key()`", "cycle_key"),
	)
}

// CheckCrawlers lets a crawler without cookies fill a store through each application, which must stop no login.
// exceptions has the outcome for each application whose guest sessions ANONYMOUS unread does not evict.
func CheckCrawlers(t *testing.T, exceptions map[string]string) {
	unknown := maps.Clone(exceptions)
	for _, target := range crawlTargets() {
		delete(unknown, target.name)
		t.Run(target.name, func(t *testing.T) {
			want, isListed := exceptions[target.name]
			if !isListed {
				want = evictsUnread
			}
			if got := target.startCrawl(t).outcome(); got != want {
				t.Errorf("a crawler's sessions %s, but according to the guide they %s", got, want)
			}
		})
	}
	if len(unknown) > 0 {
		t.Errorf("the guide names applications that are not tested: %v", unknown)
	}
}

// crawl is an application on a cluster of its own.
type crawl struct {
	run
	way         string
	cluster     *harness.Cluster
	failed      int      // the crawler's requests that got an error page
	formCookies []string // the values of the cookies that logins have replaced
}

func (target crawlTarget) startCrawl(t *testing.T) *crawl {
	cluster := suite.Start(t)
	agent := suite.StartAgent(t, cluster, 1)
	c := &crawl{run: run{application: target.application, store: agent}, way: target.way, cluster: cluster}
	port := cluster.Base + 4
	if target.recipe == "" {
		c.site = target.start(t, port, agent)
		return c
	}
	need.Success(t, "php", "--ri", "redis")
	suite.StartFramework(t, "PHP", target.recipe, port, agent.Addr)
	c.site = newSite(t, port)
	c.awaitListener()
	return c
}

// outcome returns what becomes of the crawler's sessions. Where ANONYMOUS unread cannot evict them because they are read
// back, it checks the guide's advice instead.
func (c *crawl) outcome() string {
	idle := c.newBrowser().logIn(user)
	c.newBrowser().logIn(otherUser) // one key may not show where its id begins
	if !c.applyUnread() {
		return lacksPrefix
	}
	shopper := c.openForm("cart", "book")
	shopper.reads()
	keys := c.keyCount()
	c.request(guestRoom)
	if c.failed > 0 {
		c.t.Fatalf("%d of the crawler's pages failed before memory was full", c.failed)
	}
	if c.keyCount() == keys {
		return notCreated
	}
	suite.MustDo(c.t, c.store, "CONFIG", "SET", "maxmemory", c.info(c.store, "memory")["used_memory_dataset"])

	outcome := evictsUnread
	c.request(guestRoom)
	if c.refusals() > 0 && c.evictions() == 0 {
		outcome = readsBack
		c.set("ANONYMOUS", "evict")
	} else if c.refusals() > 0 || c.failed > 0 {
		c.t.Errorf("%d commands got OOM and %d pages failed, although %d keys were evicted", c.refusals(), c.failed, c.evictions())
	}
	c.checkLogins()
	idle.sees(user + " 1")
	if page := shopper.reads(); outcome == evictsUnread && page != ";book;" {
		c.t.Errorf("a guest who had come back sees %q, want the cart", page)
	}
	c.checkSpringCompanions()
	suite.MustDo(c.t, c.store, "SESSION", "CHECK")
	c.t.Logf("the crawler's sessions %s: %d keys evicted, %d left", outcome, c.evictions(), c.keyCount())
	return outcome
}

// applyUnread runs `holdfast sessions detect --apply`, and adds ANONYMOUS unread. It reports whether the sessions have a prefix.
func (c *crawl) applyUnread() bool {
	if out, err := exec.Command(suite.Binary, "sessions", "detect", "--apply", "--nodes", c.store.Addr).CombinedOutput(); err != nil {
		c.t.Fatalf("holdfast sessions detect --apply: %v\n%s", err, out)
	}
	c.set("ANONYMOUS", "unread")
	return c.prefix() != ""
}

// checkLogins has users log in through a form while the crawler replaces all its sessions several times.
func (c *crawl) checkLogins() {
	refusals, evictions, failed := c.refusals(), c.evictions(), c.failed
	const logins, pagesDuringForm = 4, guestRoom / 4
	for range logins {
		c.request(crawlerPages/logins - pagesDuringForm)
		b := c.openForm("message", "token")
		c.request(pagesDuringForm)
		if page := b.reads(); page != ";;token" {
			c.t.Errorf("the session of a login form is lost: the page shows %q", page)
		}
		for _, cookie := range b.client.Jar.Cookies(b.url) {
			c.formCookies = append(c.formCookies, cookie.Value)
		}
		b.logIn(otherUser).sees(otherUser + " 1")
	}
	if c.refusals() > refusals || c.failed > failed {
		c.t.Errorf("%d commands got OOM, and %d of the crawler's pages failed", c.refusals()-refusals, c.failed-failed)
	}
	if evicted := c.evictions() - evictions; evicted < crawlerPages-guestRoom {
		c.t.Errorf("%d keys were evicted for %d pages, so memory was not full", evicted, crawlerPages)
	}
}

// checkSpringCompanions checks that every expires: key and every member of a set of expirations has its session. The
// exception is an id that a login has replaced, which Spring itself leaves in its set.
func (c *crawl) checkSpringCompanions() {
	if c.index == "" {
		return
	}
	const sessions, idLength = "spring:session:sessions:", 36
	expiresKeys := c.list("KEYS", sessions+"expires:*")
	var members []string
	for _, set := range c.list("KEYS", "spring:session:expirations:*") {
		members = append(members, c.list("SMEMBERS", set)...)
	}
	if len(expiresKeys) == 0 || len(members) == 0 {
		c.t.Fatalf("the repository has %d expires: keys and %d members of sets of expirations", len(expiresKeys), len(members))
	}
	for _, companion := range slices.Concat(expiresKeys, members) {
		id := companion[len(companion)-idLength:]
		hasLoggedIn := slices.Contains(c.formCookies, base64.StdEncoding.EncodeToString([]byte(id)))
		if !hasLoggedIn && suite.MustDo(c.t, c.store, "EXISTS", sessions+id) == int64(0) {
			c.t.Errorf("%q is left without its session", companion)
		}
	}
}

// request sends the crawler's requests. Each has a new browser, and so no cookie.
func (c *crawl) request(pages int) {
	for range pages {
		page, err := text(c.newBrowser().send(c.note("message", "token")))
		if err != nil || page != "noted" {
			c.failed++
		}
	}
}

// openForm returns a new browser whose only request has saved a word in its session.
func (c *crawl) openForm(name, word string) *browser {
	b, s := c.newBrowser(), c.note(name, word)
	b.post(s.path, s.form, "noted")
	return b
}

func (c *crawl) note(name, word string) step {
	return step{"/note", url.Values{"name": {name}, "word": {word}, "way": {c.way}}}
}

// reads returns what /page shows of the browser's session.
func (b *browser) reads() string {
	b.t.Helper()
	page, err := text(b.send(pageView))
	if err != nil {
		b.t.Fatalf("GET /page: %v: %.500s", err, page)
	}
	return page
}

// refusals returns the number of OOM replies so far. A page need not show them, because some frameworks ignore a failed save.
func (c *crawl) refusals() (total int) {
	for _, n := range c.cluster.Nodes {
		count, _ := strconv.Atoi(strings.TrimPrefix(c.info(n, "errorstats")["errorstat_OOM"], "count=")) // missing while it is 0
		total += count
	}
	return total
}

func (c *crawl) evictions() int {
	count, err := strconv.Atoi(c.info(c.store, "stats")["evicted_keys"])
	if err != nil {
		c.t.Fatal(err)
	}
	return count
}

func (c *crawl) keyCount() int64 { return suite.MustDo(c.t, c.store, "DBSIZE").(int64) }

func (c *crawl) info(n *harness.Node, section string) map[string]string {
	suite.MustDo(c.t, n, "DBSIZE") // the node has then applied every write
	info, err := n.Info(section)
	if err != nil {
		c.t.Fatal(err)
	}
	return info
}

func (c *crawl) list(command ...string) (texts []string) {
	for _, element := range suite.MustDo(c.t, c.store, command...).([]any) {
		texts = append(texts, element.(string))
	}
	return texts
}
