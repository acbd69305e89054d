package resp

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/singleflight"

	"holdfast/fsm"
)

// checkLeader records whether the server has a leader. Without a leader, or while the node lags, it marks the known ACL
// users as possibly stale, and it starts to fetch them from the leader when needed. It must be called ten times a
// second.
func (a *accounts) checkLeader(now time.Time, cluster *Status) {
	hasLeader := cluster.LeaderID != ""
	if hasLeader {
		a.leaderless.Store(0)
	} else {
		a.leaderless.CompareAndSwap(0, now.UnixNano())
	}
	if !hasLeader || cluster.LeftBehind {
		a.current.Store(false)
	}
	if cluster.LeftBehind || hasLeader && !a.current.Load() {
		a.fetchUsers() // a node that has not caught up does not learn of changed users from its own log
	}
}

// learnTimeout limits the wait for the leader's copy of the users. It is shorter than the default of
// Config.AuthTimeout, so that a client that sends a wrong password to a node without a leader still gets an answer.
const learnTimeout = 5 * time.Second

// learnTimeout returns how long to wait for the leader's copy of the users. Without a leader, the constant learnTimeout
// counts from when the leader was lost, so that the commands of a pipeline do not each wait for the full time.
func (a *accounts) learnTimeout() time.Duration {
	if since := a.leaderless.Load(); since != 0 {
		return learnTimeout - time.Since(time.Unix(0, since))
	}
	return learnTimeout
}

// fetchUsers asks the leader for the current users, or joins such a query that is already in flight.
func (a *accounts) fetchUsers() <-chan singleflight.Result {
	return a.fetching.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(a.env.background, a.learnTimeout())
		defer cancel()
		caughtUp, err := a.store.LearnUsers(ctx)
		if err == nil {
			a.current.Store(caughtUp)
			a.known.Store(true)
		}
		return nil, err
	})
}

// learnUsers waits until this server knows the current ACL users.
func (a *accounts) learnUsers(ctx context.Context) error {
	// Try twice: the first attempt may join an earlier query for the ACL users, whose answer may be outdated. A second
	// query is sure to have begun after this call did.
	for range 2 {
		if a.current.Load() {
			return nil
		}
		select {
		case answer := <-a.fetchUsers():
			if answer.Err != nil || !answer.Shared {
				return answer.Err
			}
		case <-ctx.Done():
			return errors.New("the connection was closed")
		}
	}
	return nil
}

// staleReadsAfter is how long a node that has just started must be without a leader before it checks READONLY reads
// against the users that it has restored from its own disk.
const staleReadsAfter = 10 * time.Second

// mayReadStale reports whether a read under READONLY may be checked against the users that this node knows, without
// confirming them. That is allowed only while there is no leader. After a start the node first waits staleReadsAfter
// for one, because passwords may have changed since its last snapshot.
func (a *accounts) mayReadStale() bool {
	since := a.leaderless.Load()
	return since != 0 && (a.known.Load() || time.Since(time.Unix(0, since)) > staleReadsAfter)
}

// confirmLogin rechecks a provisional login at a node. If the login has become invalid, the connection returns to its
// state before AUTH. stale means that the next command is a read under READONLY.
func (c *conn) confirmLogin(stale bool) error {
	valid, err := c.login.recheck(c.server.node, stale)
	if err != nil || valid {
		return err
	}
	return c.restart()
}

// isHarmless reports whether a command may run under a provisional login (one that was checked against possibly stale
// users) without rechecking that login. That holds for PING, and for the commands of this package that have the flag
// fsm.Stale and are neither administrative nor pub/sub.
func (r *row) isHarmless() bool {
	needsNoLeader := r.run != nil && r.Flags&fsm.Stale != 0
	isPrivileged := r.Flags&(fsm.Admin|fsm.PubSub) != 0
	return r.full == "ping" || (needsNoLeader && !isPrivileged)
}
