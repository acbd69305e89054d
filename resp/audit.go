package resp

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/audit"
	"holdfast/internal/errcode"
)

// An action is recorded in the audit trail by the server that runs or refuses it. A node thus records what an agent
// forwards, with the client's address that the agent reports, and does not depend on a host that may be in a thief's
// hands. An agent records what it answers itself, and what may have reached no node.

// origin is who has sent a command: see the fields of audit.Event.
type origin struct{ user, client, agent string }

// origin returns the sender of the connection's current command.
func (c *conn) origin() origin { return c.originFor(c.agent.client) }

// originFor returns the sender of a command for which the connection, if it is an agent's, has reported a client.
func (c *conn) originFor(reported string) origin {
	o := origin{user: audit.Unknown, client: c.address()}
	if c.login.authenticated {
		o.user = c.login.user.Name
	}
	if c.agent.protocol2 || c.agent.opened || reported != "" {
		o.agent = o.client
	}
	if reported != "" {
		o.client = plainAddress(reported)
	}
	return o
}

// auditSetting records that this node has committed the value of one of its flags for the whole cluster.
func (s *Server) auditSetting(parameter string) {
	details := []slog.Attr{slog.String("parameter", parameter)}
	s.audit.Record(audit.Event{Source: audit.NodeStart, Action: "config|set", User: audit.Unknown, Client: s.placement.self, Outcome: audit.OK, Details: details})
}

// plainAddress makes the address that an agent has reported harmless to a log.
func plainAddress(address string) string {
	const maxBytes = 128
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '?'
		}
		return r
	}, address[:min(len(address), maxBytes)])
}

// auditEvent returns the event for a call that was answered with reply. ok is false if the call is not audited.
func auditEvent(from origin, r *row, call fsm.Call, reply fsm.Reply) (e audit.Event, ok bool) {
	rule := r.audit
	if rule == nil || rule.applies != nil && !rule.applies(call.Args) {
		return e, false
	}
	e = from.event(r.full, outcomeOf(reply))
	e.Class = rule.class
	if r.full == "acl|log" && resetsACLLog(call.Args) {
		e.Class = audit.Change
	}
	// The arguments of a refused command may be anything, such as a misplaced password.
	if rule.details != nil && e.MayHaveRun() && r.Accepts(len(call.Args)) {
		e.Details = rule.details(call, reply)
	}
	return e, true
}

func (o origin) event(action, outcome string) audit.Event {
	return audit.Event{Action: action, User: o.user, Client: o.client, Agent: o.agent, Outcome: outcome}
}

// outcomeOf returns the audit.Event.Outcome for a reply. It leaves out an error's text, which may quote the arguments.
func outcomeOf(reply fsm.Reply) string {
	switch {
	case reply.IsError():
		code, _, _ := strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
		return code
	case startsJob(reply):
		return audit.Started
	case string(reply) == string(queued):
		return audit.Queued
	}
	return audit.OK
}

// startsJob reports whether the reply says that a revoke continues as a job.
func startsJob(reply fsm.Reply) bool {
	poll, _ := fsm.PollJob(make([][]byte, 2), reply)
	return poll != nil
}

// auditRefused records a command that this server has refused to run. r is nil if the command is unknown.
func (c *conn) auditRefused(r *row, args [][]byte, err error) {
	if r == nil || r.audit == nil || c.isConsole() {
		return
	}
	if e, ok := auditEvent(c.origin(), r, c.callOf(args), errorReply(err)); ok {
		c.server.audit.Record(e)
	}
}

// auditAnswered records a command that this server has run or, if it is an agent, forwarded.
func (c *conn) auditAnswered(r *row, call fsm.Call, reply fsm.Reply) {
	if r.audit == nil || r.audit.recordsItself && !reply.IsError() || c.isConsole() {
		return
	}
	e, ok := auditEvent(c.origin(), r, call, reply)
	if !ok {
		return
	}
	if c.forwardsToNode(r) {
		if e.Outcome != audit.Uncertain && e.Outcome != "CLUSTERDOWN" {
			return
		}
		e.Details = nil // no node is known to have validated the arguments
	}
	c.server.audit.Record(e)
}

