package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"holdfast/fsm"
)

// userTime is how long a user without clients is kept. An application may log in for each request.
const userTime = time.Minute

// sparePasswords is how many users of one name are kept without clients: enough for a rotation. A user without a password
// accepts any, so there could be one for each login.
const sparePasswords = 2

// join counts a client of a user. It returns nil if the user is unknown and must not be created.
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
		a.wg.Go(u.keep)
	}
	u.clients++
	if u.clients == 1 {
		a.removeSpare(u)
	}
	return u
}

// Leave ends what Login has begun.
func (u *User) Leave() { u.leave(true) }

// leave counts a client out. One that has not got in does not prolong the user's life.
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

// removeSpare needs a.mu.
func (a *Agent) removeSpare(u *User) {
	a.spare[u.name] = slices.DeleteFunc(a.spare[u.name], func(other *User) bool { return other == u })
	if len(a.spare[u.name]) == 0 {
		delete(a.spare, u.name)
	}
}

// forgetUsers ends users that have had no client for a while.
func (a *Agent) forgetUsers(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, spare := range a.spare {
		if i := slices.IndexFunc(spare, func(u *User) bool { return now.Sub(u.last) >= userTime }); i >= 0 {
			a.forget(spare[i])
		}
	}
}

// forget needs a.mu.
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

// watcher returns the user that the monitor logs in as: the agent's own, or a client's if the nodes refuse that.
func (a *Agent) watcher() *User {
	if a.LoggedIn() {
		return a.User
	}
	users := a.allUsers()
	if i := slices.IndexFunc(users, (*User).LoggedIn); i >= 0 {
		return users[i]
	}
	return a.User
}

// learn takes what the node in use says of a user and of its own limits.
func (a *Agent) learn(said *welcome) {
	settings := map[string]string{}
	for _, setting := range said.Settings {
		settings[setting.Name] = setting.Value
	}
	a.limits.Store(&limits{said.MaxMessage, said.MaxStaged, settings, said.Version})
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

// limits are those of the node in use: see welcome.
type limits struct {
	maxMessage int
	maxStaged  int64
	settings   map[string]string
	version    fsm.Version
}

// maxBatchBytes limits what several commands take in one message. A longer command has a message of its own.
const maxBatchBytes = 1 << 20

// batchBytes is maxBatchBytes, or less for a node with a low limit.
func (a *Agent) batchBytes() int {
	if limit := a.limits.Load().maxMessage; limit > 0 {
		return min(maxBatchBytes, limit/2)
	}
	return maxBatchBytes
}

// fitting returns how many of n commands may share a message, at least one.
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

// fittingCalls returns the first calls that may share a message.
func (a *Agent) fittingCalls(calls []fsm.Call) []fsm.Call {
	return calls[:a.fitting(len(calls), func(i int) []fsm.Call { return calls[i : i+1] })]
}

// fittingRequests is fittingCalls for requests.
func (a *Agent) fittingRequests(group []fsm.Request) []fsm.Request {
	return group[:a.fitting(len(group), func(i int) []fsm.Call { return group[i].Calls })]
}
