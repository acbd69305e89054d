package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/ctxtime"
	"holdfast/internal/jitter"
	"holdfast/internal/starttls"
)

// pollResult is news from pollAddress about one address.
type pollResult struct {
	address string
	node    *node    // the result of an attempt to log in; nil if no usable node answered
	asking  bool     // the poller is about to use node.monitorConn again, so the search must not choose node for now
	update  *welcome // the node's answer to that request, which ends it
}

// pollAddress reports on an address to the search until ctx ends. It asks quickly at first, because clients are
// waiting, and then less often. Once it has logged in, it keeps asking on that connection, because the node may become
// eligible later, as after an election.
func (f *search) pollAddress(ctx context.Context, address string) {
	begun, authTimeout := time.Now(), quickLoginTimeout
	for ctx.Err() == nil {
		n := f.try(ctx, address, authTimeout)
		var c *conn
		if n != nil {
			c = n.monitorConn // read it now, because n may belong to the monitor once it is sent
		}
		if !f.send(ctx, pollResult{address: address, node: n}) {
			n.close()
			return
		}
		switch {
		case n == nil:
		case c != nil:
			f.pollNode(ctx, n, c, begun)
			continue
		case errors.Is(n.firstLogin.err, errSlowLogin):
			authTimeout = loginTimeout
		default: // retry slowly, because wrong passwords slow down all logins from this host
			ctxtime.Sleep(ctx, loginInterval+jitter.UpTo(min(time.Since(begun)/10, maxDialingInterval)))
			continue
		}
		ctxtime.Sleep(ctx, f.pollPause(begun))
	}
}

// pollNode repeats AGENT OPEN on c, the connection to a node that the search holds, until ctx ends or c fails. It also
// returns after a while, because a load balancer or a changed name may lead a new connection to a better node.
func (f *search) pollNode(ctx context.Context, n *node, c *conn, begun time.Time) {
	end := time.Now().Add(min(max(idleInterval, time.Since(begun)/4), loginInterval) + 4*f.fleet.loginTime())
	for ctxtime.Sleep(ctx, f.pollPause(begun)) && time.Now().Before(end) && f.send(ctx, pollResult{address: n.address, node: n, asking: true}) {
		c.idleTimeout = busyTimeout + f.fleet.loginTime()
		said, _, err := f.agent.askWelcome(c)
		if err != nil {
			f.send(ctx, pollResult{address: n.address})
			return
		}
		f.send(ctx, pollResult{address: n.address, node: n, update: &said})
	}
}

// pollPause returns the pause before the next poll of an address, which grows with the age of the search and with the
// fleet.
func (f *search) pollPause(begun time.Time) time.Duration {
	mean := min(max(checkInterval, time.Since(begun)/10), maxPollPause)
	mean = max(mean, f.fleet.spread())
	return jitter.Around(mean)
}

// send hands a result to the search, and returns false if the search has ended.
func (f *search) send(ctx context.Context, result pollResult) bool {
	select {
	case f.results <- result:
		return true
	case <-ctx.Done():
		return false
	}
}

// try connects to an address and logs in for health checks. It returns nil if no member of a cluster answers, and a
// node without a monitorConn if the login was refused or timed out.
func (s *nodes) try(ctx context.Context, address string, authTimeout time.Duration) *node {
	n := s.newNode(address)
	n.firstLogin = s.openMonitor(ctx, n, authTimeout)
	n.monitorConn = n.firstLogin.monitorConn
	switch err := n.firstLogin.err; {
	case err == nil, errors.Is(err, errSlowLogin):
		return n
	case isRefusal(err):
		s.agent.limitedLog.Warn("a node refuses this agent's user", "node", address, "user", n.firstLogin.user.name, "reason", err)
		return n
	case ctx.Err() != nil:
	case err == errNotHoldfast:
		s.explain(status.NoNode, address+" is "+err.Error())
		s.agent.limitedLog.Error("an address in --nodes is "+err.Error(), "node", address)
	default:
		s.explainHandshake(address, err)
		if errors.Is(err, io.EOF) {
			// The address may be a node's bus port, which closes a client's connection, so suggest checking the port.
			err = fmt.Errorf("it closed the connection: is this its client port, and does that require TLS? (%w)", err)
		}
		if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && starttls.IsSelfMade(failure.UnverifiedCertificates) {
			err = errors.New("that port has no tls-cert, which --tls needs: name a port that has one, or leave out --tls")
		}
		s.agent.limitedLog.Warn("cannot use a node", "node", address, "error", err)
	}
	return nil
}
