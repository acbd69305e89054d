package frameworks

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// CheckExpressFlows is CheckOtherFlows for Express, which needs only Node.js.
func CheckExpressFlows(t *testing.T, steps int) {
	checkFlows(t, steps, need.Cases(1, expressApplications...))
}

// CheckOtherFlows sends the same random requests to each application on redis-server and on a cluster, and the responses must be
// equal. Then it adds slow requests at the cluster, and no session that has ended may return. `holdfast sessions detect --apply`
// sets the cluster up, for the application's default prefix and for a random one, which get half of the steps each.
func CheckOtherFlows(t *testing.T, steps int) { checkFlows(t, steps, applications) }

func checkFlows(t *testing.T, steps int, applications []application) {
	seed, c := harness.Seed(t), suite.Start(t)
	t.Logf("HOLDFAST_SEED=%d", seed)
	agent, redis := suite.StartAgent(t, c, 1), suite.StartRedis(t)
	started := 0
	nextPort := func() int { // between those of the nodes and of the agent; PHP's workers are slow to free theirs
		started++
		return c.Base + 4 + started%5
	}
	for i, a := range applications {
		t.Run(a.name, func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, uint64(i)))
			theirs := a.start(t, nextPort(), redis)
			for _, prefix := range []string{"", randomPrefix(dice)} {
				t.Run("prefix="+prefix, func(t *testing.T) {
					deletePolicies(t, agent)
					suite.MustDo(t, agent, "FLUSHALL")
					f := &flow{application: a, t: t, dice: dice, store: agent}
					if prefix != "" {
						f.env = append([]string{"KEY_PREFIX=" + prefix}, a.env...)
					}
					ours := f.start(t, nextPort(), agent)
					r := run{a, ours, agent, c.Nodes[0]}
					r.setUp(prefix)
					f.play(ours, theirs, steps/2)
					r.isCovered()
				})
			}
		})
	}
	suite.Agree(t, c)
}

// randomPrefix returns one or two words, each followed by a separator or by none.
func randomPrefix(dice *rand.Rand) (prefix string) {
	for range 1 + dice.IntN(2) {
		for range 2 + dice.IntN(7) {
			prefix += string(rune('a' + dice.IntN(26)))
		}
		prefix += []string{":", "_", "-", ".", ""}[dice.IntN(5)]
	}
	return prefix
}

func (f *flow) play(ours, theirs *site, steps int) {
	f.compare(ours.newBrowser(), theirs.newBrowser(), steps)
	f.logInAfterEachEnding(ours)
	for i := 0; i < steps/10 && !f.locks; i++ {
		f.race(ours.newBrowser())
	}
	suite.MustDo(f.t, f.store, "SESSION", "CHECK")
}

// CheckLoginThatClears runs an Express application whose login empties the session, and so discards its mark. MARK logout
// drops such a login after a logout, but not the next attempt. The preset drops none.
func CheckLoginThatClears(t *testing.T) {
	c, a := suite.Start(t), expressOwn
	a.logins = "clear"
	f := &flow{application: a, t: t, dice: rand.New(rand.NewPCG(harness.Seed(t), 0)), store: c.Nodes[0]}
	preset := append([]string{"POLICY", "PRESET"}, strings.Fields(a.options)...)
	suite.MustDo(t, f.store, preset...)
	suite.MustDo(t, f.store, "POLICY", "SET", "sess:", "MARK", "logout")
	ours, theirs := a.start(t, c.Base+4, f.store), a.start(t, c.Base+5, suite.StartRedis(t))
	b := ours.newBrowser().logIn(user)
	f.send(b, step{"/logout", url.Values{"way": {"unset"}}})
	for _, want := range []string{"", user} {
		f.send(b, loginAs(user, "clear"))
		if got := f.userOf(b); got != want {
			f.fail("the browser is %q, want %q", got, want)
		}
	}
	suite.MustDo(t, f.store, preset...)
	f.compare(ours.newBrowser(), theirs.newBrowser(), 100)
}

// flow makes the requests of a visitor.
type flow struct {
	application
	t     *testing.T
	dice  *rand.Rand
	store *harness.Node
	sent  []string // the steps so far, for a failure's message
}

type step struct {
	path string
	form url.Values // nil for a GET
}

var pageView = step{path: "/page"}

func (f *flow) pick(words ...string) string { return words[f.dice.IntN(len(words))] }

// ways returns an application's other ways, and its usual one.
func ways(others string) []string { return append(strings.Fields(others), "") }

func (f *flow) login() step { return loginAs(f.pick(user, otherUser), f.pick(ways(f.logins)...)) }

func loginAs(user, way string) step {
	return step{"/", url.Values{"user": {user}, "password": {"secret"}, "way": {way}}}
}

func (f *flow) logout() step { return logoutBy(f.pick(ways(f.logouts)...), f.pick("", "bye")) }

