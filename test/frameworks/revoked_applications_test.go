//go:build long

package frameworks

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"holdfast/cluster/health"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// webPassword is the password of every webAccount.
const webPassword = "analytical-engine-1843"

// webAccount is a user of a webApplication, with the id by which an operator revokes that user.
type webAccount struct{ name, id string }

// webApplication is a complete application that keeps its sessions in Redis, with what its users do.
type webApplication struct {
	name        string
	user, other webAccount
	answers     []string // the flags that an operator adds if `sessions detect --apply` asks
	pages       []string // the paths of ordinary page views
	savingPage  string   // a path whose first request after a login saves the session

	// start serves the application, with both accounts and with its sessions at the store's address. It returns its Unix socket.
	start      func(t *testing.T, store string) string
	logIn      func(b *phpBrowser, name string) error
	logOut     func(*phpBrowser) error
	isLoggedIn func(b *phpBrowser, name string) (bool, error)
}

// After `holdfast sessions detect --apply`, a slow request undoes neither a revoke nor a logout in unmodified applications, and
// the browser then logs in again at the first attempt.
func TestRevokesInApplications(t *testing.T) {
	for _, application := range []webApplication{gitea(), mediaWiki(), roundcube(), lemonLDAP()} {
		t.Run(application.name, func(t *testing.T) {
			s := startWebSite(t, application)
			early, other := s.newLogin(t, s.user), s.newLogin(t, s.other)
			s.protect(t)
			s.browse(t, early)
			s.browse(t, other)
			s.protect(t)
			s.wantQuietStatus(t)

			t.Run("revoke of a login from before the policy", func(t *testing.T) { s.race(t, early, s.revoke) })
			t.Run("revoke", func(t *testing.T) { s.race(t, s.newLogin(t, s.user), s.revoke) })
			t.Run("logout", func(t *testing.T) {
				b := s.newLogin(t, s.user)
				s.race(t, b, func(t *testing.T) { must(t, s.logOut(b)) })
			})
			s.wantLogin(t, "the other user", other, s.other, true)
			s.wantQuietStatus(t)
		})
	}
}

// webSite is a webApplication that reaches a cluster of its own through a saveGate and an agent.
type webSite struct {
	webApplication
	socket string
	gate   *saveGate
	node   *harness.Node
}

func startWebSite(t *testing.T, application webApplication) *webSite {
	c := suite.Start(t)
	gate := startSaveGate(t, suite.StartAgent(t, c, 1).Addr)
	socket := application.start(t, gate.addr)
	awaitSocket(t, socket)
	return &webSite{webApplication: application, socket: socket, gate: gate, node: c.Nodes[0]}
}

func (s *webSite) newLogin(t *testing.T, account webAccount) *phpBrowser {
	t.Helper()
	b := newPHPBrowser(s.socket)
	must(t, s.logIn(b, account.name))
	s.wantLogin(t, "a new browser", b, account, true)
	return b
}

func (s *webSite) wantLogin(t *testing.T, who string, b *phpBrowser, account webAccount, want bool) {
	t.Helper()
	got, err := s.isLoggedIn(b, account.name)
	must(t, err)
	if got != want {
		t.Errorf("%s is logged in: got %v, want %v", who, got, want)
	}
}

func (s *webSite) browse(t *testing.T, b *phpBrowser) {
	for _, path := range slices.Repeat(s.pages, 3) {
		_, err := b.get(path)
		must(t, err)
	}
}

// race ends a browser's login while a request in another tab is about to save the session. A thief has a copy of the cookies,
// which shows a revived session even if a logout deletes the browser's own.
func (s *webSite) race(t *testing.T, b *phpBrowser, end func(*testing.T)) {
	thief, tab := b.clone(), newPHPBrowser(s.socket)
	tab.jar = b.jar
	finish := s.gate.holdSave(t, func() error {
		response, err := tab.client().Get(phpOrigin + s.savingPage)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body) // with any status: an application may notice that the session has gone
		return err
	})
	end(t)
	finish()
	s.wantLogin(t, "after the late save, the thief", thief, s.user, false)
	s.wantLogin(t, "after the late save, the browser", b, s.user, false)

	if err := s.logIn(b, s.user.name); err != nil {
		t.Fatalf("log in again: %v", err)
	}
	s.wantLogin(t, "after its new login, the browser", b, s.user, true)
}

// holdfast runs a tool at the node, and logs its output.
func (s *webSite) holdfast(t *testing.T, arguments ...string) error {
	t.Helper()
	out, err := s.tool(arguments...).CombinedOutput()
	t.Logf("holdfast %q:\n%s", arguments, out)
	if err != nil {
		return fmt.Errorf("holdfast %q: %w", arguments, err)
	}
	return nil
}

func (s *webSite) tool(arguments ...string) *exec.Cmd {
	command := exec.Command(suite.Binary, append(arguments, "--nodes", s.node.Addr)...)
	command.Env = harness.Environment()
	return command
}

// protect runs `holdfast sessions detect --apply`, and returns when the cluster has indexed both users' sessions.
func (s *webSite) protect(t *testing.T) {
	apply := []string{"sessions", "detect", "--apply"}
	if s.holdfast(t, apply...) != nil {
		must(t, s.holdfast(t, append(apply, s.answers...)...))
	}
	for _, account := range []webAccount{s.user, s.other} {
		wait.For(t, func() error {
			count, err := s.node.Do("SESSION", "COUNT", account.id) // fails during the indexing
			if err == nil && count != int64(1) {
				return wait.GiveUp(fmt.Errorf("got %v sessions of the user %s, want 1", count, account.id))
			}
			return err
		})
	}
}

func (s *webSite) revoke(t *testing.T) {
	if err := s.holdfast(t, "sessions", "revoke", s.user.id); err != nil {
		t.Error(err)
	}
}

// wantQuietStatus checks that `holdfast status` has no finding about sessions. A busy machine may cause others.
func (s *webSite) wantQuietStatus(t *testing.T) {
	t.Helper()
	suite.MustDo(t, s.node, "DBSIZE")             // The node has then applied every write.
	out, _ := s.tool("status", "--json").Output() // The exit status is 1 for a critical finding.
	var status struct{ Health health.Verdict }
	must(t, json.Unmarshal(out, &status))
	aboutSessions := regexp.MustCompile(`session|login|policy|revoke|mark`)
	for _, f := range status.Health.Findings {
		if aboutSessions.MatchString(string(f.Cause)) {
			t.Errorf("the status warns of %s: %s %s", f.Cause, f.Summary, f.Remedy)
		}
	}
}
