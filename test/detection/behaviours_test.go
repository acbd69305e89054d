package detection

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/internal/detect"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

var behaviours = flag.Int("behaviours", need.Count(60, 3000), "how many applications TestGeneratedBehaviours generates")

// Each generated application runs beside a plain store, first with ordinary traffic and `sessions detect --apply`, and then with
// overlapping requests, shared computers, changes of password and a thief.
//
// A login that works at the plain store must work here, unless it overlaps a revoke. A revoke must be final, or have said that it
// may not be. If the application keeps the mark, it must be final without a warning, so always warning does not pass.
//
// To repeat one application, set TEST_RUN_SEED and run its subtest.
func TestGeneratedBehaviours(t *testing.T) {
	seed := need.Seed(t)
	var counts revokeCounts
	for i := range *behaviours {
		t.Run(fmt.Sprintf("%05d", i), func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, uint64(i)))
			b := newBehaviour(dice)
			r := behaviourRun{t: t, dice: dice, counts: &counts}
			for _, s := range []*site{&r.here, &r.plain} {
				*s = site{b, store{conversation.NewMachine()}, rand.New(rand.NewPCG(seed, 0))}
			}
			r.setUp()
			episodes := []func(){r.theft, r.theft, r.theft, r.sharedComputer, r.passwordChange, r.slowLogout, r.overlappingLogin}
			for range 20 {
				episodes[dice.IntN(len(episodes))]()
			}
			if reply := r.here.store.in("0", "SESSION", "CHECK"); reply.Kind == '-' {
				t.Error(reply.Text)
			}
		})
	}
	t.Logf("of %d revokes with a thief, %d were final, and %d had a warning", counts.all, counts.final, counts.warned)
}

type revokeCounts struct{ all, final, warned int }

type behaviourRun struct {
	t           *testing.T
	dice        *rand.Rand
	here, plain site
	counts      *revokeCounts
	users       int
}

// computer is a browser at each of the two sites.
type computer struct{ here, plain browser }

func (r *behaviourRun) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s\n%+v\n%v\n%+v", fmt.Sprintf(format, args...), r.here.behaviour, r.here.store.policies(), r.here.store.PrefixStats())
}

func (r *behaviourRun) newUser() string {
	r.users++
	return fmt.Sprint(4710 + r.users)
}

// begin starts a request at both sites, and sends some of its commands. It returns the function that finishes them.
func (r *behaviourRun) begin(c *computer, commands int, action func(*request) *request) (finish func()) {
	here, plain := action(r.here.begin(&c.here)), action(r.plain.begin(&c.plain))
	commands = min(commands, len(here.commands)-1)
	here.advance(commands)
	plain.advance(commands)
	return func() {
		here.finish()
		plain.finish()
	}
}

func (r *behaviourRun) do(c *computer, action func(*request) *request) { r.begin(c, 0, action)() }

func as(user string) func(*request) *request {
	return func(q *request) *request { return q.logIn(user) }
}

func impersonating(user string) func(*request) *request {
	return func(q *request) *request { return q.impersonate(user) }
}

func (r *behaviourRun) userOf(c *computer) string { return r.here.begin(&c.here).user }

// logIn requires that a login works at the first attempt, if it does at the plain store.
func (r *behaviourRun) logIn(c *computer, user string) *computer {
	r.t.Helper()
	if r.dice.IntN(2) == 0 && r.userOf(c) == "" {
		r.do(c, (*request).view)
	}
	r.do(c, as(user))
	if r.plain.begin(&c.plain).user == user && r.userOf(c) != user {
		r.fail("the login of %s works only at the plain store", user)
	}
	return c
}

// setUp has the operator run --apply after the first logins, and again for as long as the status has a command.
func (r *behaviourRun) setUp() {
	first := []string{r.newUser(), r.newUser()}
	for _, user := range first {
		r.logIn(new(computer), user)
	}
	for round := 0; ; round++ {
		plan := r.here.store.plan(detect.Answers{Prefix: new(sitePrefix), Users: first}, nil)
		if len(plan.Applications) != 1 || plan.Applications[0].Blocks() || round > 5 {
			r.fail("the plan of round %d has the issues %v", round, allIssues(plan))
		}
		a := plan.Applications[0]
		if a.Command == nil {
			return
		}
		hasCommand := func(g detect.Gap) bool { return strings.Contains(g.Remedy, a.Command.String()) }
		if round > 0 && !slices.ContainsFunc(r.here.store.AuditSessions("").Gaps, hasCommand) {
			r.fail("the status lacks %s", a.Command)
		}
		if reply := r.here.store.apply(a); reply.Text != "OK" {
			r.fail("%s: %s", a.Command, reply.Text)
		}
		for range 4 {
			r.ordinaryVisit()
		}
	}
}

func (r *behaviourRun) ordinaryVisit() {
	user := r.newUser()
	c := r.logIn(new(computer), user)
	for _, action := range []func(*request) *request{(*request).view, (*request).view, (*request).view, (*request).changePassword,
		(*request).view, (*request).view, impersonating(r.newUser()), (*request).view, (*request).switchBack, (*request).view} {
		r.do(c, action)
	}
	if r.userOf(c) != user {
		r.fail("an ordinary visit has lost its login")
	}
	r.do(c, (*request).logOut)
}

