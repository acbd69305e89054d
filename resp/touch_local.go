package resp

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"holdfast/fsm"
)

// answerLocalTouches answers the touches at the beginning of the rest of the batch from the reads before them, and reports
// whether there were any. On a long way, the replies leave without waiting for the commands behind them. On a short one that is slower,
// because the client's next commands then arrive in two parts, and each takes a round trip.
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
	if b.replied < len(b.rows) && c.habits.plan.Distant && !c.isClosing() {
		c.out.flush()
	}
	return true
}

// grantee is a connection as grant.Client.
type grantee conn

func (c *grantee) User() *fsm.User  { return c.login.user }
func (c *grantee) Rights() []byte   { return c.login.rights.of(c.login.user) }
func (c *grantee) ReadsStale() bool { return c.readOnly }

// rights keeps the digest of a user's permissions, which changes seldom and is needed for every read.
type rights struct {
	user   *fsm.User
	digest [sha256.Size]byte
}

func (r *rights) of(user *fsm.User) []byte {
	if r.user != user {
		public := *user
		public.Passwords = nil // an agent does not know them
		r.user, r.digest = user, sha256.Sum256([]byte(public.String()))
	}
	return r.digest[:16]
}

var errNoGrant = fsm.NewError("NOPERM", "this user gets no grants")

// checkGrant checks an agent's command line GRANT. The agent checks a local touch against the permissions that it knows, and hears
// of changes only every few seconds. So it gets grants only while it knows the present ones, and only for keys that its user may
// touch, since a grant shows the deadline.
func (a *agentLink) checkGrant(args [][]byte) error {
	t := a.env.table
	if !t.grant.Accepts(len(args)) || !bytes.Equal(args[1], a.login.rights.of(a.login.user)) {
		return errNoGrant
	}
	if a.login.user.Unrestricted() {
		return nil
	}
	for _, key := range args[2:] {
		allows := func(r *row) bool { return a.login.user.Check(&r.Command, [][]byte{[]byte(r.Name), key, nil}) == nil }
		if !slices.ContainsFunc(t.touches, allows) {
			return errNoGrant
		}
	}
	return nil
}
