package tools

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/policylist"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// setAnonymous sets the policy ANONYMOUS unread for the sessions in s, whose other policies are in force and find users.
// A record that those policies mistake for a session would be evicted too, so it declines at any such doubt, and says why.
// It leaves a value that is already set; reportEvict speaks of ANONYMOUS evict.
func setAnonymous(w io.Writer, conn redis.Conn, s *assessment) error {
	const declined = "ANONYMOUS unread was not set, so a crawler's sessions can fill the memory, because %s.\n"
	switch {
	case s.rule.EvictsAnonymous:
		return nil
	case s.sampled.Version < fsm.VersionUnread:
		fmt.Fprintf(w, declined, fmt.Sprint("it needs cluster version ", fsm.VersionUnread))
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
	command := []string{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "unread"}
	switch doubt := s.anonymousDoubt(rules, rule); {
	case rule.Evicts() && doubt != "":
		fmt.Fprintf(w, "ANONYMOUS unread may remove more than a crawler's sessions, because %s. To stop it, paste into redis-cli:\n\n    %s\n\n",
			doubt, cliLine([]string{"POLICY", "SET", rule.Prefix, "ANONYMOUS", "keep"}))
	case rule.Evicts():
	case s.isSet("anonymous"):
		fmt.Fprintln(w, "ANONYMOUS keep stays, so a crawler's sessions can fill the memory.")
	case doubt != "":
		fmt.Fprintf(w, declined, doubt)
	default:
		if err := setPolicy(w, conn, command, command); err != nil {
			return err
		}
		fmt.Fprint(w, unreadEffect)
	}
	return nil
}

const unreadEffect = `     When memory is full, sessions that have no user and were never read are evicted, the oldest first. A crawler leaves those,
     but so does a login form that is left open, or a login that the policy misses until its next request.
     Sessions that exist already are kept, because a browser may have come back to them.
`

// anonymousDoubt returns why a key without a user under rule may be something else than a session, as a clause that
// follows "because", or "".
func (s *assessment) anonymousDoubt(rules *session.Rules, rule *session.Rule) string {
	gaps := preset.Gaps(s.sampled.Samples, rules, "")
	if i := slices.IndexFunc(gaps, func(g preset.Gap) bool { return g.Prefix == rule.Prefix || g.Prefix == s.found.Prefix }); i >= 0 {
		return "some sessions " + gaps[i].Problem
	}
	if rule.Shape.String() == "" {
		return "the policy has no SHAPE, and so takes other records under the prefix for sessions"
	}
	return ""
}

// reportEvict says, for each policy ANONYMOUS evict that concerns keys with a prefix, what it risks and how to narrow it.
func reportEvict(w io.Writer, sampled transfer.Sampled, prefix string) {
	for _, p := range sampled.Policies {
		overlaps := strings.HasPrefix(p.Prefix, prefix) || strings.HasPrefix(prefix, p.Prefix)
		if p.Kind != "anonymous" || !strings.EqualFold(p.Value, "evict") || !overlaps {
			continue
		}
		fmt.Fprintf(w, "\nThe prefix %s has ANONYMOUS evict. When memory is full, that also removes sessions which browsers have come back to,\n"+
			"so it empties carts, and logs out people whose login the policy cannot see. Only a crawler that keeps its cookie needs it.\n",
			preset.Quote(p.Prefix))
		if session.Compile(sampled.Policies).Of(p.Prefix).Shape.String() == "" {
			fmt.Fprintln(w, "The policy has no SHAPE, so it can also remove other records under the prefix, even after it is narrowed.")
		}
		if sampled.Version < fsm.VersionUnread {
			fmt.Fprintf(w, "To narrow it, finish the upgrade to cluster version %d, and run this again.\n", fsm.VersionUnread)
			continue
		}
		fmt.Fprintf(w, "To evict only sessions that were never read, paste into redis-cli:\n\n    %s\n\n"+
			"All others then stay until they expire. If memory is full and the cluster was upgraded less than %d minutes ago, wait that long first,\n"+
			"so that enough of a crawler's sessions are known to be unread.\n",
			cliLine([]string{"POLICY", "SET", p.Prefix, "ANONYMOUS", "unread"}), session.YoungMillis/60_000)
	}
}
