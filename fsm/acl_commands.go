package fsm

import (
	"slices"

	"holdfast/fsm/internal/acl"
)

// aclCommands holds the internal command with which a connection replicates changes to ACL users, after it has
// validated the rules and hashed the passwords. The ACL command that clients call is in package resp.
var aclCommands = []Command{
	{Name: "ACL", Arity: -2, Flags: Write | Internal | Admin, Group: "server", Since: "6.0.0",
		Summary: "Changes users.", Syntax: "SETUSER username [rule ...] | DELUSER username [username ...] | LOAD line [line ...] | REPLACE old line",
		Cost: "O(N)", Run: aclCommand, OptionsVersion: aclRulesVersion},
}

// aclRulesVersion is the Command.OptionsVersion of the internal ACL command.
func aclRulesVersion(args [][]byte) Version {
	var rules [][]byte
	switch {
	case len(args) < 3:
	case is(args[1], "REPLACE"):
		return VersionPasswords
	case is(args[1], "SETUSER") && len(args) > 3:
		rules = args[3:]
	case is(args[1], "LOAD"):
		rules = args[2:]
	}
	if slices.ContainsFunc(rules, hasDatabaseRule) {
		return databaseRules
	}
	return aclVersion(args)
}

var errUserName = NewError("ERR", "Usernames can't contain spaces or null characters")

func aclCommand(tx *Tx, args [][]byte) (Reply, error) {
	words := make([]string, 0, len(args)-2)
	for _, arg := range args[2:] {
		words = append(words, string(arg))
	}
	users := tx.m.users.Load()
	dialect := acl.Dialect{Version3: !tx.since(exactACL), NoDatabases: !tx.since(databaseRules)}
	switch {
	case is(args[1], "SETUSER") && len(words) > 0:
		if !acl.IsWord(words[0]) && tx.since(exactACL) {
			return nil, errUserName
		}
		user := users.Get(words[0])
		if user == nil {
			user = NewUser(words[0])
		}
		changed, bad, err := user.with(words[1:], dialect)
		if err != nil {
			return nil, ErrRule(bad, err)
		}
		tx.setUsers(users.with(changed))
		return OK, nil
	case is(args[1], "DELUSER"):
		deleted := 0
		for _, name := range words {
			if users.Get(name) != nil {
				users = users.without(name)
				deleted++
			}
		}
		tx.setUsers(users)
		return Int(int64(deleted)), nil
	case is(args[1], "LOAD"):
		loaded, err := parseUsers(words, dialect)
		if err != nil {
			return nil, NewError("ERR", err.Error())
		}
		if kept := users.Get("default"); kept != nil && loaded.Get("default") == nil && tx.since(VersionPasswords) {
			loaded = loaded.with(kept)
		}
		tx.setUsers(loaded)
		return OK, nil
	case is(args[1], "REPLACE") && len(words) == 2 && tx.since(VersionPasswords):
		return replaceUser(tx, words[0], words[1])
	}
	return nil, ErrSyntax
}

// replaceUser is a compare-and-set of the user that line describes. It replies with a null, and stores nothing, unless
// the user's present line is old. An empty old matches a user that does not exist.
func replaceUser(tx *Tx, old, line string) (Reply, error) {
	user, err := ParseUser(line)
	if err != nil {
		return nil, NewError("ERR", err.Error())
	}
	users, present := tx.m.users.Load(), ""
	if stored := users.Get(user.Name); stored != nil {
		present = stored.String()
	}
	if present != old {
		return Nil, nil
	}
	tx.setUsers(users.with(user))
	return OK, nil
}
