package console

import (
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cmd/node/internal/policylist"
	"holdfast/cmd/node/transfer"
	"holdfast/internal/ctxtime"
	"holdfast/internal/detect"
)

// tally counts logins, ended sessions and dropped late writes, either as running totals or for one minute.
type tally struct {
	At      int64 `json:"at"` // when the totals were read, or the minute began, in Unix milliseconds
	Logins  int64 `json:"logins"`
	Endings int64 `json:"endings"`
	Dropped int64 `json:"dropped"`
}

// minutes holds the node's running session totals as of the start of each of the last keptMinutes minutes.
type minutes struct {
	mu     sync.Mutex
	totals []tally
}

const keptMinutes = 60

func (m *minutes) add(total tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals = append(m.totals[max(0, len(m.totals)-keptMinutes+1):], total)
}

// until returns the counts for each recorded minute, oldest first. now has the current totals, which end the last,
// partial minute.
func (m *minutes) until(now tally) []tally {
	m.mu.Lock()
	all := append(slices.Clone(m.totals), now)
	m.mu.Unlock()
	for i, next := range all[1:] {
		minute := &all[i]
		minute.Logins = max(0, next.Logins-minute.Logins)
		minute.Endings = max(0, next.Endings-minute.Endings)
		minute.Dropped = max(0, next.Dropped-minute.Dropped)
	}
	return all[:len(all)-1]
}

func (c *Console) tally() tally {
	s := c.Node.Status().Counts.Sessions
	return tally{time.Now().UnixMilli(), int64(s.Logins), int64(s.Endings), int64(s.Dropped)}
}

// countMinutes records the session totals once a minute, until the console is closed. It begins only when the node has
// caught up, or the replayed log would count as logins of the first minute.
func (c *Console) countMinutes() {
	for c.Node.Ready() != nil {
		if !ctxtime.Sleep(c.ctx, 200*time.Millisecond) {
			return
		}
	}
	for {
		c.minutes.add(c.tally())
		// The extra second allows for a timer that fires just before the full minute.
		next := time.Now().Add(time.Second).Truncate(time.Minute).Add(time.Minute)
		if !ctxtime.Sleep(c.ctx, time.Until(next)) {
			return
		}
	}
}

func countSessions(r *request) (any, error) {
	if err := r.may("info"); err != nil {
		return nil, err
	}
	s := r.console.Node.Status().Counts.Sessions
	return object{"sessions": s.Sessions, "users": s.Users, "keys": s.Keys, "unreadable": s.Unreadable, "fences": s.Fences,
		"dropped": s.Dropped, "indexing": s.Indexing > 0, "minutes": r.console.minutes.until(r.console.tally())}, nil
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
		blocked := a.Blocks(detect.SessionPolicies)
		framework := object{"name": a.Name, "prefix": strings.ToValidUTF8(a.Prefix, "?"), "path": a.Path,
			"users": a.Users, "anonymous": a.None, "unreadable": a.Unreadable, "guest": a.Guest, "shape": a.Shape, "doubt": a.Doubt(),
			"ambiguous": blocked && a.Users > 0, "blocked": blocked, "issues": issuesOf(a.Issues)}
		for _, step := range a.Steps {
			if step.Part == detect.TouchPolicy && !a.Blocks(step.Part) {
				framework["touch"] = object{"value": step.Command[len(step.Command)-1], "caveat": step.Caveat}
			}
		}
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
