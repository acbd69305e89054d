package fsm

import (
	"slices"
	"strings"

	"holdfast/fsm/internal/acl"
)

// User is an ACL user: see acl.User. It is a type of its own, not an alias, so that Check can take a Command.
type User acl.User

// Aliases for the parts of a User, and for the interface that lists the commands and categories that ACL rules may
// name.
type (
	Selector     = acl.Selector
	KeyPattern   = acl.KeyPattern
	CommandNames = acl.CommandNames
)

// NewUser returns a disabled user without permissions.
func NewUser(name string) *User { return (*User)(acl.NewUser(name)) }

// DefaultUser returns the initial user "default": unrestricted, with the given password hash, or nopass if it is "".
func DefaultUser(hash string) *User { return (*User)(acl.DefaultUser(hash)) }

// Unrestricted reports whether the user may do everything.
func (u *User) Unrestricted() bool { return (*acl.User)(u).Unrestricted() }

// String returns the user's line in ACL LIST. ParseUser is its inverse.
func (u *User) String() string { return (*acl.User)(u).String() }

// With returns a copy of the user with the given ACL rules applied. If err is not nil, bad is the offending rule. The
// parameter names lists the commands that rules may refer to; nil allows any command.
func (u *User) With(rules []string, names CommandNames) (changed *User, bad string, err error) {
	return u.with(rules, acl.Dialect{Names: names})
}

func (u *User) with(rules []string, d acl.Dialect) (changed *User, bad string, err error) {
	user, bad, err := (*acl.User)(u).With(rules, d)
	return (*User)(user), bad, err
}

// PasswordRule replaces the password in a rule ">password" or "<password" by its hash, and leaves other rules unchanged.
func PasswordRule(rule string) string { return acl.PasswordRule(rule) }

// PasswordHash returns the form in which a password is stored: its SHA-256 in hexadecimal digits.
func PasswordHash(password string) string { return acl.PasswordHash(password) }

// MergeSelectors joins selectors that were sent as several arguments: see acl.MergeSelectors.
func MergeSelectors(words []string) (rules []string, bad string) { return acl.MergeSelectors(words) }

// ErrRule returns the error that ACL SETUSER reports for an invalid rule.
func ErrRule(rule string, err error) error {
	return NewError("ERR", "Error in ACL SETUSER modifier '"+rule+"': "+err.Error())
}

// ParseUser is the inverse of User.String. It also parses any other line that consists of the word "user", a name and
// ACL rules.
func ParseUser(line string) (*User, error) { return parseUser(line, acl.Dialect{}) }

func parseUser(line string, d acl.Dialect) (*User, error) {
	if user := acl.Read(line); user != nil && !d.Version3 && !(d.NoDatabases && user.LimitsDatabases()) {
		return (*User)(user), nil
	}
	words := strings.Fields(line)
	if len(words) < 2 || words[0] != "user" {
		return nil, NewError("ERR", "a line of users must begin with 'user' and a name")
	}
	rules, bad := MergeSelectors(words[2:])
	if bad != "" {
		return nil, acl.ErrSyntax
	}
	user, bad, err := NewUser(words[1]).with(rules, d)
	if err != nil {
		return nil, ErrRule(bad, err)
	}
	return user, nil
}

// Users is the immutable set of users that ACL SETUSER has created. Each change produces a new Users.
type Users struct{ list []*User }

// ParseUsers parses lines in the format of ACL LIST.
func ParseUsers(lines []string) (*Users, error) { return parseUsers(lines, acl.Dialect{}) }

func parseUsers(lines []string, d acl.Dialect) (*Users, error) {
	users := &Users{}
	for _, line := range lines {
		user, err := parseUser(line, d)
		if err != nil {
			return nil, err
		}
		users = users.with(user)
	}
	return users, nil
}

// All returns the users, sorted by name.
func (u *Users) All() []*User { return u.list }

// LoadCommand returns the internal command ACL LOAD that replaces all users of the state with the users in u.
func (u *Users) LoadCommand() [][]byte {
	args := [][]byte{[]byte("ACL"), []byte("LOAD")}
	for _, user := range u.list {
		args = append(args, []byte(user.String()))
	}
	return args
}

// Get returns the user with the given name, or nil if there is none.
func (u *Users) Get(name string) *User {
	if i, found := u.find(name); found {
		return u.list[i]
	}
	return nil
}

func (u *Users) find(name string) (int, bool) {
	return slices.BinarySearchFunc(u.list, name, func(u *User, name string) int { return strings.Compare(u.Name, name) })
}

// with returns a copy of the set in which user is added, or replaces the user of the same name.
func (u *Users) with(user *User) *Users {
	i, found := u.find(user.Name)
	list := slices.Clone(u.list)
	if found {
		list[i] = user
	} else {
		list = slices.Insert(list, i, user)
	}
	return &Users{list}
}

func (u *Users) without(name string) *Users {
	i, found := u.find(name)
	if !found {
		return u
	}
	return &Users{slices.Delete(slices.Clone(u.list), i, i+1)}
}

// Users returns the ACL users as of the last applied entry. The pointer changes whenever the users do.
func (m *Machine) Users() *Users { return m.users.Load() }

// userNamed returns the ACL user that a request names. If that has been deleted since, it returns one without permissions.
func (m *Machine) userNamed(name string) *User {
	if user := m.users.Load().Get(name); user != nil {
		return user
	}
	return NewUser(name)
}
