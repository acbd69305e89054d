package tools

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/policylist"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// setAnonymous sets the policy ANONYMOUS evict for the sessions in s, whose other policies are in force and find users.
// A login or a record that those policies mistake for an anonymous session would be evicted too, so it declines at any
// doubt, and says why.
func setAnonymous(w io.Writer, conn redis.Conn, s *assessment) error {
	const declined = "ANONYMOUS evict was not set, so anonymous sessions can fill the memory, because %s.\n"
	switch {
	case s.sampled.Version < fsm.VersionFullStore:
		fmt.Fprintf(w, declined, fmt.Sprint("it needs cluster version ", fsm.VersionFullStore))
		return nil
	case s.rule.Prefix == "":
		fmt.Fprintf(w, declined, "without a key prefix they cannot be told from other keys")
		return nil
	}
	policies, err := policylist.Parse(conn.Do("POLICY", "LIST"))
	if err != nil {
		return fmt.Errorf("POLICY LIST: %w", err)
	}
	rules := session.Compile(slices.DeleteFunc(policies, func(p session.Policy) bool { return !session.IsKind(p.Kind) }))
	rule := rules.Of(s.rule.Prefix)
	if rule == nil {
		return fmt.Errorf("the policies of the prefix %s were deleted meanwhile", preset.Quote(s.rule.Prefix))
	}
	command := []string{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "evict"}
	switch doubt := s.anonymousDoubt(rules, rule); {
	case rule.EvictsAnonymous && doubt != "":
		fmt.Fprintf(w, "ANONYMOUS evict may end more than anonymous sessions, because %s. To stop it, paste into redis-cli:\n\n    %s\n\n",
			doubt, cliLine([]string{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "keep"}))
	case rule.EvictsAnonymous:
	case s.isSet("anonymous"):
		fmt.Fprintln(w, "ANONYMOUS keep stays, so anonymous sessions can fill the memory.")
	case doubt != "":
		fmt.Fprintf(w, declined, doubt)
	default:
		if err := setPolicy(w, conn, command, command); err != nil {
			return err
		}
		fmt.Fprintln(w, "     When memory is full, the least recently used sessions without a user are evicted, so that logins go on.")
	}
	return nil
}

// anonymousDoubt returns why a session without a user under rule may be something else, as a clause that follows
// "because", or "".
func (s *assessment) anonymousDoubt(rules *session.Rules, rule *session.Rule) string {
	gaps := preset.Gaps(s.sampled.Samples, rules, "")
	if i := slices.IndexFunc(gaps, func(g preset.Gap) bool { return g.Prefix == rule.Prefix || g.Prefix == s.found.Prefix }); i >= 0 {
		return "some sessions " + gaps[i].Problem
	}
	switch {
	case rule.Shape.String() == "":
		return "the policy has no SHAPE, and so takes other records under the prefix for sessions"
	case strings.Contains(rule.User, ".ignore."):
		return "the path silences a warning about logins that it may miss"
	case s.isOutnumbered() && !rule.EvictsAnonymous:
		return "a sample without any login cannot show one that the policy misses: raise --samples"
	}
	return ""
}