// revoke ends a user's sessions at both sites, except that of a key, which may be "". It returns what the revoke has said.
func (r *behaviourRun) revoke(user, except string) []detect.Gap {
	said := r.here.store.AuditSessions(user).Gaps
	command := []string{"SESSION", "REVOKE", "USER", user}
	if except != "" {
		command = append(command, "EXCEPT", session.HandleOf([]byte(except)).String())
	}
	r.here.store.in("0", command...)
	for _, key := range r.plain.store.in("0", "KEYS", "*").Items {
		if key.Text != except && r.plain.decode(r.plain.store.in("0", "GET", key.Text).Text)["uid"] == user {
			r.plain.store.in("0", "DEL", key.Text)
		}
	}
	return said
}

// carriesMarks reports whether every request of the application saves back a mark that --apply can place.
func (b behaviour) carriesMarks() bool {
	isPlaceable := b.Unknown == "keeps" || b.Unknown == "moves" || b.Unknown == "keeps inside" && b.Envelope != "zone"
	return isPlaceable && !strings.HasSuffix(b.PasswordChange, "empty") && !strings.HasSuffix(b.Impersonation, "empty")
}

// checkFinal counts a revoke, after which none of some computers should be logged in.
func (r *behaviourRun) checkFinal(what string, said []detect.Gap, computers ...*computer) {
	r.t.Helper()
	isFinal := !slices.ContainsFunc(computers, func(c *computer) bool { return r.userOf(c) != "" })
	r.counts.all++
	if isFinal {
		r.counts.final++
	}
	warns := slices.ContainsFunc(said, func(g detect.Gap) bool { return !g.IsNote })
	if warns {
		r.counts.warned++
	}
	if !isFinal && said == nil || r.here.carriesMarks() && (!isFinal || warns) {
		r.fail("%s: the revoke is final: %v, and has said %v", what, isFinal, said)
	}
}

// theft revokes a user while a thief's request runs.
func (r *behaviourRun) theft() {
	user := r.newUser()
	victim := r.logIn(new(computer), user)
	thief := new(*victim)
	actions := map[string]func(*request) *request{
		"view": (*request).view, "change": (*request).changePassword, "impersonate": impersonating(r.newUser()), "switch back": (*request).switchBack}
	before, slow := oneOf(r.dice, "view", "change", "impersonate"), oneOf(r.dice, "view", "change", "impersonate")
	if before == "impersonate" {
		slow = oneOf(r.dice, "view", "switch back")
	}
	r.do(thief, actions[before])
	finish := r.begin(thief, r.dice.IntN(4), actions[slow])
	said := r.revoke(user, "")
	other := new(computer)
	if r.dice.IntN(3) == 0 {
		r.logIn(other, user)
	}
	finish()
	r.checkFinal(before+", and slowly "+slow, said, victim, thief)
	r.logIn(victim, user)
	r.do(victim, (*request).changePassword)
	if r.userOf(victim) != user {
		r.fail("the login after a revoke has not lasted")
	}
}

// sharedComputer revokes a user who has logged out, while the next person looks at that user's profile.
func (r *behaviourRun) sharedComputer() {
	first, next := r.newUser(), r.newUser()
	c := r.logIn(new(computer), first)
	r.do(c, (*request).logOut)
	r.do(c, func(q *request) *request {
		q.own["viewing"] = first
		return q.save()
	})
	r.logIn(c, next)
	finish := r.begin(c, r.dice.IntN(4), (*request).changePassword)
	r.revoke(first, "")
	finish()
	if r.userOf(c) != next {
		r.fail("a revoke has logged out the next person")
	}
	r.do(c, (*request).logOut)
	r.logIn(c, first)
}

// passwordChange keeps the session that changes the password, whether its request revokes the others early or late.
func (r *behaviourRun) passwordChange() {
	user := r.newUser()
	owner, thief := r.logIn(new(computer), user), r.logIn(new(computer), user)
	finishThief := r.begin(thief, r.dice.IntN(4), (*request).changePassword)
	kept, sent := owner.here.cookie, r.dice.IntN(6)
	change := r.here.begin(&owner.here).changePassword()
	if sent > 0 {
		kept = change.id
		sent--
	}
	if (r.here.PasswordChange == "rename" || r.here.Placeholder) && kept != owner.here.cookie { // it knows its new id once it needs the old key no more
		sent = max(sent, len(change.commands)-1)
	}
	change.advance(sent)
	said := r.revoke(user, sitePrefix+kept)
	change.finish()
	finishThief()
	r.do(owner, (*request).changePassword)
	if r.userOf(owner) != user {
		r.fail("the kept session has ended, with a revoke after %d commands", sent)
	}
	r.checkFinal("a change of password", said, thief)
}

// slowLogout logs a user out while a page is being viewed.
func (r *behaviourRun) slowLogout() {
	user := r.newUser()
	c := r.logIn(new(computer), user)
	tab := new(*c)
	finish := r.begin(tab, 0, (*request).view)
	r.do(c, (*request).logOut)
	finish()
	if r.userOf(tab) != "" && r.here.store.AuditSessions("").Gaps == nil {
		r.fail("a slow request has undone a logout, and the status is silent")
	}
	r.logIn(c, user)
}

// overlappingLogin revokes a user who is just logging in again.
func (r *behaviourRun) overlappingLogin() {
	user := r.newUser()
	c := r.logIn(new(computer), user)
	finish := r.begin(c, r.dice.IntN(4), as(user))
	r.revoke(user, "")
	finish()
	r.logIn(c, user)
}
