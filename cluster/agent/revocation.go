package agent

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/jitter"
	"holdfast/internal/trust"
)

// refusalListener is a Listener that disconnects the clients of a user whom the nodes have stopped accepting. Otherwise
// those that need no node, as under MONITOR, would outlive the revocation of their password.
type refusalListener interface {
	Refused(*User)
}

// setRefused records whether the nodes refuse both the user's password and its ticket.
func (u *User) setRefused(refused bool) {
	was := u.refused.Swap(refused)
	if l, ok := u.agent.config.Listener.(refusalListener); ok && refused && !was {
		l.Refused(u)
	}
}

// recheckLogins has the node accept or refuse each user with clients anew, after it has reported that it has ended some
// logins. The monitor needs no such hint, because it notices that its own connection is closed.
func (a *Agent) recheckLogins() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range a.users {
		if u.clients > 0 && !u.own && u.LoggedIn() && u.rechecks.Add(1) == 1 {
			a.wg.Go(u.recheck)
		}
	}
}

// recheck uses a connection of the user until User.rechecks is 0. If the node has closed the connection and refuses a new
// one, User.grow marks the user as refused.
func (u *User) recheck() {
	for left := int32(1); left > 0; {
		ctxtime.Sleep(u.ctx, jitter.UpTo(min(u.agent.nodes.fleet.spread(), idleInterval)))
		asked := u.rechecks.Load()
		u.refresh(u.ctx)
		left = u.rechecks.Add(-asked)
	}
}

// watchCAs keeps Agent.roots up to date until the agent closes. If the files are on a disk that hangs, only this
// goroutine blocks.
func (a *Agent) watchCAs() {
	for ctxtime.Sleep(a.ctx, time.Second) {
		a.roots.Store(a.config.TLS(a.config.Nodes[0]).RootCAs)
	}
}

// nodeTrust is the reason for which a TLS connection trusts its node.
type nodeTrust struct {
	agent  *Agent
	secure *tls.Conn
	began  time.Time
	roots  *x509.CertPool // the CAs with which the node was last verified
}

var errRemovedCA = errors.New("the CA of its certificate has been removed from --tls-ca")

// check returns an error if the agent's CAs have changed, and no longer vouch for the node. t is nil without TLS.
func (t *nodeTrust) check() error {
	if t == nil {
		return nil
	}
	roots := t.agent.roots.Load()
	if roots == t.roots {
		return nil
	}
	state := t.secure.ConnectionState()
	if !state.HandshakeComplete {
		return nil
	}
	if !trust.Holds(roots, state.PeerCertificates, t.began) {
		return errRemovedCA
	}
	t.roots = roots
	return nil
}
