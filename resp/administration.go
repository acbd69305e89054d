package resp

import (
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// An administrative command such as ACL SETUSER changes the cluster in two steps. First a node validates it and
// translates it into one request. That request runs exactly once because it has an id: the node's own, or that of the
// agent that has sent the command among its writes. Then the command may wait until all nodes have applied the change,
// which is safe to repeat.

// translator validates an administrative command line at a node, and returns the lines that carry it out, or none if
// there is nothing to do. conn.requestFor gives them the context of the client's command.
type translator func(s *Server, args [][]byte) ([]commandLine, error)

// commandLine is a command's name and its arguments.
type commandLine = [][]byte

// administrationRole is how a node or an agent runs an administrative command such as ACL SETUSER: change replicates
// it, and settle waits for it to take effect everywhere.
type administrationRole interface {
	// change has a command translated by its row's translator, replicates the request, and returns the reply. The reply
	// is nil if nothing had to be written.
	change(c *conn, r *row, args [][]byte) (fsm.Reply, error)

	// settle returns when every reachable node has the current users and settings.
	settle(c *conn) error
}

// asSent is the translator of a command that is replicated unchanged, because the keyspace validates it.
func asSent(_ *Server, args [][]byte) ([]commandLine, error) { return []commandLine{args}, nil }

// changeCluster is the handler of an administrative command that is replicated, but need not wait until all nodes have
// applied it.
func changeCluster(c *conn, args [][]byte) (fsm.Reply, error) {
	r, err := c.server.table.lookup(args)
	if err != nil {
		return nil, err
	}
	return c.server.role.change(c, r, args)
}

// changeEverywhere is the handler of a command that changes users or settings. It answers once every reachable node has
// applied the change.
func changeEverywhere(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := changeCluster(c, args)
	switch {
	case err != nil || reply.IsError():
		return reply, err
	case reply == nil:
		return fsm.OK, nil
	case reply[0] == '*': // an array is the reply to configSet's transaction, whose commands cannot fail individually
		reply = fsm.OK
	}
	c.auditing.committed = reply
	if c.server.role.settle(c) != nil {
		return nil, errUnfinished
	}
	return reply, nil
}

// requestFor translates an administrative command at a node. The request names the connection's user if the keyspace
// has to check that user's permissions.
func (c *conn) requestFor(r *row, call fsm.Call) (fsm.Request, error) {
	if int64(call.DB) >= c.server.settings.Load().databases {
		call.DB = 0 // a client whose database has been dropped can still administer the cluster, and so bring it back
	}
	lines, err := r.toRequest(c.server, call.Args)
	var calls []fsm.Call
	for _, line := range lines {
		calls = append(calls, insteadOf(call, line))
	}
	request := requestOf(calls...)
	request.Author = c.login.authorOf(r)
	if c.login.needsACLInKeyspace(r) {
		request.User = c.login.user.Name
	}
	return request, err
}

func (*nodeRole) change(c *conn, r *row, args [][]byte) (fsm.Reply, error) {
	request, err := c.requestFor(r, c.callOf(args))
	if err != nil || len(request.Calls) == 0 {
		return nil, err
	}
	return c.writeRequest(request)
}

func (r *nodeRole) settle(c *conn) error {
	if err := r.Settle(c.ctx); err != nil {
		return err
	}
	r.server.loadSettings()
	r.server.enforceACL()
	return nil
}

// change sends the command to the agent's node under a request id. It does not use Store.Write, which during a
// migration may lead to the source Redis.
func (*agentRole) change(c *conn, _ *row, args [][]byte) (fsm.Reply, error) {
	use := c.server.grants.BeginAny()
	defer use.End()
	call := c.callOf(args)
	call.Resend = fsm.ResendByID
	return c.callUpstream(call)
}

func (*agentRole) settle(c *conn) error {
	reply, err := c.callUpstream(c.callOf(agentproto.Args(agentproto.NameSettle, nil)))
	if err != nil {
		return err
	}
	return replyError(reply)
}

func agentSettle(c *conn, _ []byte) ([]byte, error) { return nil, c.server.role.settle(c) }
