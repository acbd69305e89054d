package fsm

import (
	"maps"
	"slices"
	"strings"
)

// MigrationSetting holds the record of a migration from Redis. The keyspace knows only that the record is a list of
// words, of which the first names the migration's owner (the one process that may copy keys) and the second its phase.
const MigrationSetting = "move-state"

// migrationCommands are the internal commands behind the command MIGRATION of package resp.
var migrationCommands = []Command{
	{Name: "FENCED", Arity: -3, Flags: Write | Internal | LongReply, Group: "server", Since: notInRedis,
		Summary: "Runs a command unless the migration has another owner.", Syntax: "owner command [argument ...]", Cost: "That of the command", Run: fencedCommand},
	{Name: "GETMIGRATION", Arity: 1, Flags: ReadOnly | Internal, Group: "server", Since: notInRedis,
		Summary: "Returns the record of the migration.", Cost: "O(1)", Run: getMigrationCommand},
	{Name: "GETSCRIPTS", Arity: 1, Flags: ReadOnly | Internal | LongReply, Group: "server", Since: notInRedis, Version: Version4,
		Summary: "Returns the sources of the cached scripts.", Cost: "O(N) for N bytes of code", Run: getScriptsCommand},
	{Name: "SETMIGRATION", Arity: 3, Flags: Write | Internal, Group: "server", Since: notInRedis,
		Summary: "Replaces the record of the migration if it begins with some words, and returns it.", Syntax: "words record", Cost: "O(1)", Run: setMigrationCommand},
}

var errFenced = NewError("FENCED", "the migration has another owner")

// ErrStale refuses a request because a migration has made the old Redis the authoritative side, so that this keyspace
// is only a copy or is about to become one. The request has not run.
var ErrStale = &Error{outcome: FateStale, code: "ERR", text: "a migration has made the old Redis the truth, and this cluster a copy: " +
	"use an agent with --migrate-from, and see holdfast migrate status"}

// StalePhases are the migration phases in which the old Redis is authoritative and this keyspace is only a copy. From
// cluster version 4 on, the keyspace then accepts only the writes of the migration's owner, the process that copies the
// keys.
var StalePhases = []string{"copying", "copied", "holding", "holding-back", "returned"}

// migrationRules holds the behaviour that follows from the current migration phase.
type migrationRules struct {
	stale         bool // the phase is one of StalePhases
	migratingBack bool // the data is being migrated back to Redis: see noteEdit
}

func (s settings) migrationRules() migrationRules {
	words := strings.Fields(s.migration())
	if len(words) < 2 {
		return migrationRules{}
	}
	return migrationRules{stale: slices.Contains(StalePhases, words[1]), migratingBack: words[1] == "returning"}
}

func (tx *Tx) isStale() bool { return tx.m.migration.stale && tx.since(VersionStaleCopies) }

// noteEdit adds a key to Changes while the data is being migrated back to Redis. That migration must also copy the
// changes that trigger neither WATCH nor cache invalidation: the state of consumer groups, and deadlines set by
// policies.
func (m *Machine) noteEdit(key []byte) {
	if m.migration.migratingBack {
		m.noteChange(key)
	}
}

// RunsOnCopy reports whether a command may run while a migration has made the keyspace a copy, because it neither reads
// nor writes keys for a client.
func (c *Command) RunsOnCopy() bool {
	return c.Flags&Internal != 0 || c.Container == "SCRIPT" || c.Container == "POLICY" && c.Name != "SET"
}

// dropWaiters removes all blocked clients with the reply DROPPED, so that they repeat their commands and none is served
// from a keyspace that a migration has made a mere copy.
func (tx *Tx) dropWaiters() {
	for _, x := range tx.m.waiters.sorted() {
		tx.m.waiters.remove(x)
		tx.notifyDropped(x)
	}
}

func (s settings) migration() string {
	if i, found := s.find(MigrationSetting); found {
		return s[i].value
	}
	return ""
}

// beginsWith reports whether a migration record begins with the given whole words. If words is empty, only the empty
// record matches.
func beginsWith(record string, words []byte) bool {
	return strings.HasPrefix(record+" ", string(words)+" ")
}

func getMigrationCommand(tx *Tx, _ [][]byte) (Reply, error) {
	return BulkString(tx.m.settings.migration()), nil
}

func getScriptsCommand(tx *Tx, _ [][]byte) (Reply, error) {
	byHash := tx.m.scripts.byHash
	var b Builder
	b.Array(len(byHash))
	for _, hash := range slices.Sorted(maps.Keys(byHash)) {
		b.BulkString(byHash[hash].source)
	}
	return b.Reply(), nil
}

func setMigrationCommand(tx *Tx, args [][]byte) (Reply, error) {
	if beginsWith(tx.m.settings.migration(), args[1]) {
		tx.set(MigrationSetting, string(args[2]))
	}
	if tx.isStale() {
		tx.dropWaiters()
	}
	return getMigrationCommand(tx, nil)
}

func fencedCommand(tx *Tx, args [][]byte) (Reply, error) {
	line := args[2:]
	cmd, err := tx.lookupCommand(line)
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
	tx.command = cmd // the work accounting must see the flags of the command that FENCED wraps, not those of FENCED
	return cmd.Run(tx, line)
}
