package fsm

import (
	"slices"

	"holdfast/fsm/internal/acl"
)

// ConfiningRule is the ACL rule that confines a user, so that it can share a cluster with others that it must know nothing
// of. Redis applies a user's patterns only to the keys and channels that a command names. For a confined user, they also
// filter SCAN, KEYS, PUBSUB, keyspace events and the invalidations of CLIENT TRACKING. The rule also grants that SCAN
// and that KEYS.
//
// The rule has the syntax with which Redis allows a command for one first argument. Redis and earlier releases therefore
// load it too, and it grants nothing there, because "confined" is no cursor.
const ConfiningRule = acl.ConfiningRule

// Confined reports whether the user has ConfiningRule, and may not do everything.
func (u *User) Confined() bool { return (*acl.User)(u).Confined() }

// At returns the user as the keyspace treats it at a cluster version. Before VersionConfinement, ConfiningRule has no
// meaning there.
func (u *User) At(v Version) *User {
	if v >= VersionConfinement || !u.Confined() {
		return u
	}
	return (*User)((*acl.User)(u).Unconfined())
}

// ListingAt returns the user whose rules decide whether it may run SCAN or KEYS at a cluster version. ConfiningRule counts
// only from the version on in which it grants that command.
func (u *User) ListingAt(c *Command, v Version) *User {
	if c.isScan() || v >= confinedKeys {
		return u.At(v)
	}
	return (*User)((*acl.User)(u).Unconfined())
}

// SeesKey reports whether one of the user's key patterns matches a key, in whichever database.
func (u *User) SeesKey(key []byte) bool {
	return u.seesKeyIn(anyDatabase, key)
}

const anyDatabase = -1

func (u *User) seesKeyIn(db int, key []byte) bool {
	for i := range u.Selectors {
		s := &u.Selectors[i]
		if (db == anyDatabase || s.AllowsDatabase(db)) && (s.AllKeys || s.AllowsKey(key, nil)) {
			return true
		}
	}
	return false
}

// SeesChannel reports whether the user may use a channel, or a pattern of PSUBSCRIBE if pattern is set.
func (u *User) SeesChannel(name string, pattern bool) bool {
	return slices.ContainsFunc(u.Selectors, func(s Selector) bool { return s.AllowsChannel(name, pattern) })
}

// ListsKeys reports whether a command is SCAN or KEYS, which show a confined user only its own keys.
func (c *Command) ListsKeys() bool { return c.isScan() || c.Container == "" && c.Name == "KEYS" }

func (c *Command) isScan() bool { return c.Container == "" && c.Name == "SCAN" }

// listsFor returns the user whose keys the current SCAN or KEYS shows, or nil if it shows all. A user also counts as
// confined if it has lost the permission for the command since its connection checked that, as by being deleted.
func (tx *Tx) listsFor(args [][]byte) *User {
	if tx.user == nil || !tx.since(VersionConfinement) {
		return nil
	}
	if tx.user.Confined() || tx.checkACL(tx.db, tx.command, args) != nil {
		return tx.user
	}
	return nil
}
