package resp

import (
	"slices"
	"strings"

	"holdfast/fsm"
)

var commandCommands = []localCommand{{
	Command: fsm.Command{Name: "COMMAND", Arity: -1, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "2.8.13",
		Summary: "Describes the commands.", Cost: "O(N) for N commands"},
	run: commandCommand, retry: atAgent,
	subs: []localCommand{
		{Command: fsm.Command{Name: "COUNT", Arity: 2, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "2.8.13",
			Summary: "Tells how many commands exist, without subcommands.", Cost: "O(1)"}, run: commandCount, retry: atAgent},
		{Command: fsm.Command{Name: "DOCS", Arity: -2, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "7.0.0",
			Summary: "Shows the summary, complexity and arguments of some commands, or of all.", Syntax: "[command-name [command-name ...]]",
			Cost: "O(N) for N commands"}, run: commandDocs, retry: atAgent},
		{Command: fsm.Command{Name: "GETKEYS", Arity: -4, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "2.8.13",
			Summary: "Tells which arguments of a command line are keys.", Syntax: "command [arg [arg ...]]",
			Cost: "O(N) for N arguments"}, run: commandGetKeys, retry: atAgent},
		{Command: fsm.Command{Name: "GETKEYSANDFLAGS", Arity: -4, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "7.0.0",
			Summary: "Tells which arguments of a command line are keys, and how the command uses each.", Syntax: "command [arg [arg ...]]",
			Cost: "O(N) for N arguments"}, run: commandGetKeysAndFlags, retry: atAgent},
		{Command: fsm.Command{Name: "INFO", Arity: -2, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "2.8.13",
			Summary: "Describes some commands, or all.", Syntax: "[command-name [command-name ...]]",
			Cost: "O(N) for N commands"}, run: commandInfo, retry: atAgent},
		{Command: fsm.Command{Name: "LIST", Arity: -2, Flags: fsm.Loading | fsm.Stale, Group: "server", Since: "7.0.0",
			Summary: "Names all commands and subcommands, or those that pass a filter.",
			Syntax:  "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]",
			Cost:    "O(N) for N commands"}, run: commandList, retry: atAgent},
	},
}}

func commandCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	return describeRows(c.commands().list), nil
}

func commandCount(c *conn, args [][]byte) (fsm.Reply, error) {
	return fsm.Int(int64(len(c.commands().list))), nil
}

func commandInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args) == 2 {
		return describeRows(c.commands().list), nil
	}
	rows, err := c.commands().named(args[2:])
	if err != nil {
		return nil, err
	}
	return describeRows(rows), nil
}

func describeRows(rows []*row) fsm.Reply {
	var b fsm.Builder
	b.Array(len(rows))
	for _, r := range rows {
		if r == nil {
			b.Nil()
		} else {
			r.describe(&b)
		}
	}
	return b.Reply()
}

// describe writes the row in the format of COMMAND.
func (r *row) describe(b *fsm.Builder) {
	b.Array(10)
	b.BulkString(r.full)
	b.Int(int64(r.Arity))
	statusSet(b, r.flagNames())
	b.Int(int64(r.Keys.First))
	b.Int(int64(r.Keys.Last))
	b.Int(int64(r.Keys.Step))
	statusSet(b, r.Categories())
	if tip, ok := tips[r.full]; ok {
		b.Set(1)
		b.BulkString(tip)
	} else {
		b.Set(0)
	}
	ranges := r.KeyRanges()
	b.Set(len(ranges))
	for _, keys := range ranges {
		b.Append(describeKeys(r, keys))
	}
	if len(r.list) == 0 {
		b.Set(0)
		return
	}
	b.Array(len(r.list))
	for _, sub := range r.list {
		sub.describe(b)
	}
}

// tips are the command tips of Redis, without those that only clients of Redis Cluster use.
var tips = map[string]string{
	"dump": "nondeterministic_output", "function|list": "nondeterministic_output_order",
	"hgetall": "nondeterministic_output_order", "hkeys": "nondeterministic_output_order", "hvals": "nondeterministic_output_order",
	"hrandfield": "nondeterministic_output", "hscan": "nondeterministic_output",
	"sdiff": "nondeterministic_output_order", "sinter": "nondeterministic_output_order",
	"smembers": "nondeterministic_output_order", "sunion": "nondeterministic_output_order",
	"spop": "nondeterministic_output", "srandmember": "nondeterministic_output", "sscan": "nondeterministic_output",
	"zrandmember": "nondeterministic_output", "zscan": "nondeterministic_output",
	"xadd": "nondeterministic_output", "xautoclaim": "nondeterministic_output", "xclaim": "nondeterministic_output",
	"xinfo|consumers": "nondeterministic_output", "xpending": "nondeterministic_output", "xtrim": "nondeterministic_output",
}

