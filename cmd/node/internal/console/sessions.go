package console

import (
	"slices"
	"strings"

	"holdfast/cmd/node/internal/policylist"
	"holdfast/cmd/node/transfer"
	"holdfast/internal/detect"
)

func countSessions(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	s := r.console.Node.Status().Counts.Sessions
	now := r.console.tally()
	lastHour := []tally{}
	for _, m := range r.console.history.between(startOfMinute(now.At)-59*minuteMillis, now) {
		lastHour = append(lastHour, m.tally)
	}
	return object{"sessions": s.Sessions, "users": s.Users, "keys": s.Keys, "unreadable": s.Unreadable, "fences": s.Fences,
		"dropped": s.Dropped, "indexing": s.Indexing > 0, "minutes": lastHour}, nil
}

// objectOf converts a Redis reply of alternating names and values to a JSON object.
func objectOf(reply any) object {
	fields, _ := reply.([]any)
	converted := object{}
	for pair := range slices.Chunk(fields, 2) {
		if text, ok := pair[1].([]byte); ok {
			pair[1] = printable(string(text))
		}
		converted[asString(pair[0])] = pair[1]
	}
	return converted
}

func objectsOf(list any) []object {
	replies, _ := list.([]any)
	all := []object{}
	for _, reply := range replies {
		all = append(all, objectOf(reply))
	}
	return all
}

// listMaps returns a handler that runs a subcommand of SESSION whose reply is a list of maps. The response is a JSON
// object that has this list under the given name.
func listMaps(name, subcommand string) handler {
	return func(r *request) (any, error) {
		all, err := r.do("SESSION", subcommand)
		return object{name: objectsOf(all)}, err
	}
}

// explainSession returns the result of SESSION EXPLAIN for the request's parameter "key". Its route is a POST, because
// a key may contain a session cookie, which does not belong in a URL.
func explainSession(r *request) (any, error) {
	if err := r.need("key"); err != nil {
		return nil, err
	}
	reply, err := r.do("SESSION", "EXPLAIN", r.Form.Get("key"))
	explained := objectOf(reply)
	explained["policies"] = policiesOf(explained["policies"])
	explained["fences"] = objectsOf(explained["fences"])
	if ended, ok := explained["ended"]; ok { // absent before fsm.VersionSessionHistory
		explained["ended"] = r.explainedEndings(ended)
	}
	return explained, err
}

func listPolicies(r *request) (any, error) {
	all, err := r.do("POLICY", "LIST")
	return object{"policies": policiesOf(all)}, err
}

func policiesOf(list any) []object {
	parsed, _ := policylist.Parse(list, nil)
	policies := []object{}
	for _, p := range parsed {
		policies = append(policies, object{"prefix": printable(p.Prefix), "kind": p.Kind, "value": printable(p.Value)})
	}
	return policies
}

const sampledKeys = 1000

func detectFrameworks(r *request) (any, error) {
	conn, err := r.connect()
	if err != nil {
		return nil, err
	}
	sampled, err := transfer.SampleConn(conn, sampledKeys)
	found := []object{}
	plan := sampled.Plan(detect.Answers{}, nil)
	for _, a := range plan.Applications {
		blocked := a.Blocks()
		framework := object{"name": a.Name, "prefix": strings.ToValidUTF8(a.Prefix, "?"), "path": a.Path,
			"users": a.Users, "anonymous": a.None, "unreadable": a.Unreadable, "guest": a.Guest, "shape": a.Shape, "doubt": a.Doubt(),
			"ambiguous": blocked && a.Users > 0, "blocked": blocked, "issues": issuesOf(a.Issues)}
		found = append(found, framework)
	}
	return object{"sampled": sampled.Keys, "keys": sampled.Total, "frameworks": found, "issues": issuesOf(plan.Issues)}, err
}

// issuesOf lists the issues that a plan leaves to the operator.
func issuesOf(issues []detect.Issue) []object {
	all := []object{}
	for _, issue := range issues {
		if !issue.Solved && !issue.Accepted {
			all = append(all, object{"code": issue.Name, "text": issue.Text(detect.Inline)})
		}
	}
	return all
}
