//go:build long

package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const (
	crawledMemory = "2000000" // maxmemory
	crawledRoom   = 1700      // about as many of the crawler's sessions fit into it
)

// Release 0.5.0 sets ANONYMOUS evict. While a crawler keeps its cluster full, the nodes are upgraded, which narrows the
// policy. Every login works, and nobody is logged out.
func TestUpgradeWhileCrawlerFillsMemory(t *testing.T) {
	t.Parallel()
	old := format7.binary(t) // the last release whose --apply sets that policy
	s := startCrawledSite(t, old)
	s.check(s.logIn(0))
	s.check(s.logIn(0))
	s.apply(old)
	s.hasPolicy("anonymous evict")
	s.do("CONFIG", "SET", "maxmemory", crawledMemory)
	s.turnMemoryOver(2)
	s.addUnseenLogin()

	for _, n := range s.Nodes {
		s.duringLogins(func() {
			s.check(n.Stop())
			n.SetBinary(suite.Binary)
			s.check(s.Start())
		})
	}
	s.duringLogins(func() { finishUpgrade(t, s.Cluster) })
	s.addUnseenLogin()
	s.hasPolicy("anonymous unread")
	awaitAnswer(t, s.Nodes[0], "upgrade", 0, "POLICY DEL sess: ANONYMOUS", "POLICY DEL sess: TOUCH")
	s.apply(suite.Binary)
	s.hasPolicy("mark login")

	// The form outlasts more sessions than were created since the upgrade, so those of the release must be evictable too.
	s.check(s.logIn(crawledRoom / 2))
	s.turnMemoryOver(4)
	s.check(s.visit(s.unseen))
	s.check(s.visit(s.users))
	s.do("SESSION", "CHECK")
	suite.Agree(t, s.Cluster)
	t.Logf("%d logins, %d keys evicted", len(s.users), s.evictions())
}

// crawledSite is a cluster with the sessions of an Express application, which uses one connection to an agent.
type crawledSite struct {
	*harness.Cluster
	t      *testing.T
	agent  *harness.Node
	app    *harness.Conn
	ids    int      // how many session ids are taken
	users  []string // the keys of the logins that the policy recognizes
	unseen []string // the keys of the logins that it cannot see
}

func startCrawledSite(t *testing.T, binary string) *crawledSite {
	flags := []string{"--election-timeout", "2s"} // for the reason in startReleased
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir(), Flags: flags})
	s := &crawledSite{Cluster: c, t: t}
	s.check(err)
	suite.EndsWith(t, c)
	s.check(c.Start())
	s.agent = suite.StartAgent(t, c, 1)
	s.app = suite.DialNode(t, s.agent)
	return s
}

// duringLogins runs an operator's step while users log in, and while those with an unseen login keep browsing. The number of
// logins is bounded, so that a slow step cannot fill the memory with users.
func (s *crawledSite) duringLogins(step func()) {
	const fewest, most, crawledPerLogin = 10, 150, 2
	stepDone, result := make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		for i := 0; err == nil && i < most && (i < fewest || !isClosed(stepDone)); i++ {
			err = errors.Join(s.logIn(crawledPerLogin), s.visit(s.unseen))
		}
		result <- err
	}()
	step()
	close(stepDone)
	s.check(<-result)
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// turnMemoryOver has users log in until the crawler has created some multiple of the sessions that fit.
func (s *crawledSite) turnMemoryOver(times int) {
	const crawledPerLogin = 200
	before := s.evictions()
	for range times * crawledRoom / crawledPerLogin {
		s.check(s.logIn(crawledPerLogin))
	}
	if evicted := s.evictions() - before; evicted < (times-1)*crawledRoom*9/10 {
		s.t.Fatalf("only %d keys were evicted, so memory is not full", evicted)
	}
}

// logIn opens a form, lets the crawler create some sessions, and submits the form, which gives the session a new id.
func (s *crawledSite) logIn(crawled int) error {
	form, login := s.newKey(), s.newKey()
	if err := s.send(saveSession(form, `"csrf":"token"`)); err != nil {
		return fmt.Errorf("open a form: %w", err)
	}
	if err := s.crawl(crawled); err != nil {
		return err
	}
	if err := s.visit([]string{form}); err != nil {
		return fmt.Errorf("submit a form: %w", err)
	}
	user := fmt.Sprintf(`"passport":{"user":"user%d"}`, len(s.users))
	if err := s.send([]string{"DEL", form}, saveSession(login, user)); err != nil {
		return fmt.Errorf("save a login: %w", err)
	}
	s.users = append(s.users, login)
	return s.visit([]string{login})
}

// addUnseenLogin logs in a customer, whom the session names outside the policy's path.
func (s *crawledSite) addUnseenLogin() {
	key := s.newKey()
	s.check(s.send(saveSession(key, `"checkout":{"buyer":"ada"}`)))
	s.check(s.send([]string{"GET", key}, saveSession(key, `"checkout":{"buyer":"ada","step":2}`)))
	s.unseen = append(s.unseen, key)
}

// crawl creates sessions that nobody reads.
func (s *crawledSite) crawl(sessions int) error {
	var commands [][]string
	for range sessions {
		commands = append(commands, saveSession(s.newKey(), `"seen":"`+strings.Repeat("x", 900)+`"`))
	}
	if err := s.send(commands...); err != nil {
		return fmt.Errorf("crawl: %w", err)
	}
	return nil
}

// visit reads sessions, each of which must exist.
func (s *crawledSite) visit(keys []string) error {
	for _, key := range keys {
		value, err := s.app.Do("GET", key)
		if err != nil || value == nil {
			return errors.Join(fmt.Errorf("the session %s was not found", key), err)
		}
	}
	return nil
}

// send returns the first error among the replies to a pipeline.
func (s *crawledSite) send(commands ...[]string) error {
	replies, err := s.app.Pipeline(commands...)
	for _, reply := range replies {
		if failure, failed := reply.(harness.Error); failed {
			return failure
		}
	}
	return err
}

func saveSession(key, entries string) []string {
	return []string{"SET", key, `{"cookie":{"originalMaxAge":86400000,"path":"/"},` + entries + "}", "EX", "86400"}
}

func (s *crawledSite) newKey() string {
	s.ids++
	return fmt.Sprintf("sess:%032d", s.ids)
}

func (s *crawledSite) apply(binary string) string {
	out, err := exec.Command(binary, "sessions", "detect", "--apply", "--nodes", s.agent.Addr).CombinedOutput()
	if err != nil {
		s.t.Fatalf("holdfast sessions detect --apply: %v\n%s", err, out)
	}
	return string(out)
}

func (s *crawledSite) hasPolicy(policy string) {
	s.t.Helper()
	if policies := fmt.Sprint(s.do("POLICY", "LIST")); !strings.Contains(policies, "[sess: "+policy+"]") {
		s.t.Fatalf("got the policies %s, want %s", policies, policy)
	}
}

func (s *crawledSite) evictions() int {
	s.do("DBSIZE") // the agent's node has then applied every write
	info, err := s.agent.Info("stats")
	s.check(err)
	count, err := strconv.Atoi(info["evicted_keys"])
	s.check(err)
	return count
}

func (s *crawledSite) do(command ...string) any {
	s.t.Helper()
	return suite.MustDo(s.t, s.agent, command...)
}

func (s *crawledSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
