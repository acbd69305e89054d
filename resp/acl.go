package resp

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"holdfast/fsm"
	"holdfast/resp/internal/loginthrottle"
)

// accounts is a server's view of the ACL users. It checks their passwords and keeps the ACL log. It is safe for
// concurrent use.
type accounts struct {
	env   *environment
	store Store
	role  guestRole

	awaitOwnPassword func(context.Context) error // see Server.awaitOwnPassword

	defaultUser   *fsm.User                 // the user "default" that Config defines; used until the cluster stores one
	enforcedUsers atomic.Pointer[fsm.Users] // the users that enforceACL last checked the connections against
	loginThrottle loginthrottle.Throttle
	aclLog        aclLog

	// These fields track whether the server's users are up to date. After a start, without a leader, or while the node
	// is lagging, the server may have missed a new password or a deleted user. A login at such a time is provisional:
	// see login.provisional.
	current    atomic.Bool  // the Store's users are known to be up to date
	known      atomic.Bool  // a leader has confirmed the users at least once since the server started
	leaderless atomic.Int64 // when the server lost its leader, in Unix nanoseconds; 0 while it has one
	started    time.Time
	fetching   singleflight.Group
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
	case name == a.role.initialUserName():
		// The permissions of an agent's own user are unknown until a node has accepted the agent's login, so return a
		// user without any.
		return fsm.NewUser(name)
	}
	return nil
}

// HasCommand reports whether a command with a full name such as "config|get" exists. It implements fsm.CommandNames,
// which validates the names in ACL rules.
func (t *table) HasCommand(name string) bool { return t.byFullName([]byte(name)) != nil }

// HasCategory reports whether an ACL category, named without "@", exists. It implements fsm.CommandNames.
func (t *table) HasCategory(name string) bool { return slices.Contains(aclCategories, name) }

// aclCategories are the ACL categories of Redis, in the order in which Redis lists them.
var aclCategories = []string{"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
	"hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection",
	"transaction", "scripting"}

// denial returns nil if a user may run a command line in a database. store is the keyspace as that user sees it.
func (a *accounts) denial(user *fsm.User, store Store, r *row, call fsm.Call) *fsm.Denial {
	if user.Unrestricted() {
		return nil
	}
	if user.Confined() && r.ListsKeys() { // a keyspace of an earlier version would not filter the reply
		user = user.ListingAt(&r.Command, a.role.clusterVersion(store))
	}
	denial := user.CheckIn(fsm.Place{DB: int(call.DB), Databases: int(a.env.settings.Load().databases)}, &r.Command, call.Args)
	if denial != nil && allowsInPart(user, r, call.Args) {
		return nil
	}
	return denial
}

// checkACL returns an error unless the connection's user may run a command line. It records a denial in the ACL log.
func (c *conn) checkACL(row *row, args [][]byte) error {
	if row.checkedByNode && c.multi == nil {
		return nil // an agent leaves the check of this command to its node, because its own copy of the permissions may be stale
	}
	call := fsm.Call{DB: c.db, Args: args}
	if c.multi != nil {
		call.DB = c.multi.db
	}
	if row.Flags&fsm.Admin == 0 && c.login.denial(row, call) == nil {
		return nil
	}
	nodeAnswers := c.learnRights() // neither a denial nor an administrative command may rest on stale permissions
	if row.Flags&fsm.Admin != 0 && c.login.isLockedOut() {
		return errNoAuth
	}
	err := c.login.check(row, call, aclContext(c.multi != nil))
	if err != nil && nodeAnswers && !expectsDenial(row, args) {
		ReportDeniedCall(c.ctx, c.login.upstream(), call, c.multi != nil)
	}
	return err
}

func aclContext(inMulti bool) string {
	if inMulti {
		return "multi"
	}
	return "toplevel"
}

// learnRights fetches the current permissions of the connection's user from a node, and reports whether it succeeded.
// At a node it does nothing and returns false.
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
	for _, c := range s.clients.all() {
		user := s.accounts.user(c.profile.currentInfo().user)
		mayStay := user != nil
		if mayStay {
			mayStay = s.hub.enforce(c.socket, user)
		}
		if !mayStay {
			s.endLogin(c)
		}
	}
}

// enforce checks a connection's subscriptions against its user's permissions, and reports whether the connection may
// stay open. The connection of an agent that speaks agent protocol 2 always stays, and loses only the forbidden
// subscriptions.
func (h *hub) enforce(sock *socket, user *fsm.User) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.byConn[sock]
	if s == nil {
		return true
	}
	for kind := range toChanges {
		for name := range s.names[kind] {
			switch {
			case user.SeesChannel(name, kind == toPattern):
			case s.shared == nil:
				return false
			default:
				h.refuseLocked(s, subscription{kind, name}, &fsm.Denial{Reason: "channel", Object: name})
			}
		}
	}
	return true
}
