package console

import (
	"slices"

	"holdfast/cmd/node/internal/policylist"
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
		"dropped": s.Dropped, "indexing": s.Indexing > 0, "counted": s.HasPolicy, "minutes": lastHour}, nil
}

// objectOf converts a Redis reply of alternating names and values to a JSON object.
func objectOf(reply any) object {
	fields, _ := reply.([]any)
	converted := object{}
	for pair := range slices.Chunk(fields, 2) {
		if text, ok := pair[1].([]byte); ok {
			setName(converted, asString(pair[0]), string(text))
		} else {
			converted[asString(pair[0])] = pair[1]
		}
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
		policy := object{"kind": p.Kind}
		setName(policy, "prefix", p.Prefix)
		setName(policy, "value", p.Value)
		policies = append(policies, policy)
	}
	return policies
}
