package resp

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"holdfast/fsm"
)

// answerLocalTouches answers the leading requests of group, the next part of a batch, that are touches covered by
// cached grants (see package grant). It reports whether there were any.
//
// If the nodes are distant, it flushes these replies without waiting for the commands behind them. With nearby nodes
// that would be slower, because the client's next commands would then arrive in two parts, each of which takes a round
// trip.
func (c *conn) answerLocalTouches(b *batch, group []fsm.Request) bool {
	if !c.server.grants.On() {
		return false
	}
	start := time.Now()
	replies := c.server.grants.Answer((*grantee)(c), group)
	if len(replies) == 0 {
		return false
	}
	c.server.stats.countLocalTouches(len(replies))
	c.answerBatch(b, len(replies), replies, nil, time.Since(start))
	if b.replied < len(b.rows) && c.traffic.plan.Distant && !c.isClosing() {
		c.out.flush()
	}
	return true
}

// grantee adapts a conn to the interface grant.Client.
type grantee conn

func (c *grantee) User() *fsm.User  { return c.login.user }
func (c *grantee) Rights() []byte   { return c.login.rights.of(c.login.user) }
func (c *grantee) ReadsStale() bool { return c.readOnly }

// rights caches the digest of a user's permissions, which seldom changes but is sent with every GRANT.
type rights struct {
	user   *fsm.User
	digest [sha256.Size]byte
}

func (r *rights) of(user *fsm.User) []byte {
	if r.user != user {
		public := *user
		public.Passwords = nil // leave out the passwords, which an agent does not know, so that its digest equals the node's
		r.user, r.digest = user, sha256.Sum256([]byte(public.String()))
	}
	return r.digest[:16]
}

var errNoGrant = fsm.NewError("NOPERM", "this user gets no grants")

// checkGrant returns an error unless an agent may run a GRANT command line. The agent checks a local touch against its
// own copy of the permissions, which it updates only every few seconds. It therefore gets grants only while its digest
// of them is current, and only for keys that its user may touch, since a grant reveals the key's deadline.
func (a *agentLink) checkGrant(call fsm.Call) error {
	t, args := a.env.table, call.Args
	if !t.grant.Accepts(len(args)) || !bytes.Equal(args[1], a.login.rights.of(a.login.user)) {
		return errNoGrant
	}
	if a.login.user.Unrestricted() {
		return nil
	}
	for _, key := range args[2:] {
		allows := func(r *row) bool {
			return a.login.denial(r, fsm.Call{DB: call.DB, Args: [][]byte{[]byte(r.Name), key, nil}}) == nil
		}
		if !slices.ContainsFunc(t.touches, allows) {
			return errNoGrant
		}
	}
	return nil
}
