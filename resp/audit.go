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
	audit.Write(s.log, audit.OfSetting(s.placement.self, "config|set", slog.String("parameter", parameter)))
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

// action is a call of a command with its reply.
type action struct {
	from  origin
	row   *row
	call  fsm.Call
	reply fsm.Reply
	notes []slog.Attr // details that do not come from the call
}

// event returns the action's event. ok is false if the call is not audited.
func (a *action) event() (e audit.Event, ok bool) {
	rule, args := a.row.audit, a.call.Args
	if rule == nil || rule.applies != nil && !rule.applies(args) {
		return e, false
	}
	e = a.from.event(a.row.full, audit.OK)
	if a.reply.IsError() {
		e.Fail(string(a.reply[1:]))
	}
	e.Class = rule.class
	if a.row.full == "acl|log" && resetsACLLog(args) {
		e.Class = audit.Routine
	}
	// The arguments of a refused command may be anything, such as a misplaced password.
	if e.MayHaveRun() && a.row.Accepts(len(args)) {
		e.Arguments = audit.FingerprintOf(args...)
		e.NoEffect = rule.hasNoEffect(args, a.reply)
		if rule.details != nil {
			e.Details = rule.details(a.call, a.reply)
		}
	}
	e.Details = append(e.Details, a.notes...)
	return e, true
}

func (o origin) event(action, outcome string) audit.Event {
	return audit.Event{Action: action, User: o.user, Client: o.client, Agent: o.agent, Outcome: outcome}
}

// record adds an action to the audit trail, at once or, if it continues as a job, when that has ended.
func (s *Server) record(a action) {
	e, ok := a.event()
	switch {
	case !ok:
	case a.row.Container == "SESSION" && startsJob(a.reply):
		poll, _ := fsm.PollJob(a.call.Args, a.reply)
		s.auditJob(a, poll)
	default:
		s.audit.Record(e)
	}
}

// startsJob reports whether the reply says that a revoke continues as a job.
func startsJob(reply fsm.Reply) bool {
	poll, _ := fsm.PollJob(make([][]byte, 2), reply)
	return poll != nil
}

// auditing is what a connection knows about the audited commands that it is running.
type auditing struct {
	// running is set at a node, whose writes then outlast the connection by outcomeGrace, to learn their outcome.
	running bool
	// committed is the reply from the log to the current command of this package. It says more than an UNCERTAIN from the
	// wait that follows.
	committed fsm.Reply
	// beforeJobs is like committed for the current part of a batch, if that has a revoke.
	beforeJobs []fsm.Reply
}

// inBatch returns the reply for the audit trail to a command of a batch's current part, given the client's.
func (a *auditing) inBatch(i int, reply fsm.Reply) fsm.Reply {
	if i < len(a.beforeJobs) {
		return bestKnown(reply, a.beforeJobs[i])
	}
	return reply
}

// beginAudited is called before audited commands run. The caller must call endAudited afterwards.
func (c *conn) beginAudited() { c.auditing = auditing{running: !c.server.isAgent()} }
func (c *conn) endAudited()   { c.auditing = auditing{} }

// bestKnown returns the reply for the audit trail, given the client's and the one from the log, which may be nil.
func bestKnown(reply, committed fsm.Reply) fsm.Reply {
	if committed != nil && errcode.InReply(reply, audit.Uncertain) {
		return committed
	}
	return reply
}

// auditRefused records a command that this server has refused to run. r is nil if the command is unknown.
func (c *conn) auditRefused(r *row, args [][]byte, err error) {
	if r != nil && r.isAudited() && !c.isConsole() {
		c.server.record(action{from: c.origin(), row: r, call: c.callOf(args), reply: errorReply(err)})
	}
}

// auditAnswered records a command that this server has run or, if it is an agent, forwarded.
func (c *conn) auditAnswered(r *row, call fsm.Call, reply fsm.Reply) {
	if r.audit == nil || r.audit.recordsItself && !reply.IsError() || c.isConsole() {
		return
	}
	a := action{from: c.origin(), row: r, call: call, reply: reply}
	if !c.forwardsToNode(r) {
		c.server.record(a)
		return
	}
	if e, ok := a.event(); ok && (e.Outcome == audit.Uncertain || e.Outcome == "CLUSTERDOWN") {
		e.Details = nil // no node is known to have validated the arguments
		c.server.audit.Record(e)
	}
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
