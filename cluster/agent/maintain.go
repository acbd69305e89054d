package agent

import (
	"context"
	"slices"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/outbox"
	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
	"holdfast/internal/jitter"
)

const (
	maintainInterval = 5 * time.Second  // how often an idle user's last connection is used, so that no middlebox drops it
	renewInterval    = 15 * time.Second // how often a registration and a ticket are renewed; both expire after a minute
)

// maintenance is the state of User.maintain, the goroutine that does a user's periodic work.
//
// Thousands of idle agents do this work too, so in the steady state it causes no log entry, no quorum round and no new
// connection. Each interval is jittered and begins when the previous work has ended, so slow nodes get fewer requests
// rather than more.
type maintenance struct {
	*User
	renewed time.Time // when the registration and the ticket were last renewed

	testPause jitter.Backoff // between the beginnings of test writes that fail

	// These fields pace the checks of the agent's own password while the nodes refuse it: see isPasswordDue.
	refusedAuth   []string // the AUTH command of the last check
	passwordDue   time.Time
	passwordPause jitter.Backoff
}

// maintain runs until the user closes. It renews the user's ticket and registration, and notices a lost login, even
// while no client sends anything.
func (u *User) maintain() {
	if _, err := u.agent.nodes.wait(u.ctx); err != nil {
		return
	}
	m := maintenance{
		User:          u,
		testPause:     jitter.Backoff{Min: time.Second, Max: maintainInterval},
		passwordPause: jitter.Backoff{Min: renewInterval, Max: 5 * time.Minute},
	}
	check := time.NewTimer(jitter.Around(maintainInterval))
	defer check.Stop()
	for {
		select {
		case <-u.wakeMaintain:
		case <-check.C:
			m.checkLogin()
			check.Reset(jitter.Around(maintainInterval))
		case <-u.ctx.Done():
			return
		}
		if u.LoggedIn() && time.Since(m.renewed) >= renewInterval {
			m.renew()
		}
		if u.LoggedIn() && u.writes.failed.Load() {
			m.testWrites()
		}
	}
}

// checkLogin verifies that the nodes still accept the user. For the agent's own user it also tries the password, so
// that an operator learns of a wrong one before the previous one is removed.
func (m *maintenance) checkLogin() {
	switch {
	case m.agent.nodes.timeoutError() == outbox.ErrNoLeader:
		// Send no AUTH: without a leader the node cannot check a password, and a node of agent protocol 1 would refuse
		// READONLY reads after an AUTH.
		m.refresh(m.ctx)
	case m.own && m.isPasswordDue():
		if err := m.verify(m.ctx); err != nil && !errcode.Has(err, "CLUSTERDOWN") && !m.agent.anonymous.Load() {
			m.agent.limitedLog.Error("the agent's own login fails; check --user and its password", "user", m.name, "reason", err)
		}
	case m.ticket.Load() != 0 && !m.rotated.Load():
		m.verify(m.ctx) // notice a removed password, so that later logins go through verifyAlone
	case m.LoggedIn():
		m.refresh(m.ctx) // if the nodes refuse a new connection, User.grow marks the user as refused
	}
}

// isPasswordDue reports whether checkLogin should try the agent's own password now, and schedules the next check. A
// refused password needs a new connection for each check, and after a rotation a whole fleet may have one. While the
// ticket keeps the agent working, the checks therefore back off, until the agent is given another password.
func (m *maintenance) isPasswordDue() bool {
	if !m.LoggedIn() {
		m.refusedAuth = nil // only the password can log the user in again, so the first check after that is due at once
		return true
	}
	auth, _ := m.agent.authCommand(m.credentials)
	isKnownRefusal := m.rotated.Load() && slices.Equal(auth, m.refusedAuth)
	if isKnownRefusal && time.Now().Before(m.passwordDue) {
		return false
	}
	if !isKnownRefusal {
		m.passwordPause.Reset()
	}
	m.refusedAuth, m.passwordDue = auth, time.Now().Add(m.passwordPause.Next())
	return true
}

// renew extends the user's registration and ticket. Otherwise the cluster would drop them after a minute, and with the
// registration the keys that the user's clients WATCH. It falls back to TICKET, or to a write, for what RENEW has not
// extended.
func (m *maintenance) renew() {
	got, err := m.askRenewal()
	if err != nil {
		return // the fallbacks would fail too, and cost the nodes more
	}
	if got.Ticket == 0 || got.Ticket != m.ticket.Load() {
		err = m.renewTicket()
	}
	if err == nil {
		m.renewed = time.Now()
	}
	isIdle := time.Since(time.Unix(0, m.writes.answered.Load())) >= maintainInterval
	if isIdle && m.outbox.Registered() && got.Incarnation != m.outbox.Incarnation() {
		m.writeNothing()
	}
}

// renewals is the first agent protocol version that has RENEW.
const renewals = 5

// askRenewal sends RENEW, and returns what it has extended. That is nothing at a node of an older protocol.
func (u *User) askRenewal() (got agentproto.Renewed, err error) {
	if u.ticket.Load() == 0 && !u.outbox.Registered() {
		return got, nil
	}
	_, err = u.pooled(u.ctx, func(c *conn) error {
		if c.welcome.Protocol < renewals {
			return nil
		}
		answer, err := c.ask(agentproto.NameRenew, u.identity())
		got, _ = agentproto.DecodeRenewed(answer) // a malformed answer has extended nothing
		return err
	})
	return got, err
}

// testWrites runs after a write has failed, and finds out whether writes work again. If not, it backs off before it
// returns.
func (m *maintenance) testWrites() {
	// After a rollback of the log, a node of agent protocol 1 does not report that it has lost the registration, so a
	// failed write triggers another REGISTER there.
	m.writes.recheck.Store(m.agent.limits.Load().protocol < 2)
	begun := time.Now()
	m.writes.failed.Store(false)
	if err := m.writeNothing(); err == nil {
		m.testPause.Reset()
		return
	}
	m.backOff(&m.testPause, begun)
}

// writeNothing sends a write without an effect. Its result decides whether the agent is ready.
func (u *User) writeNothing() error {
	nothing := fsm.Call{Args: respconn.Args("UNAWAIT", "0")} // no blocked client has the number 0
	_, err := u.Write(u.ctx, []fsm.Request{{Calls: []fsm.Call{nothing}}}, 0)
	if err == nil || base.IsUnstorable(err) {
		// the agent stays ready if the nodes' disks are full: reads still work, and no other agent could do better
		u.writes.stuck.Store(nil)
	} else {
		u.writes.stuck.Store(&err)
	}
	if err != nil {
		u.writes.failed.Store(true)
	}
	return err
}

// backOff waits until the next pause has passed since a failed attempt has begun. It returns early and resets the pause
// when the agent changes its node, so a failover is not delayed.
func (u *User) backOff(pause *jitter.Backoff, begun time.Time) {
	_, changed := u.agent.nodes.state()
	ctx, cancel := context.WithDeadline(u.ctx, begun.Add(pause.Next()))
	defer cancel()
	select {
	case <-changed:
		pause.Reset()
	case <-ctx.Done():
	}
}