func logoutBy(way, message string) step {
	s := step{"/logout", url.Values{"way": {way}, "word": {message}}}
	if strings.HasPrefix(way, "/") {
		s.path = way
	}
	return s
}

func (f *flow) note() step {
	return step{"/note", url.Values{"name": {f.pick("cart", "message")}, "word": {f.pick("a", "b", "é")}}}
}

func (f *flow) switchUser() step {
	return step{"/switch", url.Values{"user": {f.pick(user, otherUser)}}}
}

// send returns the body of the response, which must have the status 200.
func (f *flow) send(b *browser, s step) string {
	f.t.Helper()
	f.sent = append(f.sent, fmt.Sprint(s.path, " ", s.form.Encode()))
	body, err := text(b.send(s))
	if err != nil {
		f.fail("%v: %.500s", err, body)
	}
	return body
}

func (b *browser) send(s step) (*http.Response, error) {
	if s.form == nil {
		return b.client.Get(b.url.String() + s.path)
	}
	return b.client.PostForm(b.url.String()+s.path, s.form)
}

func (f *flow) fail(format string, args ...any) {
	f.t.Helper()
	f.t.Fatalf("%s\nThe last steps:\n%s", fmt.Sprintf(format, args...), strings.Join(f.sent[max(0, len(f.sent)-12):], "\n"))
}

// userOf returns whom a page view shows as logged in, or "".
func (f *flow) userOf(b *browser) string {
	f.t.Helper()
	user, _, _ := strings.Cut(f.send(b, pageView), ";")
	return user
}

// compare makes no page view of its own accord, since a login must also work right after a logout.
func (f *flow) compare(ours, theirs *browser, steps int) {
	loggedIn := false
	for range steps {
		s := pageView
		switch n := f.dice.IntN(12); {
		case n < 3:
			s, loggedIn = f.login(), true
		case n < 5:
			s, loggedIn = f.logout(), false
		case n < 7 && loggedIn && !f.noSwitch:
			s = f.switchUser()
		case n < 8:
			s = f.note()
		}
		want, err := text(theirs.send(s))
		if got := f.send(ours, s); got != want || err != nil {
			f.fail("the response is %q, and on Redis %.500q, %v", got, want, err)
		}
	}
}

func (f *flow) revoke(b *browser) {
	suite.MustDo(f.t, f.store, "SESSION", "REVOKE", "USER", f.userOf(b))
	f.sent = append(f.sent, "a revoke")
}

// logInAfterEachEnding pairs every way to end a session with every way to log in. The same user returns with the very next
// request, so that no page view has given the browser a new id or a fencing token.
func (f *flow) logInAfterEachEnding(s *site) {
	endings := []func(*browser){f.revoke}
	for _, way := range ways(f.logouts) {
		endings = append(endings, func(b *browser) { f.send(b, logoutBy(way, "")) })
	}
	for _, end := range endings {
		for _, way := range ways(f.logins) {
			b := s.newBrowser()
			f.sent = append(f.sent, "a new browser")
			f.logIn(b, loginAs(user, way))
			end(b)
			f.logIn(b, loginAs(user, way))
		}
	}
}

// race ends a session while slow requests hold it, and lets them save it after some more steps.
func (f *flow) race(b *browser) {
	f.sent = append(f.sent, "a new browser")
	if f.dice.IntN(2) == 0 { // so that the key may have a past
		f.send(b, f.login())
		f.send(b, f.logout())
	}
	f.logIn(b, f.login())
	var finishes []func()
	old := b.clone()
	for range 1 + f.dice.IntN(2) {
		slow, tab := f.note(), b.clone()
		slow.form.Set("slow", "1")
		finishes = append(finishes, tab.beginSlow(func() (*http.Response, error) { return tab.send(slow) }))
	}
	if f.dice.IntN(3) == 0 && !f.noSwitch {
		f.send(b, f.switchUser())
	}
	if f.dice.IntN(3) == 0 {
		f.revoke(b)
	} else {
		f.send(b, f.logout())
	}
	want := ""
	for _, finish := range finishes {
		switch n := f.dice.IntN(4); {
		case n == 0 && want == "":
			want = f.logIn(b, f.login())
		case n == 1:
			f.send(b, f.note())
		}
		finish()
		f.sent = append(f.sent, "a slow request saves")
		if got, other := f.userOf(b), f.userOf(old.clone()); got != want || other != "" && other != want {
			f.fail("the browser is %q and the old cookie %q, want %q", got, other, want)
		}
	}
	f.logIn(b, f.login())
}

// logIn returns the user, who must be logged in at the first attempt.
func (f *flow) logIn(b *browser, s step) string {
	f.t.Helper()
	f.send(b, s)
	if got := f.userOf(b); got != s.form.Get("user") {
		f.fail("after the login the browser is %q", got)
	}
	return s.form.Get("user")
}
