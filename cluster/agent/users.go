package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/agentproto"
)

// idleUserTimeout is how long a User without clients is kept, because an application may log in for each request.
const idleUserTimeout = time.Minute

// sparePasswords is how many Users with the same name are kept without clients, which is enough for a password
// rotation. A limit is needed because an ACL user with nopass accepts any password, so each login could create a User.
const sparePasswords = 2

// join returns the User for some credentials and counts one more client of it. It returns nil if the User does not
// exist and create is false.
func (a *Agent) join(who credentials, create bool) *User {
	a.mu.Lock()
	defer a.mu.Unlock()
	u := a.users[who]
	if u == nil && !create {
		return nil
	}
	if u == nil {
		u = newUser(a, who)
		a.users[who] = u
		a.wg.Go(u.sendWrites)
		a.wg.Go(u.maintain)
	}
	u.clients++
	if u.clients == 1 {
		a.removeSpare(u)
	}
	return u
}

// Leave releases a User that Login has returned.
func (u *User) Leave() { u.leave(true) }

// leave decrements the user's number of clients. wasIn is false after a failed login, which does not extend the time
// for which an idle user is kept.
func (u *User) leave(wasIn bool) {
	a := u.agent
	a.mu.Lock()
	defer a.mu.Unlock()
	if wasIn {
		u.last = time.Now()
	}
	u.clients--
	if u.clients > 0 {
		return
	}
	a.spare[u.name] = append(a.spare[u.name], u)
	if len(a.spare[u.name]) > sparePasswords {
		a.forget(a.spare[u.name][0])
	}
}

// removeSpare removes u from the users without clients. The caller must hold a.mu.
func (a *Agent) removeSpare(u *User) {
	a.spare[u.name] = slices.DeleteFunc(a.spare[u.name], func(other *User) bool { return other == u })
	if len(a.spare[u.name]) == 0 {
		delete(a.spare, u.name)
	}
}

// forgetUsers closes users that have had no client for idleUserTimeout.
func (a *Agent) forgetUsers(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, spare := range a.spare {
		if i := slices.IndexFunc(spare, func(u *User) bool { return now.Sub(u.last) >= idleUserTimeout }); i >= 0 {
			a.forget(spare[i])
		}
	}
}

// forget removes a user and closes it in the background. The caller must hold a.mu.
func (a *Agent) forget(u *User) {
	a.removeSpare(u)
	delete(a.users, u.credentials)
	a.wg.Go(func() {
		ctx, cancel := context.WithTimeout(a.ctx, time.Second)
		defer cancel()
		u.close(ctx)
	})
}

// allUsers returns the users in any order.
func (a *Agent) allUsers() []*User {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.users))
}

// monitorUser returns the user that logs in for health checks: the agent's own, or a client's if the nodes refuse the
// agent's own.
func (a *Agent) monitorUser() *User {
	if a.LoggedIn() {
		return a.User
	}
	users := a.allUsers()
	if i := slices.IndexFunc(users, (*User).LoggedIn); i >= 0 {
		return users[i]
	}
	return a.User
}

// learn records the limits, the settings and the user's permissions from a node's answer to AGENT OPEN.
func (a *Agent) learn(said *welcome) {
	settings := map[string]string{}
	for _, setting := range said.Settings {
		settings[setting.Name] = setting.Value
	}
	before := a.limits.Swap(&limits{said.MaxMessage, said.MaxStaged, settings, said.Version, said.Protocol})
	if before.settings[agentproto.EndedLogins] != settings[agentproto.EndedLogins] {
		a.recheckLogins()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	known, user := a.rights.Load(), said.user
	if old := known.Get(user.Name); old != nil && old.String() == user.String() {
		return
	}
	lines := []string{user.String()}
	for _, other := range known.All() {
		if other.Name != user.Name {
			lines = append(lines, other.String())
		}
	}
	if users, err := fsm.ParseUsers(lines); err == nil {
		a.rights.Store(users)
	}
}

// limits holds the limits, settings and cluster version that a node has last reported: see agentproto.Welcome.
type limits struct {
	maxMessage int
	maxStaged  int64
	settings   map[string]string
	version    fsm.Version
	protocol   uint64 // the node's status.AgentProtocol
}

// maxBatchBytes limits the size of a message that holds several commands. A longer command gets a message of its own.
const maxBatchBytes = 1 << 20

// batchBytes returns maxBatchBytes, or half of the node's limit for a message if that is less.
func (a *Agent) batchBytes() int {
	if limit := a.limits.Load().maxMessage; limit > 0 {
		return min(maxBatchBytes, limit/2)
	}
	return maxBatchBytes
}

// fitting returns how many of the first n items fit into one message, where calls(i) returns the commands of item i.
// The result is at least 1 unless n is 0.
func (a *Agent) fitting(n int, calls func(i int) []fsm.Call) int {
	left := a.batchBytes()
	for i := range n {
		for _, call := range calls(i) {
			left -= 16
			for _, arg := range call.Args {
				left -= len(arg) + 4
			}
		}
		if left < 0 {
			return max(i, 1)
		}
	}
	return n
}

// fittingCalls returns the longest prefix of calls that fits into one message, with at least one call.
func (a *Agent) fittingCalls(calls []fsm.Call) []fsm.Call {
	return calls[:a.fitting(len(calls), func(i int) []fsm.Call { return calls[i : i+1] })]
}

// fittingRequests returns the longest prefix of a group that fits into one message, with at least one request.
func (a *Agent) fittingRequests(group []fsm.Request) []fsm.Request {
	return group[:a.fitting(len(group), func(i int) []fsm.Call { return group[i].Calls })]
}
