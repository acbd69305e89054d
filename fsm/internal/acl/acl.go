// Package acl models Redis ACL users: the rules of ACL SETUSER, the permissions that they grant, and their text in
// ACL LIST. Checking a command line against them needs the command table, and is in package fsm.
package acl

import (
	"slices"

	"holdfast/fsm/internal/glob"
)

// User describes what a client may do (Redis, "ACL"): which commands it may run, on which keys and channels. Users are
// replicated state, so a change applies on every node. A User is immutable once it has been published.
type User struct {
	Name      string
	Enabled   bool
	NoPass    bool     // any password is accepted
	Sanitize  string   // "sanitize-payload", "skip-sanitize-payload" or ""; stored and shown, but without effect
	Passwords []string // the SHA-256 of each password, in hexadecimal digits
	Selectors []Selector

	unrestricted bool // the user may do everything, so no command has to be checked
	confined     bool // see Confined
}

// ConfiningRule is the command rule that makes a user confined: see fsm.ConfiningRule.
const ConfiningRule = "+scan|confined"

// Selector is a set of permissions. A user's first selector holds the rules that are outside parentheses. A command is
// allowed if one selector allows it together with all its keys and channels.
type Selector struct {
	Commands    []string // rules such as "+get" and "-config|set", after "-@all" or "+@all"; the last match decides
	AllKeys     bool
	Keys        []KeyPattern
	AllChannels bool
	Channels    []string

	LimitsDatabases bool  // the selector applies only in Databases
	Databases       []int // in ascending order; never changed in place
}

// KeyPattern is a pattern of keys that may be read, written or both.
type KeyPattern struct {
	Pattern     string
	Read, Write bool
}

func (k KeyPattern) String() string {
	switch {
	case k.Read && k.Write:
		return "~" + k.Pattern
	case k.Read:
		return "%R~" + k.Pattern
	}
	return "%W~" + k.Pattern
}

// NewUser returns a user that has no permissions and cannot log in.
func NewUser(name string) *User {
	return &User{Name: name, Selectors: []Selector{newSelector()}}
}

func newSelector() Selector { return Selector{Commands: []string{"-@all"}} }

// DefaultUser returns the user "default", as it is before ACL SETUSER changes it. It may do everything, and requires
// the password with the given hash, or no password if hash is "".
func DefaultUser(hash string) *User {
	u := NewUser("default")
	u.Enabled, u.NoPass, u.unrestricted = true, hash == "", true
	if hash != "" {
		u.Passwords = []string{hash}
	}
	u.Selectors[0] = Selector{Commands: []string{"+@all"}, AllKeys: true, AllChannels: true}
	return u
}

// Unrestricted reports whether the user may do everything.
func (u *User) Unrestricted() bool { return u.unrestricted }

// Confined reports whether the user is restricted, and one of its selectors has ConfiningRule.
func (u *User) Confined() bool { return u.confined }

// Unconfined returns a copy of the user in which ConfiningRule has no special meaning.
func (u *User) Unconfined() *User {
	c := *u
	c.confined = false
	return &c
}

// Confines reports whether the selector has ConfiningRule.
func (s *Selector) Confines() bool { return slices.Contains(s.Commands, ConfiningRule) }

// derive sets the fields that follow from the user's rules.
func (u *User) derive() {
	u.unrestricted = u.Selectors[0].allowsAll()
	u.confined = !u.unrestricted && slices.ContainsFunc(u.Selectors, func(s Selector) bool { return s.Confines() })
}

func (u *User) clone() *User {
	c := *u
	c.Passwords = slices.Clone(u.Passwords)
	c.Selectors = slices.Clone(u.Selectors)
	for i := range c.Selectors {
		c.Selectors[i] = c.Selectors[i].clone()
	}
	return &c
}

func (s Selector) clone() Selector {
	s.Commands, s.Keys, s.Channels = slices.Clone(s.Commands), slices.Clone(s.Keys), slices.Clone(s.Channels)
	return s
}

// AllowsKey reports whether a key may be used in the given ways, which are the flags that
// COMMAND shows for it. "access" needs the permission to read. "update", "insert" and "delete"
// need the permission to write. Any other use needs one of the two.
func (s *Selector) AllowsKey(key []byte, use []string) bool {
	read := slices.Contains(use, "access")
	write := slices.Contains(use, "update") || slices.Contains(use, "insert") || slices.Contains(use, "delete")
	for _, k := range s.Keys {
		if (k.Read || !read) && (k.Write || !write) && glob.Match([]byte(k.Pattern), key) {
			return true
		}
	}
	return false
}

// AllowsChannel reports whether a channel may be used. If pattern is set, channel is a pattern of PSUBSCRIBE, which is
// allowed only if the rules contain the very same pattern.
func (s *Selector) AllowsChannel(channel string, pattern bool) bool {
	if s.AllChannels {
		return true
	}
	for _, allowed := range s.Channels {
		if pattern && allowed == channel || !pattern && glob.Match([]byte(allowed), []byte(channel)) {
			return true
		}
	}
	return false
}
