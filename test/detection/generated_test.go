package detection

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"holdfast/internal/detect"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

var applications = flag.Int("applications", need.Count(2*len(stacks), 10_000), "how many applications TestGeneratedApplications generates")

// The outcomes of an application, and the violations that fail the test.
const (
	exact     = "exact"
	warned    = "not exact, with an issue"
	encrypted = "encrypted"

	harmed    = "violation: another key does not behave as without policies"
	silent    = "violation: a revoke is wrong without an issue"
	unhelpful = "violation: a plain application is not simply protected"
	undone    = "violation: a late write has undone a logout"
	lockedOut = "violation: a login is dropped"
	untrue    = "violation: an issue is not true"
	refused   = "violation: a step is refused"
)

// A generated application has its first logins when the operator runs `sessions detect --apply`, and then more users and keys
// arrive, and the application may change. Whenever the plan, the status or a revoke has an issue, the operator answers it with
// the prefix or the id of a login. In the end each person is revoked.
//
// A revoke must end exactly one person's sessions, or have an issue. Each issue must be true, and other keys must behave as
// without policies. A plain application of a known framework must need no answer, so always asking does not pass.
//
// To repeat one application, set TEST_RUN_SEED and run its subtest.
func TestGeneratedApplications(t *testing.T) {
	seed := need.Seed(t)
	counts := map[string]int{}
	for i := range *applications {
		a := generate(seed, i)
		t.Run(fmt.Sprintf("%05d-%s", i, a.name), func(t *testing.T) {
			r := applicationRun{generatedApp: a, t: t, store: store{conversation.NewMachine()}, bare: store{conversation.NewMachine()},
				told: map[*detect.Code]bool{}}
			outcome := r.run()
			counts[outcome]++
			if outcome != exact && outcome != encrypted {
				t.Logf("%s: %q", outcome, a.traits)
			}
		})
	}
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%s: %d", outcome, counts[outcome])
	}
	decodable := counts[exact] + counts[warned] + counts[silent]
	if decodable >= 500 && 100*counts[exact] < 95*decodable {
		t.Errorf("%d of %d decodable applications are exactly protected, want 95 %%", counts[exact], decodable)
	}
}

type applicationRun struct {
	*generatedApp
	t           *testing.T
	store, bare store // bare has only the neighbours, and no policy
	stored      []storedSession
	neighbours  []neighbour

	questions  int                   // how often the operator had to answer
	told       map[*detect.Code]bool // the issues of all plans
	failed     bool                  // the last --apply has failed
	transcript []string
}

func (r *applicationRun) run() (outcome string) {
	defer func() {
		if r.t.Failed() || testing.Verbose() && outcome == warned {
			first := r.early.sessions[0]
			r.t.Logf("traits: %q\nthe first session: %s {%s}\n%s", r.traits, first.key, first.entries, strings.Join(r.transcript, "\n"))
		}
	}()
	r.add(r.early)
	r.protect(false)
	r.add(r.late)
	r.compareNeighbours(r.neighbours, neighbour.use)
	if r.failed || r.warns("") {
		r.protect(false)
	}
	if r.sealed {
		if !r.failed || len(r.store.PrefixStats()) > 0 {
			r.violate(harmed, "encrypted sessions have a policy, or --apply has succeeded")
		}
		return encrypted
	}
	outcome = r.revokePeople()
	if r.plain && !r.isUnknown && (outcome != exact || r.questions > 0 || r.failed) {
		r.violate(unhelpful, "%s after %d questions", outcome, r.questions)
	}
	if outcome == exact {
		r.checkLogins()
	}
	r.store.in("0", "SESSION", "REVOKEALL")
	r.compareNeighbours(r.neighbours, neighbour.inspect)
	return outcome
}

func (r *applicationRun) add(p phase) {
	for _, s := range p.sessions {
		r.store.run(r.save(s))
	}
	r.stored = append(r.stored, p.sessions...)
	r.neighbours = append(r.neighbours, p.neighbours...)
	r.compareNeighbours(p.neighbours, neighbour.create)
}

// warns reports whether the status, or a revoke of a user, says that it may not be exact.
func (r *applicationRun) warns(user string) bool {
	audit := r.store.AuditSessions(user)
	for _, gap := range audit.Gaps {
		if !gap.NeedsBlock {
			r.note("the audit of %q: %s: %s", user, gap.Code.Name, gap)
		}
		r.checkCode(gap.Code, true)
	}
	isWarning := func(gap detect.Gap) bool { return !gap.NeedsBlock && gap.Code != detect.MayHoldID }
	return slices.ContainsFunc(audit.Gaps, isWarning) || r.store.Counts().Sessions.Unreadable > 0
}

