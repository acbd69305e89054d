package fsm

import (
	"fmt"
	"slices"
	"strings"
)

// commandTable holds every command of the keyspace. A new file of commands adds its rows here.
var commandTable = newCommandTable(
	stringCommands,
	keyCommands,
	serverCommands,
	listCommands,
	setCommands,
	zsetCommands,
	hashCommands,
	bitmapCommands,
	aclCommands,
	scriptCommands,
	scriptOnlyCommands,
	watchCommands,
	sinceVersion(Version2, streamCommands, streamReadCommands, streamGroupCommands, streamPendingCommands, streamInfoCommands,
		geoCommands, hyperloglogCommands, functionCommands, policyCommands),
	sinceVersion(VersionBlocking, waiterCommands, blockingCommands),
	sinceVersion(Version3, migrationCommands, sessionCommands),
	sinceVersion(Version4, grantCommands),
	sinceVersion(VersionAgentRequests, refusalCommands),
)

// newCommandTable indexes the rows by name and fills in their derived columns. It wraps their handlers, so that they
// apply session policies and report to the machine's Undo: see Command.reportToUndo.
func newCommandTable(rows ...[]Command) map[string]*Command {
	table := map[string]*Command{}
	for _, cmd := range slices.Concat(rows...) {
		if table[cmd.Name] != nil {
			panic(fmt.Sprintf("fsm: two rows for %s", cmd.Name))
		}
		for i := range cmd.Subcommands {
			cmd.Subcommands[i].Container = cmd.Name
			cmd.Subcommands[i].Complete(false)
			cmd.Subcommands[i].followSessions()
			cmd.Subcommands[i].reportToUndo()
		}
		cmd.Complete(cmd.Subcommands != nil)
		cmd.followSessions()
		cmd.reportToUndo()
		table[cmd.Name] = &cmd
	}
	return table
}

// Commands returns the rows of all commands that clients can call, sorted by name.
func Commands() []Command {
	rows := make([]Command, 0, len(commandTable))
	for _, cmd := range commandTable {
		if cmd.Flags&Internal == 0 {
			rows = append(rows, *cmd)
		}
	}
	slices.SortFunc(rows, func(a, b Command) int { return strings.Compare(a.Name, b.Name) })
	return rows
}

// CountCommands returns the number of commands, including subcommands. A peer whose binary has more commands runs a
// newer release.
func CountCommands() int { return commandCount }

var commandCount = func() (count int) {
	for _, cmd := range commandTable {
		count += 1 + len(cmd.Subcommands)
	}
	return count
}()

// Lookup returns the row for a command line, or that of the subcommand. Names may be in upper
// or lower case. The error is ErrUnknownCommand, ErrUnknownSubcommand, or ErrArity if the
// subcommand is missing.
func Lookup(args [][]byte) (*Command, error) {
	cmd := findCommand(args[0])
	switch {
	case cmd == nil:
		return nil, ErrUnknownCommand(args)
	case cmd.Subcommands == nil:
		return cmd, nil
	case len(args) < 2:
		return nil, ErrArity(cmd.Name)
	}
	for i := range cmd.Subcommands {
		if sub := &cmd.Subcommands[i]; strings.EqualFold(sub.Name, string(args[1])) {
			return sub, nil
		}
	}
	return nil, ErrUnknownSubcommand(cmd.Name, args[1])
}

// findCommand returns the row for a name in any case, or nil. A node looks up each command several times, so the
// commands of sessions, as clients usually spell them, bypass the map.
func findCommand(name []byte) *Command {
	for _, cmd := range frequentCommands {
		if cmd.Name == string(name) {
			return cmd
		}
	}
	var memory [32]byte
	upper, ok := upperCase(memory[:0], name)
	if !ok {
		return nil
	}
	return commandTable[string(upper)]
}

var frequentCommands = [...]*Command{commandTable["GET"], commandTable["EXPIRE"], commandTable["SET"], commandTable["SETEX"]}

// upperCase appends an ASCII name to the empty buf in upper case. It returns false if the name exceeds the capacity of
// buf.
func upperCase(buf, name []byte) ([]byte, bool) {
	if len(name) > cap(buf) {
		return nil, false
	}
	for _, c := range name {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		buf = append(buf, c)
	}
	return buf, true
}
