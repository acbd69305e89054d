package console

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/session"
)

// coverage says why a list or a revoke may miss sessions of its user.
type coverage struct {
	isRestricted bool   // the ACL user may not see all sessions
	unreadable   int    // how many sessions cannot be parsed
	doubt        string // why the user may still be logged in, worded to follow "because"
	needsBlock   bool   // a block would settle the doubt

	// The remaining fields need the permission for INFO, as the health check does, and are empty without it.
	mayInspect  bool
	gaps, notes []string
	exempt      []string // the prefixes that are deliberately unprotected
	checked     string   // the sample in which gaps were sought
}

const hiddenSessionsDoubt = "the ACL user may not read all sessions"

// coverage examines how far a subcommand of SESSION covers the user in the request's parameter user.
func (r *request) coverage(subcommand string) *coverage {
	scope, user := r.Form.Get("prefix"), r.Form.Get("user")
	if r.may("session|stats") != nil {
		// Without the permission for SESSION STATS, do not search for sessions of this user that the policies miss,
		// because that search samples the sessions of all applications.
		user = ""
	}
	audit := r.console.Node.AuditSessions(user)
	c := &coverage{isRestricted: r.hidesSessions(subcommand, audit), gaps: []string{}, notes: []string{}, exempt: []string{}}
	c.unreadable = r.console.Node.Status().Counts.Sessions.Unreadable
	for _, p := range audit.Policies {
		switch {
		case !strings.HasPrefix(p.Prefix, scope):
			c.unreadable = max(0, c.unreadable-p.Unreadable)
		case p.Exempt:
			c.exempt = append(c.exempt, printable(p.Prefix))
		case p.Warning != "":
			c.gaps = append(c.gaps, fmt.Sprintf("The session policy of the prefix %q %s.", p.Prefix, p.Warning))
		}
	}
	slow := 0 // how many of the gaps a block closes
	for _, gap := range audit.Gaps {
		overlaps := strings.HasPrefix(gap.Prefix, scope) || strings.HasPrefix(scope, gap.Prefix)
		switch text := fmt.Sprintf("Some %s. %s", gap, gap.Remedy); {
		case !overlaps || gap.NeedsBlock && r.Form.Get("block") != "":
		case gap.IsNote:
			c.notes = append(c.notes, text)
		case gap.NeedsBlock:
			slow++
			fallthrough
		default:
			c.gaps = append(c.gaps, text)
		}
	}
	switch {
	case len(audit.Policies) == 0:
	case !slices.ContainsFunc(audit.Policies, func(p fsm.PolicyAudit) bool { return p.HadUser }):
		c.doubt = "no session policy has ever found a user"
	case len(c.gaps) > slow:
		c.doubt = "a session policy misses its sessions"
	case slow > 0:
		c.doubt, c.needsBlock = "a slow request can save a session again", true
	}
	c.mayInspect = r.may("info") == nil
	if !c.mayInspect {
		c.gaps, c.notes, c.exempt = nil, nil, nil
	}
	if !c.isRestricted { // otherwise the sample has sessions that the answer leaves out
		c.checked = audit.Sampled.String()
	}
	return c
}

// hidesSessions reports whether the ACL may hide sessions in the request's scope from a subcommand of SESSION.
func (r *request) hidesSessions(subcommand string, audit fsm.SessionAudit) bool {
	var rules []*session.Rule
	for _, p := range audit.Policies {
		rules = append(rules, p.Rule)
	}
	var prefix *string
	if r.Form.Has("prefix") {
		prefix = new(r.Form.Get("prefix"))
	}
	db, err := strconv.Atoi(r.Form.Get("db"))
	if err != nil {
		db = -1
	}
	return fsm.HidesSessions(r.aclUser(), rules, subcommand, prefix, db)
}

// mayMissSessions reports whether the user can have sessions that the answer does not cover.
func (c *coverage) mayMissSessions() bool {
	return c.isRestricted || c.unreadable > 0 || c.doubt != "" || len(c.gaps)+len(c.exempt) > 0
}

// fields returns the coverage as fields of a response.
func (c *coverage) fields() object {
	answer := object{"unreadable": c.unreadable, "unknown": c.sentences()}
	if c.mayInspect {
		answer["gaps"], answer["exempt"], answer["notes"], answer["checked"] = c.gaps, c.exempt, c.notes, c.checked
	}
	if c.doubt != "" {
		answer["doubt"] = c.doubt
	}
	if c.isRestricted {
		answer["restricted"] = true
	}
	if c.needsBlock {
		answer["needsBlock"] = true
	}
	return answer
}
