package resp

import (
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// A command such as ACL SETUSER changes the cluster in two steps. First a node checks it and turns it into one request, which runs once
// because it has an id: the node's own, or that of the agent that has sent the command among its writes. Then the command may wait
// until all nodes have followed the change, which is safe to repeat.

// translator checks a command line at a node, and returns the request that carries it out. That has no calls if there is nothing to do.
type translator func(s *Server, args [][]byte) (fsm.Request, error)

// administrationRole takes the two steps.
type administrationRole interface {
	// change returns the reply to the request of a row's translator, or nil if nothing had to be written.
	change(c *conn, r *row, args [][]byte) (fsm.Reply, error)

	// settle returns when every node that can be reached has the present users and settings.
	settle(c *conn) error
}

func requestOf(args [][]byte) fsm.Request { return fsm.Request{Calls: []fsm.Call{{Args: args}}} }

// asSent is the translator of a command that the keyspace checks.
func asSent(_ *Server, args [][]byte) (fsm.Request, error) { return requestOf(args), nil }

// changeCluster is the handler of a command that needs only the first step.
func changeCluster(c *conn, args [][]byte) (fsm.Reply, error) {
	r, err := c.server.table.lookup(args)
	if err != nil {
		return nil, err
	}
	return c.server.role.change(c, r, args)
}

// changeEverywhere is the handler of a command that changes users or settings.
func changeEverywhere(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := changeCluster(c, args)
	switch {
	case err != nil || reply.IsError():
		return reply, err
	case reply == nil:
		return fsm.OK, nil
	case reply[0] == '*': // the transaction of configSet, whose commands cannot fail by themselves
		reply = fsm.OK
	}
	if c.server.role.settle(c) != nil {
		return nil, errUnfinished
	}
	return reply, nil
}

// requestFor translates a command of the connection's user at a node.
func (c *conn) requestFor(r *row, args [][]byte) (fsm.Request, error) {
	request, err := r.toRequest(c.server, args)
	if c.login.needsACLInKeyspace(r) {
		request.User = c.login.user.Name
	}
	return request, err
}

func (*nodeRole) change(c *conn, r *row, args [][]byte) (fsm.Reply, error) {
	request, err := c.requestFor(r, args)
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
	return r.server.revokeDeleted(c.ctx)
}

// change does not use Store.Write, which during a migration may lead to the source.
func (*agentRole) change(c *conn, _ *row, args [][]byte) (fsm.Reply, error) {
	use := c.server.grants.BeginAny()
	defer use.End()
	return c.callUpstream(fsm.Call{Args: args, Resend: fsm.ResendByID})
}

func (*agentRole) settle(c *conn) error {
	reply, err := c.callUpstream(fsm.Call{Args: [][]byte{[]byte("AGENT"), []byte("SETTLE"), nil}})
	if err != nil {
		return err
	}
	return replyError(reply)
}

func agentSettle(c *conn, _ *wire.Decoder) ([]byte, error) { return nil, c.server.role.settle(c) }