// revokePeople revokes each person in turn, and returns the worst outcome. The first warning makes the operator run --apply again.
func (r *applicationRun) revokePeople() string {
	if slices.ContainsFunc(r.people, func(p *person) bool { return slices.ContainsFunc(r.namesOf(p), r.warns) }) {
		r.protect(true)
	}
	outcome := exact
	for _, p := range r.people {
		hasIssue := len(r.store.PrefixStats()) == 0 && r.failed
		for _, name := range r.namesOf(p) {
			hasIssue = r.warns(name) || hasIssue || len(r.store.prefixesOf(name)) > 1 // a revoke names the applications
			r.store.in("0", "SESSION", "REVOKE", "USER", name)
		}
		var alive []storedSession
		for _, s := range r.stored {
			state, _ := r.store.explain(s)
			if state != "missing" {
				alive = append(alive, s)
			}
			if (state == "missing") == (s.owner == p) {
				continue
			}
			outcome = warned
			// A plan may have said that the status cannot see other prefixes, or that two kinds of login can share an id.
			wasTold := state == "other" && (r.told[detect.NoSignature] || r.failed) || state == "missing" && r.told[detect.EqualIDs]
			if !hasIssue && !wasTold {
				r.violate(silent, "after revoking %v, the session %s {%s} is %s", *p, s.key, s.entries, state)
				return silent
			}
		}
		r.stored = alive
	}
	return outcome
}

// namesOf returns what the operator types to revoke a person: for each kind of login, the identifier that the policy reads, or
// else the one that the application stores. A tenant identifies nobody.
func (r *applicationRun) namesOf(p *person) (names []string) {
	for _, s := range r.stored {
		if s.owner != p {
			continue
		}
		_, name := r.store.explain(s)
		if !slices.Contains(p.identifiers(), name) {
			name = s.name()
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkLogins has three users log out and in again.
func (r *applicationRun) checkLogins() {
	for range 3 {
		if r.logsInTwice() {
			r.violate(lockedOut, "after a logout")
		}
	}
}

// logsInTwice logs a new person in, out and in again, and reports whether the second login is dropped. A logout that deletes the
// session is followed by a late write.
func (r *applicationRun) logsInTwice() (isDropped bool) {
	like := r.early.sessions[0]
	logIn := func(s storedSession) bool {
		r.store.run(r.save(s))
		state, _ := r.store.explain(s)
		return state == "user"
	}
	p := r.newPerson()
	p.tenant = like.owner.tenant
	logInAnew := func() (s storedSession) {
		for range 100 { // a few ids may not have shown their whole alphabet
			s = r.newSession(p, p, like.form)
			if logIn(s) {
				break
			}
		}
		return s
	}
	s := logInAnew()
	if r.clears {
		notice := r.newSession(p, nil, form{like.form.prefix, "", `"notice":1`, like.form.ids})
		notice.key = s.key
		r.store.run(r.save(notice))
		isDropped = !logIn(s)
		logInAnew()
		return isDropped
	}
	late := r.save(s)
	if r.name != "spring" {
		late[1][2] = r.savedBack(r.store.in(s.db, "GET", s.key).Text)
	}
	r.store.in(s.db, "DEL", s.key)
	r.store.run(late)
	if state, _ := r.store.explain(s); state != "missing" {
		r.violate(undone, "%s", late[1][2])
	}
	return r.reusesIDs && !logIn(s)
}

// savedBack returns what the framework writes after it has read a session.
func (r *applicationRun) savedBack(value string) string {
	var entries map[string]json.RawMessage
	if r.keeps == nil || json.Unmarshal([]byte(value), &entries) != nil {
		return value
	}
	maps.DeleteFunc(entries, func(name string, _ json.RawMessage) bool { return !slices.Contains(r.keeps, name) })
	return jsonOf(entries)
}

// note adds to the transcript, which is shown only for an application that fails.
func (r *applicationRun) note(format string, args ...any) {
	if line := fmt.Sprintf(format, args...); len(r.transcript) < 60 && !slices.Contains(r.transcript[max(0, len(r.transcript)-1):], line) {
		r.transcript = append(r.transcript, line)
	}
}

func (r *applicationRun) violate(rule, format string, args ...any) {
	r.t.Helper()
	if !r.t.Failed() {
		r.t.Errorf("%s: %s", rule, fmt.Sprintf(format, args...))
	}
}
