package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/fsm"
)

const maxListedSessions = 1000

func listSessions(r *request) (any, error) {
	if err := r.need("user"); err != nil {
		return nil, err
	}
	all, err := redis.Values(r.do("SESSION", r.inScope("LIST", r.Form.Get("user"))...))
	if err != nil {
		return nil, err
	}
	answer := r.coverage()
	answer["total"], answer["sessions"] = len(all), objectsOf(all[max(0, len(all)-maxListedSessions):])
	return answer, nil
}

// revokeSessions revokes one session of a user (parameter handle), those under a key prefix (prefix), or all of them
// (all=1). prefix replaces all=1 rather than narrowing it, so that an earlier release, which does not know prefix,
// refuses the request instead of revoking too much.
func revokeSessions(r *request) (any, error) {
	user, handle := r.Form.Get("user"), r.Form.Get("handle")
	all := r.Form.Get("all") == "1" || r.Form.Has("prefix") && !r.Form.Has("handle")
	if user == "" || all == (handle != "") {
		return nil, badRequest("want user, and one of handle, prefix and all=1")
	}
	args, answer := r.inScope("REVOKE", "USER", user), object{"unreadable": 0}
	if all { // list the applications first: the revoke deletes the evidence that several people share this user id
		applications := r.applicationsOf(user) // this read also brings a follower's local state up to date for coverage
		answer = r.coverage()
		answer["applications"] = applications
	} else {
		args = args.Add("HANDLE", handle)
	}
	if block := r.Form.Get("block"); block != "" {
		args = args.Add("BLOCK", block)
	}
	revoked, err := redis.Int(r.do("SESSION", args...))
	answer["revoked"] = revoked
	return answer, err
}

// inScope appends the PREFIX option to the arguments of SESSION if the request has the parameter prefix, even an empty
// one.
func (r *request) inScope(args ...any) redis.Args {
	if r.Form.Has("prefix") {
		return append(args, "PREFIX", r.Form.Get("prefix"))
	}
	return args
}

// applicationsOf describes each key prefix and database in which a user has sessions. The list is empty if the ACL
// forbids SESSION LIST.
func (r *request) applicationsOf(user string) []string {
	all := []string{}
	if r.may("session|list") != nil {
		return all
	}
	listed, _ := r.do("SESSION", r.inScope("LIST", user)...) // the error is ignored, because the revoke that follows fails likewise
	for _, s := range objectsOf(listed) {
		all = append(all, fmt.Sprintf("prefix %q in database %d", s["prefix"], s["db"]))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// coverage returns the response fields that warn why the session index may not have exactly the sessions of the
// request's parameter user: unreadable sessions, gaps in the policies, and exempt prefixes.
func (r *request) coverage() object {
	scope, user := r.Form.Get("prefix"), r.Form.Get("user")
	if r.may("session|stats") != nil { // auditing a user needs this permission, since the sample spans all applications' sessions
		user = ""
	}
	audit := r.console.Node.AuditSessions(user)
	unreadable := r.console.Node.Status().Counts.Sessions.Unreadable
	gaps, exempt := []string{}, []string{}
	for _, p := range audit.Policies {
		switch {
		case !strings.HasPrefix(p.Prefix, scope):
			unreadable -= p.Unreadable
		case p.Exempt:
			exempt = append(exempt, printable(p.Prefix))
		case p.Warning != "":
			gaps = append(gaps, fmt.Sprintf("The session policy of the prefix %q %s.", p.Prefix, p.Warning))
		}
	}
	for _, gap := range audit.Gaps {
		overlaps := strings.HasPrefix(gap.Prefix, scope) || strings.HasPrefix(scope, gap.Prefix)
		if overlaps && !gap.Excess {
			gaps = append(gaps, fmt.Sprintf("Some %s. %s", gap, gap.Remedy))
		}
	}
	answer := object{"unreadable": max(0, unreadable)}
	if r.may("info") == nil { // these details need the same permission as the health check
		answer["gaps"], answer["exempt"] = gaps, exempt
	}
	switch {
	case len(audit.Policies) == 0:
	case !slices.ContainsFunc(audit.Policies, func(p fsm.PolicyAudit) bool { return p.HadUser }):
		answer["doubt"] = "no session policy has ever found a user"
	case len(gaps) > 0:
		answer["doubt"] = "a session policy misses its sessions"
	}
	return answer
}
