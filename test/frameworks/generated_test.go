package frameworks

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// The outcomes of an application, and the violations that fail the test.
const (
	exact    = "exact"
	cautious = "exact, with a warning"
	declined = "declined"
	warned   = "warned"

	harmed    = "violation: another key does not behave as on Redis"
	silent    = "violation: a revoke is wrong without both warnings"
	unhelpful = "violation: a plain application is not simply protected"
	undone    = "violation: a late write has undone a logout"
	lockedOut = "violation: the status is wrong about dropped logins, or its fix does not work"
	untrue    = "violation: a warning, or a reason to decline, is not true"
)

// `holdfast sessions detect` sees the first logins of a generated application, and then more users and keys arrive. The operator
// gives --apply or not, and pastes each command that it prints, and each fix that the status then gives.
// Other keys must behave as on Redis. A revoke must end exactly one person's sessions, unless no policy was set or both the
// revoke and the status warn. Each warning, and each reason for setting no policy, must be true.
// The status must report dropped logins, and no late writes.
// A plain application must be protected without a warning, so always declining does not pass.
//
// To repeat one application, set HOLDFAST_SEED and run its subtest.
func TestGeneratedApplications(t *testing.T) {
	t.Parallel()
	redis, node := suite.StartRedis(t), suite.Start(t).Nodes[0]
	seed := harness.Seed(t)
	t.Logf("HOLDFAST_SEED=%d", seed)
	counts, total := map[string]int{}, 0
	for i := range need.Count(len(stacks), 1000) {
		a := generate(seed, i)
		t.Run(fmt.Sprintf("%03d-%s", i, a.name), func(t *testing.T) {
			r := applicationRun{generatedApp: a, t: t, node: node, ours: suite.DialNode(t, node), redis: suite.DialNode(t, redis), results: map[string]bool{}}
			r.run()
			total++
			for result := range r.results {
				counts[result]++
			}
		})
	}
	for _, result := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%s: %d of %d (%.1f %%)", result, counts[result], total, 100*float64(counts[result])/float64(total))
	}
}

// An applicationRun uses a single node, so that the status covers every write that a read has seen.
type applicationRun struct {
	*generatedApp
	t           *testing.T
	node        *harness.Node
	ours, redis *harness.Conn
	advice      string // all output of detect
	rejected    bool   // the operator has taken back a proposal
	transcript  []string
	results     map[string]bool
}

func (r *applicationRun) run() {
	r.reset()
	r.store(r.early.sessions)
	r.compareNeighbours("before --apply", r.early.neighbours, neighbour.create)
	advice, succeeded := r.detect(!r.pastes)
	r.compareNeighbours("after detect", r.early.neighbours, neighbour.inspect)

	r.store(r.late.sessions)
	neighbours := slices.Concat(r.early.neighbours, r.late.neighbours)
	r.compareNeighbours("in use", neighbours, neighbour.use)
	r.followDetect(advice, neighbours)
	r.followStatus(neighbours)
	outcome := declined
	if len(r.protectedPrefixes()) > 0 {
		outcome = r.revokePeople()
	}
	r.results[outcome] = true
	if outcome == declined {
		r.checkReasons()
	}
	if r.plain && (outcome != exact || !succeeded) {
		r.violate(unhelpful, "%s", outcome)
	}
	if outcome == exact || outcome == cautious {
		r.checkLogins()
	}
	if _, err := r.ours.Do("SESSION", "REVOKEALL"); err != nil && outcome != declined {
		r.t.Error(err)
	}
	r.compareNeighbours("after the revokes", neighbours, neighbour.inspect)
	if r.t.Failed() {
		first := r.early.sessions[0]
		r.t.Logf("traits: %q\nthe first of %d sampled sessions: %s {%s}\n%s",
			r.traits, len(r.early.sessions), first.key, first.entries, strings.Join(r.transcript, "\n"))
	}
}

// revokePeople revokes some people in turn, and returns the worst outcome.
func (r *applicationRun) revokePeople() string {
	identifiers := r.identifiersInUse()
	alive := r.surviving(r.sessions())
	if len(alive) != len(r.sessions()) {
		r.t.Errorf("only %d of %d sessions are stored", len(alive), len(r.sessions()))
	}
	findings := r.findings("policy_misfit", "sessions_unreadable")
	r.checkWarnings(findings)
	outcome, scope := exact, r.scope()
	for _, p := range r.revoked {
		out, succeeded := r.holdfast(slices.Concat([]string{"sessions", "revoke", identifiers[p], "--http", r.node.HTTP}, scope)...)
		r.note("revoke %s %q succeeds: %t\n%s", identifiers[p], scope, succeeded, out)
		left := r.surviving(alive)
		wrong := slices.IndexFunc(alive, func(s storedSession) bool { return slices.Contains(left, s) == (s.owner == p) })
		switch {
		case wrong >= 0 && r.isWarnedEarlier(alive[wrong]):
			outcome = warned
		case wrong >= 0 && (succeeded || findings == nil):
			s := alive[wrong]
			r.violate(silent, "revoking %v %s %s {%s}", *p, map[bool]string{true: "misses", false: "also ends"}[s.owner == p], s.key, s.entries)
			return silent
		case wrong >= 0:
			outcome = warned
		case outcome == exact && (!succeeded || findings != nil):
			outcome = cautious
		}
		alive = left
	}
	return outcome
}

