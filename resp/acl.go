package resp

import (
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"holdfast/fsm"
	"holdfast/resp/internal/guess"
)

// accounts has the ACL users as a server knows them, and checks their passwords. It is safe for concurrent use.
type accounts struct {
	env   *environment
	store Store
	role  guestRole

	defaultUser   *fsm.User                 // used until the cluster has a user "default"
	enforcedUsers atomic.Pointer[fsm.Users] // those that enforceACL has last checked the connections against
	ticketHolders sync.Map                  // of the names of users that may have tickets: see revokeDeleted
	guesses       guess.Throttle
	aclLog        aclLog

	// After a start, without a leader, or while it is left behind, the server may have missed a new password or a deleted user.
	// A login at such a time is provisional.
	current    atomic.Bool  // the Store has the present users
	known      atomic.Bool  // the users have come from a leader at least once since the start
	leaderless atomic.Int64 // Unix nanoseconds since when there is no leader; 0 if there is one
	asking     singleflight.Group
}

// users returns all users sorted by name, including the default user.
func (a *accounts) users() []*fsm.User {
	users := a.store.Users()
	list := slices.Clone(users.All())
	if users.Get("default") == nil {
		i, _ := slices.BinarySearchFunc(list, "default", func(u *fsm.User, name string) int { return strings.Compare(u.Name, name) })
		list = slices.Insert(list, i, a.defaultUser)
	}
	return list
}

// user returns a user by name, or nil if there is none.
func (a *accounts) user(name string) *fsm.User {
	switch user := a.store.Users().Get(name); {
	case user != nil:
		return user
	case name == "default":
		return a.defaultUser
	case name == a.role.firstName(): // an agent that no node has let in yet
		return fsm.NewUser(name)
	}
	return nil
}

func (a *accounts) isProtectedFrom(client net.Addr) bool {
	return !isLocal(client) && a.role.isOpen() && a.env.settings.Load().protectedMode
}

// HasCommand is part of fsm.CommandNames, which checks the names in ACL rules.
func (t *table) HasCommand(name string) bool { return t.byFullName([]byte(name)) != nil }

// HasCategory is part of fsm.CommandNames.
func (t *table) HasCategory(name string) bool { return slices.Contains(aclCategories, name) }

// aclCategories are the categories of Redis, in its order.
var aclCategories = []string{"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
	"hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection",
	"transaction", "scripting"}

// checkACL checks whether the user may run a command line. It adds a denial to the ACL log.
func (c *conn) checkACL(row *row, args [][]byte) error {
	if row.checkedByNode && c.multi == nil {
		return nil // the node checks it, and this agent may not know the present rights
	}
	if row.Flags&fsm.Admin == 0 && c.login.user.Check(&row.Command, args) == nil {
		return nil
	}
	nodeAnswers := c.learnRights() // neither a denial nor an administrator's command may rest on old rights
	err := c.login.check(row, args, aclContext(c.multi != nil))
	if err != nil && nodeAnswers && !expectsDenial(row, args) {
		ReportDenial(c.ctx, c.login.upstream(), args, c.multi != nil)
	}
	return err
}

func aclContext(inMulti bool) string {
	if inMulti {
		return "multi"
	}
	return "toplevel"
}

// learnRights reports whether it has brought the rights of the connection's user up to date, which only an agent does.
func (c *conn) learnRights() bool {
	if learned := c.server.role.learnRights(c, forStep); !learned {
		return false
	}
	return c.login.refresh()
}

// enforceACL closes connections after the users have changed: those of deleted users, and
// those with subscriptions that their user is not allowed any more.
func (s *Server) enforceACL() {
	users := s.store.Users()
	before := s.accounts.enforcedUsers.Swap(users)
	if before == users {
		return
	}
	s.accounts.noteUsers(users)
	go s.revokeDeleted(s.background) // in case the node that ran the command has died
	for _, c := range s.clients.all() {
		user := s.accounts.user(c.profile.currentInfo().user)
		mayStay := user != nil
		if mayStay {
			mayStay = s.hub.enforce(c.socket, user)
		}
		if !mayStay {
			c.kill()
		}
	}
}

// enforce reports whether a connection may stay with its subscriptions. An agent of protocol 2 loses only those that its user is
// not allowed.
func (h *hub) enforce(sock *socket, user *fsm.User) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.byConn[sock]
	if s == nil {
		return true
	}
	for kind := range toChanges {
		for name := range s.names[kind] {
			allows := func(selector fsm.Selector) bool { return selector.AllowsChannel(name, kind == toPattern) }
			switch {
			case slices.ContainsFunc(user.Selectors, allows):
			case s.shared == nil:
				return false
			default:
				h.refuseLocked(s, subscription{kind, name}, &fsm.Denial{Reason: "channel", Object: name})
			}
		}
	}
	return true
}