// flagNames returns the names of the flags in the order of Redis.
func (r *row) flagNames() []string {
	var names []string
	for _, f := range []struct {
		flag fsm.Flags
		name string
	}{
		{fsm.Write, "write"}, {fsm.ReadOnly, "readonly"}, {fsm.DenyOOM, "denyoom"}, {fsm.Admin, "admin"},
		{fsm.PubSub, "pubsub"}, {fsm.NoScript, "noscript"}, {fsm.Blocking, "blocking"}, {fsm.Loading, "loading"},
		{fsm.Stale, "stale"}, {fsm.SkipMonitor, "skip_monitor"}, {fsm.SkipSlowlog, "skip_slowlog"}, {fsm.Fast, "fast"}, {fsm.NoAuth, "no_auth"},
		{fsm.NoMulti, "no_multi"}, {fsm.NoMandatoryKeys, "no_mandatory_keys"}, {fsm.AllowBusy, "allow_busy"},
	} {
		if r.Shown()&f.flag != 0 {
			names = append(names, f.name)
		}
	}
	if r.Keys.NumKeys != 0 || r.Keys.Streams != 0 || r.Keys.Derived || r.Keys.Store {
		names = append(names, "movablekeys")
	}
	return names
}

// commandList handles COMMAND LIST. As in Redis, the list includes subcommands, such as client|list.
func commandList(c *conn, args [][]byte) (fsm.Reply, error) {
	wanted := func(*row) bool { return true }
	if len(args) > 2 {
		if len(args) != 5 || !strings.EqualFold(string(args[2]), "filterby") {
			return nil, fsm.ErrSyntax
		}
		wanted = commandFilter(strings.ToLower(string(args[3])), string(args[4]))
		if wanted == nil {
			return nil, fsm.ErrSyntax
		}
	}
	var names []string
	c.commands().all(func(r *row) {
		if wanted(r) {
			names = append(names, r.full)
		}
	})
	return bulkStrings(names), nil
}

// commandFilter returns the predicate for a FILTERBY option of COMMAND LIST, or nil if there is no filter of that name.
func commandFilter(name, value string) func(*row) bool {
	switch name {
	case "module":
		return func(*row) bool { return false }
	case "aclcat":
		return func(r *row) bool {
			return slices.ContainsFunc(r.Categories(), func(category string) bool { return strings.EqualFold(category, "@"+value) })
		}
	case "pattern":
		return func(r *row) bool { return matches(value, r.full) }
	}
	return nil
}

// matches reports whether name matches a glob-style pattern, ignoring case.
func matches(pattern, name string) bool {
	return fsm.Match([]byte(strings.ToLower(pattern)), []byte(strings.ToLower(name)))
}

var (
	errInvalidCommand   = fsm.NewError("ERR", "Invalid command specified")
	errInvalidArity     = fsm.NewError("ERR", "Invalid number of arguments specified for command")
	errInvalidArguments = fsm.NewError("ERR", "Invalid arguments specified for command")
	errNoKeys           = fsm.NewError("ERR", "The command has no key arguments")
)

func commandGetKeys(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.keysOf(args[2:], func(b *fsm.Builder, key []byte, _ fsm.KeyRange) { b.Bulk(key) })
}

func commandGetKeysAndFlags(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.keysOf(args[2:], func(b *fsm.Builder, key []byte, r fsm.KeyRange) {
		b.Array(2)
		b.Bulk(key)
		statusSet(b, r.UseIn(args[2:]))
	})
}

// keysOf returns the reply to COMMAND GETKEYS or GETKEYSANDFLAGS: an array of the keys in a command line. The callback
// adds one key to that array.
func (c *conn) keysOf(line [][]byte, write func(*fsm.Builder, []byte, fsm.KeyRange)) (fsm.Reply, error) {
	row, err := c.commands().lookup(line)
	switch {
	case err != nil || row.subs != nil && row.run == nil:
		return nil, errInvalidCommand
	case row.Keys == fsm.KeySpec{}:
		return nil, errNoKeys
	case !row.Accepts(len(line)):
		return nil, errInvalidArity
	}
	var keys fsm.Builder
	n := 0
	valid := row.KeysIn(line, func(key []byte, r fsm.KeyRange) {
		write(&keys, key, r)
		n++
	})
	if !valid && row.Flags&fsm.NoMandatoryKeys == 0 {
		return nil, errInvalidArguments
	}
	var b fsm.Builder
	b.Array(n)
	b.Append(keys.Reply())
	return b.Reply(), nil
}
