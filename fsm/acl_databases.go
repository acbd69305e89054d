package fsm

import (
	"slices"
	"strings"

	"holdfast/fsm/internal/acl"
)

// Place says where a command line runs, for the ACL rules db=, alldbs and resetdbs.
type Place struct {
	DB        int // the selected database
	Databases int // how many databases there are
}

// LimitsDatabases reports whether any of the user's permissions is limited to some databases.
func (u *User) LimitsDatabases() bool { return (*acl.User)(u).LimitsDatabases() }

// InAllDatabases returns a copy of the user without its rules for databases, which earlier releases cannot parse.
func (u *User) InAllDatabases() *User { return (*User)((*acl.User)(u).InAllDatabases()) }

// databasesOf returns the databases for which a command line needs permission. A number that is no database is left
// out, because the command then fails anyway.
//
// The rules are those of Valkey 9.1.0, except for MOVE and COPY. There Valkey ignores the selected database, and a DB
// that is not COPY's first option, so that a user could take keys out of any database.
func (p Place) databasesOf(c *Command, args [][]byte) []int {
	switch c.FullName() {
	case "select", "swapdb":
		return p.existing(args[1:])
	case "move":
		return append(p.existing(args[min(2, len(args)):]), p.DB)
	case "copy":
		return append(p.existing(copyTargets(args)), p.DB)
	case "flushall":
		return p.all()
	}
	if c.usesDatabase() {
		return []int{p.DB}
	}
	return nil
}

// existing returns the databases that arguments name, or none if one of them is invalid.
func (p Place) existing(args [][]byte) (databases []int) {
	for _, arg := range args {
		db, ok := ParseInt(arg)
		if !ok || db < 0 || db >= int64(p.Databases) {
			return nil
		}
		databases = append(databases, int(db))
	}
	return databases
}

func (p Place) all() (databases []int) {
	for db := range p.Databases {
		databases = append(databases, db)
	}
	return databases
}

// copyTargets returns the values of COPY's option DB.
func copyTargets(args [][]byte) (targets [][]byte) {
	for i := 3; i+1 < len(args); i++ {
		if is(args[i], "DB") {
			targets = append(targets, args[i+1])
		}
	}
	return targets
}

// usesDatabase reports whether a command takes keys, or has a category that concerns the keyspace.
func (c *Command) usesDatabase() bool {
	isKey := func(r KeyRange) bool { return !slices.Contains(r.Use, "not_key") }
	isOfKeyspace := func(category string) bool {
		return category == "@keyspace" || category == "@read" || category == "@write"
	}
	return slices.ContainsFunc(c.ranges, isKey) || slices.ContainsFunc(c.categories, isOfKeyspace)
}

// hasDatabaseRule reports whether an argument of the internal ACL command is valid only from databaseRules on. The
// argument is a rule of SETUSER, or a line of LOAD.
func hasDatabaseRule(arg []byte) bool {
	line := string(arg)
	if !strings.HasPrefix(line, "user ") {
		line = "user name " + line
	}
	_, now := ParseUser(line)
	_, before := parseUser(line, acl.Dialect{NoDatabases: true})
	return now == nil && before != nil
}
