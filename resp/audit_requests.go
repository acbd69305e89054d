package resp

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/audit"
	"holdfast/internal/errcode"
)

// clientOf returns the fsm.Request.Client for a request of the given commands, or "" if it needs none. An agent names its
// client to the node for audited commands and scripts. A node names it in the log for scripts, whose commands are known
// only when the entry is applied.
func (c *conn) clientOf(rows ...*row) string {
	needed := slices.ContainsFunc(rows, (*row).runsScript)
	if c.server.isAgent() {
		needed = needed || slices.ContainsFunc(rows, (*row).isAudited)
	} else {
		needed = needed && c.logsClients()
	}
	if !needed {
		return ""
	}
	c.server.noteScript()
	return c.address()
}

// logsClients reports, at a node, whether the cluster version lets the log hold a fsm.Request.Client.
func (c *conn) logsClients() bool {
	return c.server.role.clusterVersion(c.login.store) >= fsm.VersionClients
}

// runsScript reports whether the command runs a script or a function that may write.
func (r *row) runsScript() bool {
	return r.Group == "scripting" && r.Container == "" && r.Flags&fsm.ReadOnly == 0
}

// viaAgent separates the client's address from the agent's in the fsm.Request.Client of a script.
const viaAgent = " via "

// nameClientInLog replaces the fsm.Request.Client that an agent has sent with the one for the log. rows are the request's
// commands.
func (c *conn) nameClientInLog(request *fsm.Request, rows []*row) {
	reported := request.Client
	request.Client = ""
	mayRunScript := request.Stage.Number != 0 || slices.ContainsFunc(rows, (*row).runsScript)
	if mayRunScript && c.logsClients() {
		c.server.noteScript()
		request.Client = c.originFor(reported).client + viaAgent + c.address()
	}
}

// scriptOrigin returns the sender of a script, given the fsm.Request.Author and Client of its request.
func scriptOrigin(user, client string) origin {
	o := origin{user: cmp.Or(user, audit.Unknown)}
	o.client, o.agent, _ = strings.Cut(client, viaAgent)
	return o
}

// auditedRequest is a request, as an agent has sent it, that may have an audited command.
type auditedRequest struct {
	position int // in the agent's message
	fsm.Request
}

// auditWrites records the audited requests of an agent's batch, given the answer to the batch or the error in its place.
// It skips those that have not run and that the agent sends again. The commands of a staged transaction are recorded
// here only if their part is refused, and otherwise by scriptObserver.RanStaged.
func (c *conn) auditWrites(w *agentWrites, replies []fsm.Reply, err error) {
	if errcode.Has(err, "CLUSTERDOWN", "FORGOTTEN") {
		return
	}
	for _, request := range w.audited {
		i := request.position
		var reply fsm.Reply
		switch {
		case w.refusals[i] != nil && (err != nil || w.answered[i] != nil):
			reply = errorReply(w.refusals[i])
		case err != nil && request.Stage.Number != 0:
			continue
		case err != nil:
			reply = errorReply(err)
		case i >= len(replies) || w.outcomes[i] == fsm.FateDeferred || w.outcomes[i] == fsm.FateReplaced:
			continue
		case request.Stage.Number != 0 && !replies[i].IsError():
			continue
		default:
			reply = replies[i]
		}
		c.auditRequest(request.Request, reply, w)
	}
}

func (c *conn) auditRequest(request fsm.Request, reply fsm.Reply, w *agentWrites) {
	replies := []fsm.Reply{reply}
	if request.Multi {
		replies = repliesInTransaction(reply, len(request.Calls))
	}
	for i, reply := range replies {
		call := request.Calls[i]
		r, err := c.server.table.lookup(call.Args)
		if err != nil || !r.isAudited() {
			continue
		}
		a := action{from: c.originFor(request.Client), row: r, call: call, reply: reply}
		if w.Again {
			a.notes = []slog.Attr{slog.Bool("resent", true)}
		}
		if job := polledJob(call.Args); job != 0 && r.Container == "SESSION" {
			c.server.auditPolledJob(a, job)
			continue
		}
		c.server.record(a)
	}
}

func (s *Server) noteScript() {
	if !s.sentScripts.Load() { // a store for each script would make the processors contend
		s.sentScripts.Store(true)
	}
}

// awaitScripts waits until this node has applied the writes that it has answered. A follower may answer a script from the
// leader's reply, and records the script's commands only when it runs them itself.
func (s *Server) awaitScripts(ctx context.Context) {
	if s.isAgent() || !s.sentScripts.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outcomeGrace)
	defer cancel()
	if err := s.node.AwaitChanged(ctx); err != nil {
		s.log.Warn("stopping before the last writes are applied; the audit trail may lack commands of their scripts", "error", err)
	}
}
