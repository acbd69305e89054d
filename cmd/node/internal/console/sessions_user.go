package console

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/fsm"
)

const maxListedSessions = 1000

func listSessions(r *request) (any, error) {
	if err := r.need("user"); err != nil {
		return nil, err
	}
	user := r.Form.Get("user")
	listed, err := r.latestSessions(r.inScope(user))
	total := len(listed)
	if err == nil && total == maxListedSessions && r.limitsLists() {
		total, err = redis.Int(r.do("SESSION", r.inScope("COUNT", user)...))
	}
	lacksPolicy := err != nil && strings.HasPrefix(err.Error(), "ERR no session policy")
	if err != nil && !lacksPolicy {
		return nil, err
	}
	history, historyErr := r.endedSessions(user)
	switch {
	case historyErr != nil:
		return nil, historyErr
	case lacksPolicy && history["ended"] == nil: // the history outlasts the policies
		return nil, err
	}
	answer := r.coverage()
	answer["total"], answer["sessions"] = total, objectsOf(listed[max(0, len(listed)-maxListedSessions):])
	maps.Copy(answer, history)
	return answer, nil
}

// endedSessions returns the response fields with a user's ended sessions, or noHistory with the reason why there are none
// to show.
func (r *request) endedSessions(user string) (object, error) {
	switch {
	case r.may("session|history") != nil:
		return object{"noHistory": "this needs the ACL permission for SESSION HISTORY"}, nil
	case r.console.Node.Status().Version < fsm.VersionSessionHistory:
		return object{"noHistory": fmt.Sprintf("they are recorded only from cluster version %d on", fsm.VersionSessionHistory)}, nil
	}
	reply, err := r.do("SESSION", r.inScope("HISTORY", user, "LIMIT", maxListedSessions)...)
	history := objectOf(reply)
	live, _ := history["live"].([]any)
	ended := objectsOf(history["ended"])
	onlyLiveIsCut := len(live) == maxListedSessions && len(ended) < maxListedSessions
	return object{"ended": ended, "since": history["since"], "truncated": history["truncated"] == int64(1) && !onlyLiveIsCut}, err
}

// latestSessions runs SESSION LIST with the given user and options. If possible, it asks only for the latest
// maxListedSessions, because the whole list can take more memory than the sessions.
func (r *request) latestSessions(args redis.Args) ([]any, error) {
	if r.limitsLists() {
		args = args.Add("LIMIT", maxListedSessions)
	}
	return redis.Values(r.do("SESSION", append(redis.Args{"LIST"}, args...)...))
}

// limitsLists reports whether SESSION LIST has the option LIMIT, and SESSION COUNT may be asked for the total.
func (r *request) limitsLists() bool {
	return r.console.Node.Status().Version >= fsm.VersionSessionJobs && r.may("session|count") == nil
}

