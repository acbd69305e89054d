package resp

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/singleflight"

	"holdfast/fsm"
)

// checkLeader has to be called ten times a second.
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
		a.askUsers() // until this node has caught up, it does not learn of changes by itself
	}
}

// learnTimeout is shorter than the default of Config.AuthTimeout. So a client that sends a wrong
// password to a node without a leader still gets an answer.
const learnTimeout = 5 * time.Second

// learnTimeout returns what is left of that time since the leader was lost, because the commands of a
// pipeline must not wait one after the other.
func (a *accounts) learnTimeout() time.Duration {
	if since := a.leaderless.Load(); since != 0 {
		return learnTimeout - time.Since(time.Unix(0, since))
	}
	return learnTimeout
}

// askUsers asks the leader for the users, unless a question is on its way already.
func (a *accounts) askUsers() <-chan singleflight.Result {
	return a.asking.DoChan("", func() (any, error) {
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

// learnUsers waits until this node knows the present users.
func (a *accounts) learnUsers(ctx context.Context) error {
	for range 2 { // the first answer may belong to a question from before this call, the second cannot
		if a.current.Load() {
			return nil
		}
		select {
		case answer := <-a.askUsers():
			if answer.Err != nil || !answer.Shared {
				return answer.Err
			}
		case <-ctx.Done():
			return errors.New("the connection was closed")
		}
	}
	return nil
}

// staleReadsAfter is how long a node has to be without a leader after its start before it takes the
// users in its files for the present ones.
const staleReadsAfter = 10 * time.Second

// mayReadStale reports whether the users that this node knows are good enough to check a read under
// READONLY. They are if there is no leader. After a start the node first waits for one, because passwords
// may have changed after the last snapshot.
func (a *accounts) mayReadStale() bool {
	since := a.leaderless.Load()
	return since != 0 && (a.known.Load() || time.Since(time.Unix(0, since)) > staleReadsAfter)
}

// confirmLogin repeats a provisional login at a node. If it is not valid any more, the connection is as before AUTH.
func (c *conn) confirmLogin(stale bool) error {
	valid, err := c.login.recheck(c.server.node, stale)
	if err != nil || valid {
		return err
	}
	return c.restart()
}

// isHarmless reports whether a command shows and changes no more than the state of this server, so that a provisional login will do.
func (r *row) isHarmless() bool {
	needsNoLeader := r.run != nil && r.Flags&fsm.Stale != 0
	isPrivileged := r.Flags&(fsm.Admin|fsm.PubSub) != 0
	return r.full == "ping" || (needsNoLeader && !isPrivileged)
}