// scope returns --prefix for some of the applications whose sessions all lie under the only policy's prefix.
func (r *applicationRun) scope() []string {
	prefixes := r.protectedPrefixes()
	outside := func(s storedSession) bool { return s.prefix != prefixes[0] }
	if len(prefixes) != 1 || slices.ContainsFunc(r.sessions(), outside) || !r.oneIn(3) {
		return nil
	}
	return []string{"--prefix", prefixes[0]}
}

// identifiersInUse returns what an operator would type for each person: the identifier that the policy finds in the person's
// first such session, or else the id. A tenant identifies nobody.
func (r *applicationRun) identifiersInUse() map[*person]string {
	identifiers := map[*person]string{}
	for _, p := range r.revoked {
		identifiers[p] = p.id
		for _, s := range r.sessions() {
			if s.owner != p {
				continue
			}
			if user := textField(r.explain(s), "user"); slices.Contains(p.identifiers(), user) {
				identifiers[p] = user
				break
			}
		}
	}
	return identifiers
}

func (r *applicationRun) explain(s storedSession) []any {
	return r.pipeline(r.ours, []string{"SELECT", s.db}, []string{"SESSION", "EXPLAIN", s.key})[1].([]any)
}

func textField(fields []any, name string) (text string) {
	for pair := range slices.Chunk(fields, 2) {
		if pair[0] == name {
			text, _ = pair[1].(string)
		}
	}
	return text
}

func (r *applicationRun) surviving(sessions []storedSession) (left []storedSession) {
	var commands [][]string
	for i, s := range sessions {
		if i == 0 || s.db != sessions[i-1].db {
			commands = append(commands, []string{"SELECT", s.db})
		}
		commands = append(commands, []string{"EXISTS", s.key})
	}
	for i, exists := range slices.DeleteFunc(r.pipeline(r.ours, commands...), func(reply any) bool { return reply == "OK" }) {
		if exists == int64(1) {
			left = append(left, sessions[i])
		}
	}
	return left
}

// protectedPrefixes returns the prefixes that have the policy USER, or for a sealed application a SHAPE.
func (r *applicationRun) protectedPrefixes() (prefixes []string) {
	for _, row := range suite.Do(r.t, r.ours, "POLICY", "LIST").([]any) {
		if policy := row.([]any); policy[1] == "user" && !r.sealed || policy[1] == "shape" && r.sealed {
			prefixes = append(prefixes, policy[0].(string))
		}
	}
	return prefixes
}

func (r *applicationRun) deletePolicies() {
	for _, row := range suite.Do(r.t, r.ours, "POLICY", "LIST").([]any) {
		suite.Do(r.t, r.ours, "POLICY", "DEL", row.([]any)[0].(string))
	}
}

func (r *applicationRun) reset() {
	r.deletePolicies()
	suite.Do(r.t, r.ours, "FLUSHALL")
	suite.Do(r.t, r.redis, "FLUSHALL")
}

func (r *applicationRun) store(sessions []storedSession) {
	var commands [][]string
	for _, s := range sessions {
		commands = append(commands, r.save(s)...)
	}
	r.pipeline(r.ours, commands...)
}

func (r *applicationRun) pipeline(c *harness.Conn, commands ...[]string) []any {
	replies, err := c.Pipeline(commands...)
	if err != nil {
		r.t.Fatal(err)
	}
	return replies
}

// holdfast runs the binary, whose exit status must be 0 or 1.
func (r *applicationRun) holdfast(args ...string) (output string, succeeded bool) {
	command := exec.Command(suite.Binary, args...)
	out, err := command.CombinedOutput()
	if err != nil && command.ProcessState.ExitCode() != 1 {
		r.t.Fatalf("holdfast %q: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out)), err == nil
}

// note adds to the transcript, which is shown only for an application that fails.
func (r *applicationRun) note(format string, args ...any) {
	r.transcript = append(r.transcript, fmt.Sprintf(format, args...))
}

func (r *applicationRun) violate(rule, format string, args ...any) {
	r.t.Helper()
	r.results[rule] = true
	r.t.Errorf("%s: %s", rule, fmt.Sprintf(format, args...))
}
