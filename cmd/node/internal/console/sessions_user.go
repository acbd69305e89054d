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
	case lacksPolicy && history.fields["ended"] == nil: // the history outlasts the policies
		return nil, err
	}
	covered := r.coverage("LIST")
	covered.isRestricted = covered.isRestricted || history.isRestricted
	if history.fields["since"] != nil && r.console.Node.Status().Version < fsm.VersionExactHistory {
		covered.notes = append(covered.notes, inexactHistoryNote)
	}
	answer := covered.fields()
	answer["total"], answer["sessions"] = total, objectsOf(listed[max(0, len(listed)-maxListedSessions):])
	maps.Copy(answer, history.fields)
	switch {
	case lacksPolicy:
		answer["none"] = "No session policy is set, so live sessions are unknown, and no ending is recorded."
	case total == 0:
		answer["none"] = covered.none(r.scopeText(), history.entries)
	}
	return answer, nil
}

const inexactHistoryNote = "Until the upgrade is finished, it is unknown whether the history is complete: " +
	"it can lack a mass ending, and the time before a policy."

// endedSessions is what the history has of a user.
type endedSessions struct {
	fields       object // of the response: the ended sessions, or noHistory with the reason why there are none to show
	isRestricted bool   // the ACL may hide some
	entries      []object
}

func (r *request) endedSessions(user string) (endedSessions, error) {
	switch {
	case r.may("session|history") != nil:
		return endedSessions{fields: object{"noHistory": "this needs the ACL permission for SESSION HISTORY"}}, nil
	case r.console.Node.Status().Version < fsm.VersionSessionHistory:
		reason := fmt.Sprintf("they are recorded only from cluster version %d on", fsm.VersionSessionHistory)
		return endedSessions{fields: object{"noHistory": reason}}, nil
	}
	reply, err := r.do("SESSION", r.inScope("HISTORY", user, "LIMIT", maxListedSessions)...)
	history := objectOf(reply)
	live, _ := history["live"].([]any)
	ended := r.explainedEndings(history["ended"])
	onlyLiveIsCut := len(live) == maxListedSessions && len(ended) < maxListedSessions
	return endedSessions{
		fields:       object{"ended": ended, "since": history["since"], "truncated": history["truncated"] == int64(1) && !onlyLiveIsCut},
		isRestricted: history["restricted"] != nil,
		entries:      ended,
	}, err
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
	args, covered := r.inScope("REVOKE", "USER", user), &coverage{}
	var applications []string
	if all {
		sessions := r.sessionsByApplication(user) // this read also brings a follower's state up to date, which r.coverage then reads locally
		applications = applicationsOf(sessions)
		if len(applications) > 1 && r.Form.Get("single") == "1" {
			return nil, badRequest("nothing was revoked, because this id has sessions in several applications, where it may be different people (%s)",
				strings.Join(applications, ", "))
		}
		covered = r.coverage("REVOKE")
		if slices.ContainsFunc(sessions, isNewlyFound) {
			covered.notes = append(covered.notes, newPolicyNote)
		}
	} else {
		args = args.Add("HANDLE", handle)
	}
	if block := r.Form.Get("block"); block != "" {
		args = args.Add("BLOCK", block)
	}
	revoked, err := redis.Int(r.do("SESSION", args...))
	if revoked == 0 && covered.isRestricted {
		covered.doubt, covered.needsBlock = hiddenSessionsDoubt, false
	}
	answer := covered.fields()
	answer["revoked"], answer["mayRemain"] = revoked, covered.mayMissSessions()
	if all {
		answer["applications"] = applications
	}
	if all && revoked == 0 {
		answer["none"] = covered.none(r.scopeText(), nil)
	}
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
