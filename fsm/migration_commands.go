package fsm

import "strings"

// MigrationSetting holds the record of a move from Redis. The keyspace knows only that it is a list of words, of which the first
// names its owner.
const MigrationSetting = "move-state"

// migrationCommands are what MIGRATION of package resp sends.
var migrationCommands = []Command{
	{Name: "FENCED", Arity: -3, Flags: Write | Internal | LongReply, Group: "server", Since: notInRedis,
		Summary: "Runs a command unless the move has another owner.", Syntax: "owner command [argument ...]", Cost: "That of the command", Run: fencedCommand},
	{Name: "GETMIGRATION", Arity: 1, Flags: ReadOnly | Internal, Group: "server", Since: notInRedis,
		Summary: "Returns the record of the move.", Cost: "O(1)", Run: getMigrationCommand},
	{Name: "SETMIGRATION", Arity: 3, Flags: Write | Internal, Group: "server", Since: notInRedis,
		Summary: "Replaces the record of the move if it begins with some words, and returns it.", Syntax: "words record", Cost: "O(1)", Run: setMigrationCommand},
}

var errFenced = NewError("FENCED", "the move has another owner")

func (s settings) migration() string {
	if i, found := s.find(MigrationSetting); found {
		return s[i].value
	}
	return ""
}

// beginsWith reports whether a record begins with some words. Only the empty record begins with none.
func beginsWith(record string, words []byte) bool {
	return strings.HasPrefix(record+" ", string(words)+" ")
}

func getMigrationCommand(tx *Tx, _ [][]byte) (Reply, error) {
	return BulkString(tx.m.settings.migration()), nil
}

func setMigrationCommand(tx *Tx, args [][]byte) (Reply, error) {
	if beginsWith(tx.m.settings.migration(), args[1]) {
		tx.set(MigrationSetting, string(args[2]))
	}
	return getMigrationCommand(tx, nil)
}

func fencedCommand(tx *Tx, args [][]byte) (Reply, error) {
	line := args[2:]
	cmd, err := tx.m.lookupCommand(line)
	switch {
	case err != nil:
		return nil, err
	case cmd.Flags&Internal != 0 || cmd.Run == nil:
		return nil, ErrSyntax
	case !cmd.Accepts(len(line)):
		return nil, ErrArity(cmd.FullName())
	case !beginsWith(tx.m.settings.migration(), args[1]):
		return nil, errFenced
	case cmd.Flags&DenyOOM != 0 && (tx.full || tx.m.room() < 0):
		return nil, errOOM
	}
	tx.command = cmd // the flags say what a command visits
	return cmd.Run(tx, line)
}
