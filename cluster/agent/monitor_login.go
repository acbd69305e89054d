package agent

import (
	"context"
	"time"
)

// loginResult is the result of opening a connection for the monitor and logging in on it.
type loginResult struct {
	monitorConn *conn // the logged-in connection; nil after an error
	user        *User
	runID       string // run id of the process that has answered, even if the login failed; "" if unknown
	err         error
}

func (a loginResult) discard() {
	if a.monitorConn != nil {
		a.monitorConn.Close()
	}
}

func (s *nodes) openMonitor(ctx context.Context, n *node, authTimeout time.Duration) loginResult {
	a := loginResult{user: s.agent.monitorUser()}
	c, err := s.agent.dial(ctx, n, a.user.login(), true, authTimeout)
	if c != nil {
		a.runID = c.runID
	}
	a.err = err
	if err == nil {
		a.monitorConn = c
	}
	return a
}

// logInMonitor is like openMonitor for a connection that is already open. It closes the connection after an error.
func (s *nodes) logInMonitor(ctx context.Context, c *conn) loginResult {
	defer context.AfterFunc(ctx, c.Close)()
	a := loginResult{user: s.agent.monitorUser(), runID: c.runID}
	a.err = s.agent.introduce(c, a.user.login(), loginTimeout)
	if a.err != nil {
		c.Close()
		return a
	}
	a.monitorConn = c
	return a
}

// logInAgain opens a new connection for the monitor at the node in use, and checks that it leads to the agent's cluster.
func (s *nodes) logInAgain(ctx context.Context, n *node, authTimeout time.Duration) loginResult {
	a := s.openMonitor(ctx, n, authTimeout)
	a.err = s.admit(n, a.monitorConn, a.err)
	return a
}

// startLogin runs logInAgain in the background. If ctx ends before the result is received, the connection is closed.
func (s *nodes) startLogin(ctx context.Context, n *node, authTimeout time.Duration) <-chan loginResult {
	result := make(chan loginResult)
	s.agent.wg.Go(func() {
		a := s.logInAgain(ctx, n, authTimeout)
		select {
		case result <- a:
		case <-ctx.Done():
			a.discard()
		}
	})
	return result
}

// recordLogin makes a successful login the monitor's connection to n, or records that the node has refused the user. A
// refusal is no reason to fail over: the node is alive, and other users may be able to log in.
func (s *nodes) recordLogin(n *node, a loginResult) {
	switch {
	case a.err == nil:
		if n.monitorConn != a.monitorConn {
			n.close()
		}
		n.monitorConn = a.monitorConn
		a.user.refused.Store(false)
		s.learn(n, a.monitorConn.welcome)
		s.accepted.Store(true)
	case isRefusal(a.err):
		a.user.setRefused(true)
		s.accepted.Store(false)
		if a.user.own {
			s.agent.limitedLog.Warn("the nodes refuse this agent's user; its clients must AUTH themselves", "user", a.user.name, "reason", a.err)
		}
	}
}
