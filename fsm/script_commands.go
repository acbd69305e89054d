package fsm

import (
	"crypto/sha1"
)

var scriptCommands = []Command{
	{Name: "EVAL", Arity: -3, Flags: Write | NoScript | Stale | SkipMonitor | NoMandatoryKeys | LongReply, Keys: KeySpec{NumKeys: 2}, KeyFlags: "RW access update", Group: "scripting", Since: "2.6.0",
		Summary: "Runs a Lua script.",
		Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the script, within the limits on its work", Run: evalCommand(false, false)},
	{Name: "EVALSHA", Arity: -3, Flags: Write | NoScript | Stale | SkipMonitor | NoMandatoryKeys | LongReply, Keys: KeySpec{NumKeys: 2}, KeyFlags: "RW access update", Group: "scripting", Since: "2.6.0",
		Summary: "Runs a cached Lua script by its SHA-1.",
		Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the script, within the limits on its work", Run: evalCommand(true, false)},
	{Name: "EVALSHA_RO", Arity: -3, Flags: ReadOnly | NoScript | Stale | SkipMonitor | NoMandatoryKeys, Keys: KeySpec{NumKeys: 2}, Group: "scripting", Since: "7.0.0",
		Summary: "Runs a cached read-only Lua script by its SHA-1.",
		Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the script, within the limits on its work", Run: evalCommand(true, true)},
	{Name: "EVAL_RO", Arity: -3, Flags: ReadOnly | NoScript | Stale | SkipMonitor | NoMandatoryKeys, Keys: KeySpec{NumKeys: 2}, Group: "scripting", Since: "7.0.0",
		Summary: "Runs a read-only Lua script.",
		Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the script, within the limits on its work", Run: evalCommand(false, true)},
	{Name: "SCRIPT", Arity: -2, Group: "scripting", Since: "2.6.0",
		Summary: "Manages the script cache.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "EXISTS", Arity: -3, Flags: ReadOnly | NoScript, Group: "scripting", Since: "2.6.0",
				Summary: "Checks which scripts are cached.", Syntax: "sha1 [sha1 ...]", Cost: "O(N) for N digests", Run: scriptExistsCommand},
			{Name: "FLUSH", Arity: -2, Flags: Write | NoScript, Group: "scripting", Since: "2.6.0",
				Summary: "Empties the script cache on every node.", Syntax: "[ASYNC | SYNC]", Cost: "O(N) for N cached scripts", Run: scriptFlushCommand},
			{Name: "KILL", Arity: 2, Flags: ReadOnly | NoScript | AllowBusy, Group: "scripting", Since: "2.6.0",
				Summary: "Does nothing: scripts are bounded by deterministic limits.", Cost: "O(1)", Run: scriptKillCommand},
			{Name: "LOAD", Arity: 3, Flags: Write | NoScript | Stale, Group: "scripting", Since: "2.6.0",
				Summary: "Adds a script to the cache on every node.", Syntax: "script", Cost: "O(N) for N bytes of code", Run: scriptLoadCommand},
		}},
}

var (
	errNoScript     = NewError("NOSCRIPT", "No matching script. Please use EVAL.")
	errManyKeys     = NewError("ERR", "Number of keys can't be greater than number of args")
	errNegativeKeys = NewError("ERR", "Number of keys can't be negative")
)

// evalCommand returns the handler of EVAL or a similar command.
func evalCommand(byHash, readOnly bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if byHash && len(args[1]) != 2*sha1.Size {
			return nil, errNoScript // as in Redis, a malformed hash is reported before a wrong numkeys
		}
		keys, rest, err := scriptArgs(args)
		if err != nil {
			return nil, err
		}
		if byHash {
			known := tx.m.scripts.get(string(args[1]))
			if known == nil {
				return nil, errNoScript
			}
			tx.noteRun(known)
			return tx.runScript(known.hash, known.source, keys, rest, readOnly)
		}
		hash := scriptHash(args[1])
		if !tx.readOnly && tx.m.scripts.get(hash) == nil {
			tx.entryScriptWork += denseSourceWork * len(args[1]) // compiling takes time even if it fails or is not charged
			if err := tx.compile(hash, string(args[1])); err != nil {
				return nil, err
			}
			if err := tx.m.scripts.add(hash, string(args[1]), false, tx.scriptRoom()); err != nil {
				return nil, err
			}
		}
		tx.noteRun(tx.m.scripts.get(hash))
		return tx.runScript(hash, string(args[1]), keys, rest, readOnly)
	}
}

// scriptArgs splits the command line of EVAL, FCALL or a similar command into the keys and the arguments after them.
func scriptArgs(args [][]byte) (keys, rest [][]byte, err error) {
	numKeys, err := intArg(args[2])
	switch {
	case err != nil:
		return nil, nil, err
	case numKeys > int64(len(args)-3):
		return nil, nil, errManyKeys
	case numKeys < 0:
		return nil, nil, errNegativeKeys
	}
	return args[3 : 3+numKeys], args[3+numKeys:], nil
}

// CheckScript returns the error that an EVAL or SCRIPT LOAD would get because its script does not compile, and nil for
// other commands. A node calls it before replicating the command, to keep such scripts out of the log. That is only an
// optimization: the script is checked again when the entry is applied. CheckScript is safe for concurrent use.
func (m *Machine) CheckScript(args [][]byte) error {
	var source []byte
	switch {
	case is(args[0], "EVAL"):
		if _, _, err := scriptArgs(args); err != nil {
			return err
		}
		source = args[1]
	case is(args[0], "SCRIPT") && is(args[1], "LOAD"):
		source = args[2]
	default:
		return nil
	}
	_, err := m.programs.Check(scriptHash(source), string(source))
	return err
}

func scriptLoadCommand(tx *Tx, args [][]byte) (Reply, error) {
	hash := scriptHash(args[2])
	if err := tx.compile(hash, string(args[2])); err != nil {
		return nil, err
	}
	if err := tx.m.scripts.add(hash, string(args[2]), true, tx.scriptRoom()); err != nil {
		return nil, err
	}
	return BulkString(hash), nil
}

func scriptExistsCommand(tx *Tx, args [][]byte) (Reply, error) {
	var b Builder
	b.Array(len(args) - 2)
	for _, hash := range args[2:] {
		b.Append(Bool(tx.m.scripts.get(string(hash)) != nil))
	}
	return b.Reply(), nil
}

func scriptFlushCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args) > 3 || len(args) == 3 && !is(args[2], "SYNC") && !is(args[2], "ASYNC") {
		return nil, NewError("ERR", "SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	m, old := tx.m, tx.m.scripts
	m.rollback.add(func() { m.scripts = old })
	m.scripts = newScripts(&m.rollback)
	tx.m.programs.Forget()
	return OK, nil
}

func scriptKillCommand(*Tx, [][]byte) (Reply, error) {
	return nil, NewError("NOTBUSY", "No scripts in execution right now.")
}
