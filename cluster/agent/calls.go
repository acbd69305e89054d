package agent

import (
	"context"
	"math"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// Call sends a node a command that concerns the node or the cluster, not keys, and returns the reply. call.Resend
// decides whether and how the command is resent in a failover.
func (u *User) Call(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	return u.call(ctx, u.take, call)
}

// CallLong is Call for a command that may run indefinitely, such as WAIT. Config.Timeout bounds only each wait for a
// connection.
func (u *User) CallLong(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	u.pool.longCalls.Add(1)
	defer u.pool.longCalls.Add(-1)
	return u.call(ctx, u.takeForLongCall, call)
}

func (u *User) call(ctx context.Context, get func(context.Context) (*conn, error), call fsm.Call) (reply fsm.Reply, err error) {
	switch call.Resend {
	case fsm.ResendByID:
		reply, err = u.writeCommand(ctx, call)
		return reply, u.writeFailed(err)
	case fsm.ResendNever:
		return u.callOnce(ctx, get, call)
	}
	_, err = u.retry(ctx, get, func(c *conn) (err error) {
		reply, err = c.call(ctx, call)
		return err
	})
	return reply, err
}

// callOnce sends a command at most once, and returns outbox.ErrUncertain if the connection breaks afterwards. It first
// tests the connection with AGENT OPEN, so that a node that failed before the command causes a pause and not an error.
func (u *User) callOnce(ctx context.Context, get func(context.Context) (*conn, error), call fsm.Call) (reply fsm.Reply, err error) {
	_, err = u.retry(ctx, get, func(c *conn) (err error) {
		if _, err := u.agent.open(c); err != nil {
			return err
		}
		reply, err = c.call(ctx, call)
		if isBroken(err) {
			u.drop(c, err)
			return outbox.ErrUncertain
		}
		return err
	})
	return reply, err
}

func (c *conn) call(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	if _, bounded := ctx.Deadline(); !bounded && !c.keepalives {
		c.idleTimeout = forever
	}
	return c.ask(agentproto.NameCall, agentproto.Call{Call: call, Client: agentproto.ClientOf(ctx)}.Encode())
}

const forever = time.Duration(math.MaxInt64 / 2)
