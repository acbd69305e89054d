//go:build long

package frameworks

import (
	"fmt"
	"net"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// poolSizes has the connections of the smallest pool of each section of the guide. The other sections' clients share one
// connection among all pages, or open one for each of the server's workers.
var poolSizes = map[string]int{
	"Django":  50,
	"Flask":   50,
	"aiohttp": 50,
	"Go":      10 * runtime.GOMAXPROCS(0),
	"gorilla": 50,
	"Rails":   5,
}

const (
	pauseLength  = 8 * time.Second
	longestPause = 10 * time.Second // that the guide allows

	pagesWithoutPool = 150
	pagesOfPHP       = 24 // each takes a process
)

var phpWorkers = regexp.MustCompile(`PHP_CLI_SERVER_WORKERS=\d+`)

// With its required lines, each recipe serves all pages that wait through a pause, even if they far outnumber its connections.
func TestPagesWaitThroughPause(t *testing.T) {
	for _, r := range requiredRecipes {
		t.Run(r.name, func(t *testing.T) {
			d := deploy(t)
			c := newCrowd(t, d, r)
			untilPauseCounts(t, func() error { return c.waitThroughPause(t) })
		})
	}
}

// untilPauseCounts repeats a check while it returns an error, which says that its pause proves nothing. A busy machine can
// prolong a pause, or keep pages from arriving in time.
func untilPauseCounts(t *testing.T, check func() error) {
	const attempts = 5
	for range attempts {
		err := check()
		if err == nil || t.Failed() {
			return
		}
		t.Logf("this pause does not count: %v", err)
	}
	t.Fatalf("none of %d pauses has counted", attempts)
}

// crowd is the users of an application, who all request a page during a pause.
type crowd struct {
	*application
	store *deployment
	pool  int // its entry in poolSizes, or 0
	pages int
	batch int // how many requests the server may be sent before it has read them
}

func newCrowd(t *testing.T, store *deployment, r recipe) *crowd {
	c := &crowd{store: store, pool: poolSizes[r.section()], pages: pagesWithoutPool, batch: 10}
	switch {
	case c.pool > 0:
		c.pages = 3 * c.pool
	case phpWorkers.MatchString(r.run):
		c.pages = pagesOfPHP
		c.batch = 1 // A worker accepts all that are there, and then serves one at a time.
		r.run = phpWorkers.ReplaceAllString(r.run, fmt.Sprint("PHP_CLI_SERVER_WORKERS=", c.pages))
	}
	c.application = r.start(t, store.agent.Addr, 0)
	return c
}

// waitThroughPause fails the test if a user notices more than a delay. It returns an error if the pause was not as intended.
func (c *crowd) waitThroughPause(t *testing.T) error {
	c.users = nil
	for range c.pages {
		c.users = append(c.users, c.logIn(t)) // one at a time, so that a pool opens most of its connections during the pause
	}

	var pages sync.WaitGroup
	defer pages.Wait()
	p := beginPause(t, c.store)
	for i, user := range c.users {
		pages.Go(user.Visit)
		if (i+1)%c.batch == 0 {
			c.awaitRequests(t, i+1, p.end)
		}
	}
	time.Sleep(time.Until(p.end) - time.Second/4)
	waiting := requestsInProgress(t, c.port)
	connections := c.connections(t)
	length, err := p.finish(t)
	pages.Wait()
	if err != nil {
		return err
	}

	t.Logf("%d of %d pages waited on %d connections through a pause of %v, and all had ended after %v",
		waiting, c.pages, connections, length.Round(time.Millisecond), time.Since(p.begun).Round(time.Millisecond))
	c.checkServed(t, "in the pause")
	for _, user := range c.users {
		user.Visit()
	}
	c.checkServed(t, "after the pause")

	if waiting < c.pages {
		return fmt.Errorf("the server had admitted only %d of %d pages", waiting, c.pages)
	}
	if c.pool > 0 && (connections < c.pool || connections >= c.pages) {
		return fmt.Errorf("%d pages had %d connections, which does not fit a pool of %d", c.pages, connections, c.pool)
	}
	return nil
}

// awaitRequests returns when the server works on a number of requests, or else after a second or at a deadline.
func (c *crowd) awaitRequests(t *testing.T, count int, deadline time.Time) {
	for begun := time.Now(); time.Since(begun) < time.Second && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
		if requestsInProgress(t, c.port) >= count {
			return
		}
	}
}

// connections returns how many connections the application has to its agent during a pause.
func (c *crowd) connections(t *testing.T) int {
	_, port, err := net.SplitHostPort(c.store.agent.Addr)
	must(t, err)
	number, err := strconv.Atoi(port)
	must(t, err)
	const ofPause = 1
	return len(acceptedSockets(t, number)) - ofPause
}

// checkServed checks that each user has got one page since the last call, and that it has kept the changes of the earlier ones.
func (c *crowd) checkServed(t *testing.T, when string) {
	var seen suite.Tally
	for _, user := range c.users {
		seen.Add(user.TakeTally())
	}
	if seen.Served != c.pages || seen.Unsaved > 0 {
		t.Errorf("%s, %d of %d pages were served, %d asked for a login, %d showed a lost change, and %d failed: %q",
			when, seen.Served, c.pages, seen.Anonymous, seen.Unsaved, len(seen.Failed), seen.Failed[:min(3, len(seen.Failed))])
	}
}

// pause is a time in which all nodes are frozen. A write through the applications' agent measures it.
type pause struct {
	store      *deployment
	begun, end time.Time
	probe      *harness.Conn
}

func beginPause(t *testing.T, store *deployment) *pause {
	probe, err := store.agent.Dial()
	must(t, err)
	must(t, probe.SetDeadline(time.Now().Add(wait.Timeout)))
	for _, n := range store.Nodes {
		must(t, n.Pause())
	}
	begun := time.Now()
	must(t, probe.Send("SET", "probe", "1"))
	return &pause{store: store, begun: begun, end: begun.Add(pauseLength), probe: probe}
}

// finish resumes the nodes at p.end, and returns how long the write has waited. It is an error if that was too long.
func (p *pause) finish(t *testing.T) (time.Duration, error) {
	defer p.probe.Close()
	time.Sleep(time.Until(p.end))
	for _, n := range p.store.Nodes {
		must(t, n.Resume())
	}
	_, err := p.probe.Receive()
	length := time.Since(p.begun)
	must(t, p.store.agent.WaitServing(wait.Timeout))
	if err != nil || length > longestPause-time.Second/2 { // The pages' commands need a moment too.
		return length, fmt.Errorf("it lasted for %v: %v", length, err)
	}
	return length, nil
}
