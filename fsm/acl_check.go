package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Denial says why an ACL user may not run a command line.
type Denial struct {
	Reason string // what was denied: "database", "command", "key" or "channel"
	Object string // the full name of the denied command, or the denied database, key or channel

	position int // index of the denied key or channel among the command line's keys or channels
}

// Code returns the Redis error code. Together with Error, it lets a Denial serve as the error reply to the client.
func (d *Denial) Code() string { return "NOPERM" }
func (d *Denial) Error() string {
	switch d.Reason {
	case "command":
		return fmt.Sprintf("this user has no permissions to run the '%s' command", d.Object)
	case "database":
		return "No permissions to access database " + d.Object
	}
	return fmt.Sprintf("this user has no permissions to access one of the %ss used as arguments", d.Reason)
}

// Explain returns the denial as ACL DRYRUN words it.
func (d *Denial) Explain() string {
	if d.Reason == "command" {
		return fmt.Sprintf("This user has no permissions to run the '%s' command", d.Object)
	}
	return fmt.Sprintf("This user has no permissions to access the '%s' %s", d.Object, d.Reason)
}

// Check is like CheckIn, but ignores the rules for databases.
func (u *User) Check(c *Command, args [][]byte) *Denial { return u.check(nil, c, args) }

// CheckIn returns nil if the user may run the command line at the given place. Otherwise it returns the denial from the
// selector that came closest to allowing the line.
func (u *User) CheckIn(at Place, c *Command, args [][]byte) *Denial {
	if u.Unrestricted() || !u.LimitsDatabases() {
		return u.check(nil, c, args)
	}
	return u.check(at.databasesOf(c, args), c, args)
}

// check is CheckIn for a command line that needs the given databases.
func (u *User) check(databases []int, c *Command, args [][]byte) *Denial {
	if u.Unrestricted() {
		return nil
	}
	var closest *Denial
	for i := range u.Selectors {
		d := u.checkSelector(&u.Selectors[i], databases, c, args)
		if d == nil {
			return nil
		}
		if closest == nil || relevance[d.Reason] > relevance[closest.Reason] || d.Reason == closest.Reason && d.position > closest.position {
			closest = d
		}
	}
	return closest
}

var relevance = map[string]int{"database": 0, "command": 1, "key": 2, "channel": 3}

// actAs sets Tx.user to the ACL user with the given name, or to nil if the name is "".
func (tx *Tx) actAs(name string) {
	tx.user = nil
	if name != "" {
		tx.user = tx.m.userNamed(name).At(cmp.Or(tx.version, tx.m.version))
	}
}

// checkACL checks a command line that runs inside the keyspace, in the database db, against Tx.user.
func (tx *Tx) checkACL(db int, c *Command, args [][]byte) *Denial {
	if tx.user == nil {
		return nil
	}
	if c.Flags&ScriptOnly != 0 && tx.since(clientCategories) {
		c = c.withClientCategories()
	}
	user := tx.user
	if user.Confined() && c.ListsKeys() {
		user = user.ListingAt(c, cmp.Or(tx.version, tx.m.version))
	}
	return user.CheckIn(Place{DB: db, Databases: len(tx.m.dbs)}, c, args)
}

func (u *User) checkSelector(s *Selector, databases []int, c *Command, args [][]byte) *Denial {
	for _, db := range databases {
		if !s.AllowsDatabase(db) {
			return &Denial{Reason: "database", Object: strconv.Itoa(db)}
		}
	}
	name := c.FullName()
	isFiltered := u.Confined() && c.ListsKeys() && s.Confines()
	if c.Flags&NoAuth == 0 && !isFiltered && !allowsCommand(s, c, args) {
		return &Denial{Reason: "command", Object: name}
	}
	var denial *Denial
	if !s.AllKeys {
		position := 0
		c.KeysIn(args, func(key []byte, r KeyRange) {
			if denial == nil && !slices.Contains(r.Use, "not_key") && !s.AllowsKey(key, r.UseIn(args)) {
				denial = &Denial{Reason: "key", Object: string(key), position: position}
			}
			position++
		})
	}
	if denial == nil && !s.AllChannels {
		for i, channel := range channelsIn(name, args) {
			if !s.AllowsChannel(string(channel), name == "psubscribe") {
				return &Denial{Reason: "channel", Object: string(channel), position: i}
			}
		}
	}
	return denial
}

// readsAllKeys reports whether the user has a selector that allows both the command line and reading every key of a
// database.
func (u *User) readsAllKeys(db int, c *Command, args [][]byte) bool {
	return u.Unrestricted() || slices.ContainsFunc(u.Selectors, func(s Selector) bool {
		all := s.AllKeys || slices.ContainsFunc(s.Keys, func(k KeyPattern) bool { return k.Read && k.Pattern == "*" })
		return all && u.checkSelector(&s, []int{db}, c, args) == nil
	})
}

// allowsCommand reports whether the selector's command rules allow the command. The last matching rule decides.
func allowsCommand(s *Selector, c *Command, args [][]byte) bool {
	full := c.FullName()
	for _, rule := range slices.Backward(s.Commands) {
		name := rule[1:]
		fits := name == full || name == "@all" || c.Container != "" && strings.EqualFold(name, c.Container)
		if category, ok := strings.CutPrefix(name, "@"); ok && !fits {
			fits = slices.Contains(c.Categories(), "@"+category)
		} else if command, argument, ok := strings.Cut(name, "|"); ok && !fits {
			fits = command == full && len(args) > 1 && strings.EqualFold(argument, string(args[1]))
		}
		if fits {
			return rule[0] == '+'
		}
	}
	return false
}

// AllowsPart reports whether the user has a rule that grants a part of a command, and no later rule of the same selector
// denies the command line. The caller knows what that part is.
func (u *User) AllowsPart(rule string, c *Command, args [][]byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s Selector) bool {
		at := slices.Index(s.Commands, rule)
		if at < 0 {
			return false
		}
		later := Selector{Commands: append([]string{"+@all"}, s.Commands[at+1:]...)}
		return allowsCommand(&later, c, args)
	})
}

func channelsIn(name string, args [][]byte) [][]byte {
	switch name {
	case "publish", "spublish":
		return args[1:2]
	case "subscribe", "ssubscribe", "psubscribe":
		return args[1:]
	}
	return nil
}
