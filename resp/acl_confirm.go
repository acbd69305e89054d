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
	if cluster.LeftBehind || hasLeader && (cluster.Replaying || !a.current.Load()) {
		a.fetchUsers() // a node that has not caught up does not learn of changed users and settings from its own log
	}
}

// learnTimeout limits the wait for the leader's copy of the users. It is shorter than the default of
// Config.AuthTimeout, so that a client that sends a wrong password to a node without a leader still gets an answer.
const learnTimeout = 5 * time.Second

// learnTimeout returns how long to wait for the leader's copy of the users. Without a leader, the constant learnTimeout
// counts from when the leader was lost, so that the commands of a pipeline do not each wait for the full time.
func (a *accounts) learnTimeout() time.Duration {
	since := a.leaderless.Load()
	node, atNode := a.store.(Node)
	if since == 0 || atNode && node.Membership().LeaderID != "" { // checkLeader may not have seen a new leader yet
		return learnTimeout
	}
	return learnTimeout - time.Since(time.Unix(0, since))
}

// fetchUsers asks the leader for the current users, or joins such a query that is already in flight.
func (a *accounts) fetchUsers() <-chan singleflight.Result {
	return a.fetching.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(a.env.background, a.learnTimeout())
		defer cancel()
		caughtUp, err := a.store.LearnUsers(ctx)
		if err == nil && !a.known.Load() {
			err = a.awaitOwnPassword(ctx)
		}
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

// awaitFirstUsers keeps a node that has just started from checking a password against the users of its past. It waits for
// the leader's users, and fails with LOADING if they do not come while the node replays its log.
//
// A node that has no leader, or a cluster that cannot commit, gets no further by waiting, and the operator has to log in
// to find out why. So after learnTimeout such a node accepts provisional logins by the users on its disk.
func (a *accounts) awaitFirstUsers(ctx context.Context) error {
	node, followsLog := a.store.(replayingNode)
	if a.known.Load() || !followsLog || time.Since(a.started) > learnTimeout && !node.Replays() {
		return nil
	}
	if a.learnUsers(ctx) != nil && node.Replays() {
		return errLoading
	}
	return nil
}

// mayReadStale reports whether a read under READONLY may be checked against the users that this node knows, without
// confirming them. That is allowed only while there is no leader, and if one has confirmed the users since the start,
// because passwords may have changed since the node's last snapshot.
func (a *accounts) mayReadStale() bool { return a.leaderless.Load() != 0 && a.known.Load() }

// confirmLogin rechecks a provisional login at a node. If the login has become invalid, the connection returns to its
// state before AUTH. stale means that the next command is a read under READONLY.
func (c *conn) confirmLogin(stale bool) error {
	valid, err := c.login.recheck(stale)
	if err != nil && stale && !c.server.accounts.known.Load() {
		return errLoading
	}
	if err != nil || valid {
		return err
	}
	return c.restart()
}

// isHarmless reports whether a command may run under a provisional login (one that was checked against possibly stale
// users) without rechecking that login. That holds for PING, and for the commands of this package that have the flag
// fsm.Stale and are neither administrative nor pub/sub. CLIENT TRACKING is not harmless, because an idle connection would
// go on receiving the names of changed keys.
func (r *row) isHarmless() bool {
	needsNoLeader := r.run != nil && r.Flags&fsm.Stale != 0
	isPrivileged := r.Flags&(fsm.Admin|fsm.PubSub) != 0 || r.full == "client|tracking"
	return r.full == "ping" || (needsNoLeader && !isPrivileged)
}
