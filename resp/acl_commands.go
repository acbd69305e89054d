package resp

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

const aclFlags = fsm.NoScript | fsm.Loading | fsm.Stale

var aclCommands = []localCommand{{
	Command: fsm.Command{Name: "ACL", Arity: -2, Group: "server", Since: "6.0.0",
		Summary: "Manages users and their permissions.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "CAT", Arity: -2, Flags: aclFlags, Group: "server", Since: "6.0.0",
			Summary: "Lists the categories, or the commands of one.", Syntax: "[category]",
			Cost: "O(1), or O(N) to search N commands for a category"}, run: aclCat, retry: repeatable},
		{Command: fsm.Command{Name: "DELUSER", Arity: -3, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Removes users from every node and disconnects their clients.", Syntax: "username [username ...]",
			Cost: "O(N+M) for N users and M connections"}, run: changeEverywhere, toRequest: aclDelUser, retry: withID},
		{Command: fsm.Command{Name: "DRYRUN", Arity: -4, Flags: aclFlags | fsm.Admin, Group: "server", Since: "7.0.0",
			Summary: "Checks whether a user may run a command, without running it.", Syntax: "username command [arg [arg ...]]",
			Cost: "O(1)"}, run: aclDryRun, retry: repeatable},
		{Command: fsm.Command{Name: "GENPASS", Arity: -2, Flags: aclFlags, Group: "server", Since: "6.0.0",
			Summary: "Generates a random password.", Syntax: "[bits]", Cost: "O(1)"}, run: aclGenPass, retry: repeatable},
		{Command: fsm.Command{Name: "GETUSER", Arity: 3, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Describes a user.", Syntax: "username",
			Cost: "O(N) for a user with N rules"}, run: aclGetUser, retry: repeatable},
		{Command: fsm.Command{Name: "LIST", Arity: 2, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Lists all users with their rules.", Cost: "O(N) for N users"}, run: aclList, retry: repeatable},
		{Command: fsm.Command{Name: "LOAD", Arity: 2, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Replaces all users by those in this node's ACL file.",
			Cost:    "O(N) for N users"}, run: changeEverywhere, toRequest: aclLoad, retry: withID},
		{Command: fsm.Command{Name: "LOG", Arity: -2, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Lists this node's recent ACL denials.", Syntax: "[count | RESET]",
			Cost: "O(N) for N denials"}, run: aclLogCommand, retry: repeatable},
		{Command: fsm.Command{Name: "SAVE", Arity: 2, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Writes all users to this node's ACL file.", Cost: "O(N) for N users"}, run: aclSave, retry: sentOnce},
		{Command: fsm.Command{Name: "SETUSER", Arity: -3, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Creates or modifies a user on every node.", Syntax: "username [rule [rule ...]]",
			Cost: "O(N) for N rules"}, run: changeEverywhere, toRequest: aclSetUser, retry: withID},
		{Command: fsm.Command{Name: "USERS", Arity: 2, Flags: aclFlags | fsm.Admin, Group: "server", Since: "6.0.0",
			Summary: "Lists every username, without its rules.", Cost: "O(N) for N users"}, run: aclUsers, retry: repeatable},
		{Command: fsm.Command{Name: "WHOAMI", Arity: 2, Flags: aclFlags, Group: "server", Since: "6.0.0",
			Summary: "Tells which user this connection is logged in as.", Cost: "O(1)"}, run: aclWhoAmI, retry: repeatable},
	},
}}

func aclWhoAmI(c *conn, _ [][]byte) (fsm.Reply, error) { return fsm.BulkString(c.login.user.Name), nil }

func aclUsers(c *conn, _ [][]byte) (fsm.Reply, error) {
	return c.server.listUsers(func(u *fsm.User) string { return u.Name }), nil
}

func aclList(c *conn, _ [][]byte) (fsm.Reply, error) {
	return c.server.listUsers((*fsm.User).String), nil
}

// listUsers returns an array reply with one string for each ACL user, which the given function formats.
func (s *Server) listUsers(line func(*fsm.User) string) fsm.Reply {
	var lines []string
	for _, user := range s.accounts.users() {
		lines = append(lines, line(user))
	}
	return bulkStrings(lines)
}

func aclCat(c *conn, args [][]byte) (fsm.Reply, error) {
	switch {
	case len(args) == 2:
		return bulkStrings(aclCategories), nil
	case len(args) > 3:
		return nil, fsm.ErrSubcommandSyntax("ACL", args[1])
	}
	category := strings.ToLower(string(args[2]))
	if !c.server.table.HasCategory(category) {
		return nil, fsm.NewError("ERR", fmt.Sprintf("Unknown category '%s'", args[2]))
	}
	var names []string
	c.server.table.all(func(r *row) {
		if slices.Contains(r.Categories(), "@"+category) {
			names = append(names, r.full)
		}
	})
	return bulkStrings(names), nil
}

func aclGenPass(c *conn, args [][]byte) (fsm.Reply, error) {
	bits := int64(256)
	if len(args) > 3 {
		return nil, fsm.ErrSubcommandSyntax("ACL", args[1])
	}
	if len(args) == 3 {
		n, ok := fsm.ParseInt(args[2])
		switch {
		case !ok:
			return nil, fsm.ErrNotInteger
		case n <= 0 || n > 4096:
			return nil, fsm.NewError("ERR", "ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		}
		bits = n
	}
	digits := int(bits+3) / 4
	return fsm.BulkString(randomHex((digits + 1) / 2)[:digits]), nil
}

func aclGetUser(c *conn, args [][]byte) (fsm.Reply, error) {
	user := c.server.accounts.user(string(args[2]))
	if user == nil {
		return fsm.Nil, nil
	}
	flags := []string{"off"}
	if user.Enabled {
		flags[0] = "on"
	}
	if user.NoPass {
		flags = append(flags, "nopass")
	}
	if user.Sanitize != "" {
		flags = append(flags, user.Sanitize)
	}
	var m mapBuilder
	bulkSet(m.key("flags"), flags)
	m.key("passwords").Append(bulkStrings(user.Passwords))
	describeSelector(&m, user, 0)
	b := m.key("selectors")
	b.Array(len(user.Selectors) - 1)
	for i := range user.Selectors[1:] {
		var selector mapBuilder
		describeSelector(&selector, user, 1+i)
		b.Append(selector.reply())
	}
	return m.reply(), nil
}

// describeSelector adds the rules of a user's i-th selector. Those for databases appear only if the user has any, because
// Redis lacks that field.
func describeSelector(m *mapBuilder, user *fsm.User, i int) {
	s := &user.Selectors[i]
	m.key("commands").BulkString(s.CommandList())
	m.key("keys").BulkString(s.KeyList())
	m.key("channels").BulkString(s.ChannelList())
	if user.LimitsDatabases() {
		m.key("databases").BulkString(s.DatabaseList())
	}
}

// aclSetUser is the translator of ACL SETUSER. It validates the rules against this node's copy of the user, but the
// request carries only the rules, which the keyspace applies to the user's state at that point of the log. If two
// clients change a user concurrently, both changes therefore take effect.
func aclSetUser(s *Server, args [][]byte) ([]commandLine, error) {
	name := string(args[2])
	if name == "" || strings.ContainsAny(name, " \t\r\n\v\f\x00") {
		return nil, fsm.NewError("ERR", "Usernames can't contain spaces or null characters")
	}
	var words []string
	for _, arg := range args[3:] {
		words = append(words, string(arg))
	}
	call, err := s.setUserCommand(name, words)
	return []commandLine{call}, err
}

// setUserCommand returns the command with which the keyspace applies ACL rules to a user.
func (s *Server) setUserCommand(name string, words []string) ([][]byte, error) {
	rules, bad := fsm.MergeSelectors(words)
	if bad != "" {
		return nil, fsm.NewError("ERR", fmt.Sprintf("Unmatched parenthesis in acl selector starting at '%s'.", bad))
	}
	user := s.accounts.user(name)
	if user == nil {
		user = fsm.NewUser(name)
	}
	if _, bad, err := user.With(rules, s.table); err != nil {
		return nil, fsm.ErrRule(bad, err)
	}
	call := [][]byte{[]byte("ACL"), []byte("SETUSER"), []byte(name)}
	if user == s.accounts.defaultUser { // the cluster stores no "default" user yet, so start from the rules that it has at this node
		for _, rule := range strings.Fields(user.String())[2:] {
			call = append(call, []byte(rule))
		}
	}
	for _, rule := range rules {
		call = append(call, []byte(fsm.PasswordRule(rule)))
	}
	return call, nil
}

func aclDelUser(s *Server, args [][]byte) ([]commandLine, error) {
	for _, name := range args[2:] {
		if string(name) == "default" {
			return nil, fsm.NewError("ERR", "The 'default' user cannot be removed")
		}
	}
	return []commandLine{append([][]byte{[]byte("ACL"), []byte("DELUSER")}, args[2:]...)}, nil
}

func aclDryRun(c *conn, args [][]byte) (fsm.Reply, error) {
	user := c.server.accounts.user(string(args[2]))
	if user == nil {
		return nil, fsm.NewError("ERR", fmt.Sprintf("User '%s' not found", args[2]))
	}
	line := args[3:]
	row, err := c.server.table.lookup(line)
	switch {
	case err != nil:
		return nil, fsm.NewError("ERR", fmt.Sprintf("Command '%s' not found", line[0]))
	case !row.Accepts(len(line)):
		return nil, fsm.ErrArity(row.full)
	}
	if denial := c.server.accounts.denial(user, c.login.store, row, fsm.Call{DB: c.db, Args: line}); denial != nil {
		return fsm.BulkString(denial.Explain()), nil
	}
	return fsm.OK, nil
}

// aclLogCommand answers ACL LOG.
func aclLogCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	count := int64(10)
	switch {
	case len(args) > 3:
		return nil, fsm.ErrSubcommandSyntax("ACL", args[1])
	case resetsACLLog(args):
		c.server.accounts.aclLog.reset()
		return fsm.OK, nil
	case len(args) == 3:
		n, ok := fsm.ParseInt(args[2])
		if !ok {
			return nil, fsm.ErrNotInteger
		}
		count = max(n, 0)
	}
	return c.server.accounts.aclLog.describe(int(min(count, math.MaxInt32)), time.Now()), nil
}

func resetsACLLog(args [][]byte) bool {
	return len(args) == 3 && strings.EqualFold(string(args[2]), "reset")
}