// revokeSessions revokes sessions of a user: one session (parameter handle), those under a key prefix (parameter
// prefix) or in a database (parameter db), or all (all=1). Callers send prefix without all=1, so that an earlier release, which
// does not know prefix, refuses the request instead of revoking too much. With single=1, it revokes nothing if the sessions
// belong to several applications, in which different people may have this id.
func revokeSessions(r *request) (any, error) {
	user, handle := r.Form.Get("user"), r.Form.Get("handle")
	all := r.Form.Get("all") == "1" || r.Form.Has("prefix") && !r.Form.Has("handle") || r.Form.Has("db") && handle == ""
	if user == "" || all == (handle != "") {
		return nil, badRequest("want user, and one of handle, prefix, db and all=1")
	}
	args, answer := r.inScope("REVOKE", "USER", user), object{"unreadable": 0}
	if all {
		sessions := r.sessionsByApplication(user) // this read also brings a follower's state up to date, which r.coverage then reads locally
		applications := applicationsOf(sessions)
		if len(applications) > 1 && r.Form.Get("single") == "1" {
			return nil, badRequest("nothing was revoked, because this id has sessions in several applications, where it may be different people (%s)",
				strings.Join(applications, ", "))
		}
		answer = r.coverage()
		answer["applications"] = applications
		if notes, ok := answer["notes"].([]string); ok && slices.ContainsFunc(sessions, isNewlyFound) {
			answer["notes"] = append(notes, newPolicyNote)
		}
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

const newPolicyNote = "The policy has found this user's sessions only in the last 10 minutes. A slow request from before that " +
	"has no mark, and can survive a revoke without a block."

// isNewlyFound reports whether a listed session may have been read, by a request that is still running, before it had a mark.
func isNewlyFound(session object) bool {
	began, _ := session["began"].(int64)
	return session["predates-policy"] != nil && time.Since(time.UnixMilli(began)) < 10*time.Minute
}

// inScope appends the options PREFIX and DB to the arguments of SESSION if the request has those parameters. A prefix may be empty.
func (r *request) inScope(args ...any) redis.Args {
	if r.Form.Has("prefix") {
		args = append(args, "PREFIX", r.Form.Get("prefix"))
	}
	if r.Form.Has("db") {
		args = append(args, "DB", r.Form.Get("db"))
	}
	return args
}

// sessionsByApplication returns a user's latest sessions under each prefix. The list is empty if the ACL forbids SESSION LIST.
func (r *request) sessionsByApplication(user string) []object {
	if r.may("session|list") != nil {
		return nil
	}
	// an error is ignored, because it would also fail the caller's revoke of the sessions
	listed, _ := r.latestSessions(r.inScope(user))
	if len(listed) == maxListedSessions && !r.Form.Has("prefix") { // one application's sessions may have hidden another's
		for _, p := range r.console.Node.AuditSessions("").Policies {
			more, _ := r.latestSessions(r.inScope(user, "PREFIX", p.Prefix))
			listed = append(listed, more...)
		}
	}
	return objectsOf(listed)
}

// applicationsOf describes each key prefix and database of some listed sessions.
func applicationsOf(sessions []object) []string {
	all := []string{}
	for _, s := range sessions {
		all = append(all, fmt.Sprintf("prefix %q in database %d", s["prefix"], s["db"]))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// coverage returns the response fields that warn why a list or a revoke may miss sessions of the user in the request's
// parameter user: sessions that cannot be parsed, sessions that no policy covers, and prefixes that are deliberately
// unprotected.
func (r *request) coverage() object {
	scope, user := r.Form.Get("prefix"), r.Form.Get("user")
	if r.may("session|stats") != nil {
		// Without the permission for SESSION STATS, do not search for sessions of this user that the policies miss,
		// because that search samples the sessions of all applications.
		user = ""
	}
	audit := r.console.Node.AuditSessions(user)
	unreadable := r.console.Node.Status().Counts.Sessions.Unreadable
	gaps, exempt, notes := []string{}, []string{}, []string{}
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
	slow := 0 // how many of the gaps a block closes
	for _, gap := range audit.Gaps {
		overlaps := strings.HasPrefix(gap.Prefix, scope) || strings.HasPrefix(scope, gap.Prefix)
		switch text := fmt.Sprintf("Some %s. %s", gap, gap.Remedy); {
		case !overlaps || gap.NeedsBlock && r.Form.Get("block") != "":
		case gap.IsNote:
			notes = append(notes, text)
		case gap.NeedsBlock:
			slow++
			fallthrough
		default:
			gaps = append(gaps, text)
		}
	}
	answer := object{"unreadable": max(0, unreadable)}
	if r.may("info") == nil { // listing unprotected prefixes needs the permission for INFO, as the health check does
		answer["gaps"], answer["exempt"], answer["notes"], answer["checked"] = gaps, exempt, notes, audit.Sampled.String()
	}
	switch {
	case len(audit.Policies) == 0:
	case !slices.ContainsFunc(audit.Policies, func(p fsm.PolicyAudit) bool { return p.HadUser }):
		answer["doubt"] = "no session policy has ever found a user"
	case len(gaps) > slow:
		answer["doubt"] = "a session policy misses its sessions"
	case slow > 0:
		answer["doubt"], answer["needsBlock"] = "a slow request can save a session again", true
	}
	return answer
}