// auditDump records a SYNC, or with position a PSYNC, before the first key leaves, because a dump can take minutes.
func (c *conn) auditDump(position bool) {
	if c.isConsole() {
		return
	}
	e := c.origin().event("sync", audit.OK)
	if position {
		e.Action = "psync"
	}
	e.Details = []slog.Attr{slog.Bool("full", c.replconf.full)}
	c.server.audit.Record(e)
}

// forwardsToNode reports whether this server is an agent that has a node run the command.
func (c *conn) forwardsToNode(r *row) bool {
	if !c.server.isAgent() {
		return false
	}
	if r.run != nil {
		return r.isRunByNode()
	}
	migrating, ok := c.login.store.(interface{ RelaysToSource() bool })
	return !ok || !migrating.RelaysToSource()
}

func (s *Server) isAgent() bool {
	_, ok := s.role.(*agentRole)
	return ok
}

// isConsole reports whether the connection is one of the web console, which records its actions itself.
func (c *conn) isConsole() bool { return c.nc.LocalAddr().Network() == "pipe" }

// auditTransaction records the keyspace commands of a transaction, given the reply to them or the error in its place.
func (c *conn) auditTransaction(t *transaction, calls []fsm.Call, reply fsm.Reply, err error) {
	if !slices.ContainsFunc(t.rows, (*row).isAudited) {
		return
	}
	if err != nil {
		reply = errorReply(err)
	}
	rows := slices.DeleteFunc(slices.Clone(t.rows), func(r *row) bool { return r.run != nil })
	for i, one := range repliesInTransaction(reply, len(calls)) {
		c.auditAnswered(rows[i], calls[i], one)
	}
}

func (r *row) isAudited() bool { return r.audit != nil }

// repliesInTransaction returns a reply for each of a transaction's n commands, given the reply to EXEC. It returns none if
// WATCH has aborted the transaction.
func repliesInTransaction(reply fsm.Reply, n int) []fsm.Reply {
	if string(reply) == string(fsm.NilArray) {
		return nil
	}
	replies := slices.Repeat([]fsm.Reply{reply}, n)
	if len(reply) > 0 && reply[0] == '*' {
		rest, _ := nextHeader(reply)
		for i := 0; i < n && len(rest) > 0; i++ {
			replies[i], rest = nextReply(rest)
		}
	}
	return replies
}

// auditLogin records a login by password if it has failed with err.
func (c *conn) auditLogin(name string, err error) {
	if !errcode.Has(err, "WRONGPASS") {
		return
	}
	from := c.origin()
	if c.agent.opened { // the agent checks a password again, for any of its clients
		from = c.originFor("")
	}
	c.server.auditFailedLogin(from, "auth", name)
}

// auditFailedLogin records a wrong password for the named user. An agent leaves that to the node that has
// checked the password.
func (s *Server) auditFailedLogin(from origin, action, name string) {
	if s.isAgent() {
		return
	}
	e := from.event(action, "WRONGPASS")
	e.Source, e.User = audit.FailedLogin, name
	if s.accounts.user(name) == nil {
		e.User = audit.Unknown
		if s.accounts.isPlainName(name) {
			e.Details = []slog.Attr{slog.String("name", name)}
		}
	}
	s.audit.Record(e)
}

var plainName = regexp.MustCompile(`^[a-z][a-z_-]{0,15}$`)

// isPlainName reports whether the name of a user that does not exist may be logged, because it is unlikely to be a
// password in the wrong place.
func (a *accounts) isPlainName(name string) bool {
	if !plainName.MatchString(name) {
		return false
	}
	hash := fsm.PasswordHash(name)
	hasIt := func(user *fsm.User) bool { return hasPasswordHash(user, hash) }
	return !slices.ContainsFunc(a.users(), hasIt)
}
