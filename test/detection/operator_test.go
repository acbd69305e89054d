package detection

import (
	"slices"
	"strconv"
	"strings"

	"holdfast/internal/detect"
)

// maxRuns is how often the operator runs `sessions detect --apply` at one time before giving up.
const maxRuns = 8

// protect runs --apply, and answers its questions for as long as it fails. The operator knows the prefix, can log in, and knows
// the id of that login, but never gives a path or a SHAPE. Once asked, the operator names a login of each kind. If warned is
// true, a revoke has already asked.
func (r *applicationRun) protect(warned bool) {
	var answers detect.Answers
	var db *int
	if number, _ := strconv.Atoi(r.db); r.namesDB && !warned {
		db = &number
	}
	var login storedSession
	for range maxRuns {
		issues := r.apply(answers, db)
		has := func(codes ...*detect.Code) bool {
			return slices.ContainsFunc(issues, func(i detect.Issue) bool { return i.Fails() && slices.Contains(codes, i.Code) })
		}
		next, isLeft := r.misreadLogin()
		if !slices.ContainsFunc(issues, detect.Issue.Fails) && !warned || !isLeft {
			return
		}
		r.questions++
		warned = true
		isSameForm := login.owner != nil && next.form == login.form && next.prefix == login.prefix
		switch {
		case has(detect.OtherDatabase, detect.Elsewhere):
			db = nil
		case !isSameForm:
			login, answers = next, detect.Answers{Users: []string{next.name()}}
		case answers.Prefix == nil:
			answers.Prefix = &login.prefix
		default: // the operator logs in with a new account, and names the last two
			answers.Users = append(answers.Users[len(answers.Users)-1:], r.logInAnew(login).name())
		}
	}
}

// apply carries out the commands of a plan that nothing blocks, and returns its issues.
func (r *applicationRun) apply(answers detect.Answers, db *int) []detect.Issue {
	plan := r.store.plan(answers, db)
	r.note("--apply %q, with --prefix: %t", answers.Users, answers.Prefix != nil)
	issues := allIssues(plan)
	for _, i := range issues {
		r.note("  %s under %q: %s %s, fails: %t", i.Name, i.Prefix, i.Path, i.Other, i.Fails())
		r.checkCode(i.Code, i.InForce)
		r.told[i.Code] = true
	}
	for _, a := range plan.Applications {
		if a.Command == nil {
			continue
		}
		r.note("  %s, blocked: %t", a.Command, a.Blocks())
		if a.Blocks() {
			continue
		}
		if reply := r.store.apply(a); reply.Text != "OK" {
			r.violate(refused, "%s: %s", a.Command, reply.Text)
		}
	}
	r.failed = slices.ContainsFunc(issues, detect.Issue.Fails)
	r.compareNeighbours(r.neighbours, neighbour.inspect)
	r.compareNeighbours(r.neighbours, neighbour.use)
	return issues
}

// misreadLogin returns the latest login in which the policies do not find something that only its person has.
func (r *applicationRun) misreadLogin() (storedSession, bool) {
	for _, s := range slices.Backward(r.stored) {
		if _, user := r.store.explain(s); s.owner != nil && (user == s.owner.name || !slices.Contains(s.owner.identifiers(), user)) {
			return s, true
		}
	}
	return storedSession{}, false
}

// logInAnew logs a new person in, in the same way and under the same prefix as in an earlier session.
func (r *applicationRun) logInAnew(like storedSession) storedSession {
	p := r.newPerson()
	if strings.Contains(like.form.prefix, "$tenant") {
		p.tenant = like.owner.tenant
	}
	s := r.newSession(p, p, like.form)
	s.db = like.db
	r.add(phase{sessions: []storedSession{s}})
	return s
}

func allIssues(p detect.Plan) (all []detect.Issue) {
	for _, a := range p.Applications {
		all = append(all, a.Issues...)
	}
	return append(all, p.Issues...)
}
