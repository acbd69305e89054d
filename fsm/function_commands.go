package fsm

import (
	"fmt"
	"strings"
)

var functionCommands = []Command{
	{Name: "FCALL", Arity: -3, Flags: Write | NoScript | Stale | SkipMonitor | NoMandatoryKeys | LongReply, Keys: KeySpec{NumKeys: 2}, KeyFlags: "RW access update", Group: "scripting", Since: "7.0.0",
		Summary: "Runs a function that a loaded library has registered.",
		Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the function, within the limits on its work", Run: fcallCommand(false)},
	{Name: "FCALL_RO", Arity: -3, Flags: ReadOnly | NoScript | Stale | SkipMonitor | NoMandatoryKeys, Keys: KeySpec{NumKeys: 2}, Group: "scripting", Since: "7.0.0",
		Summary: "Behaves as FCALL, but refuses a function without the flag no-writes.",
		Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]", Cost: "That of the function, within the limits on its work", Run: fcallCommand(true)},
	{Name: "FUNCTION", Arity: -2, Group: "scripting", Since: "7.0.0",
		Summary: "Manages function libraries.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "DELETE", Arity: 3, Flags: Write | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Unloads one library from every node.", Syntax: "library-name", Cost: "O(N) for N functions", Run: functionDeleteCommand},
			{Name: "DUMP", Arity: 2, Flags: ReadOnly | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Serializes all libraries for FUNCTION RESTORE.", Cost: "O(N) for N functions", Run: functionDumpCommand},
			{Name: "FLUSH", Arity: -2, Flags: Write | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Unloads all libraries from every node.", Syntax: "[ASYNC | SYNC]", Cost: "O(1)", Run: functionFlushCommand},
			{Name: "KILL", Arity: 2, Flags: ReadOnly | NoScript | AllowBusy, Group: "scripting", Since: "7.0.0",
				Summary: "Does nothing: functions are bounded by deterministic limits.", Cost: "O(1)", Run: scriptKillCommand},
			{Name: "LIST", Arity: -2, Flags: ReadOnly | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Describes the libraries and their functions.",
				Syntax:  "[LIBRARYNAME library-name-pattern] [WITHCODE]", Cost: "O(N) for N functions", Run: functionListCommand},
			{Name: "LOAD", Arity: -3, Flags: Write | DenyOOM | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Loads a library on every node.",
				Syntax:  "[REPLACE] function-code", Cost: "O(N) for N bytes of code, plus what the library does while it loads", Run: functionLoadCommand},
			{Name: "RESTORE", Arity: -3, Flags: Write | DenyOOM | NoScript, Group: "scripting", Since: "7.0.0",
				Summary: "Restores the libraries from a FUNCTION DUMP.",
				Syntax:  "serialized-libraries [FLUSH | APPEND | REPLACE]", Cost: "O(N) for N bytes of code", Run: functionRestoreCommand},
			{Name: "STATS", Arity: 2, Flags: ReadOnly | NoScript | AllowBusy, Group: "scripting", Since: "7.0.0",
				Summary: "Counts the libraries and the functions.", Cost: "O(1)", Run: functionStatsCommand},
		}},
}

// fcallCommand returns the handler of FCALL or FCALL_RO.
func fcallCommand(readOnly bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		f := tx.m.functions.Load().find(args[1])
		if f == nil {
			return nil, NewError("ERR", "Function not found")
		}
		if _, err := intArg(args[2]); err != nil {
			return nil, NewError("ERR", "Bad number of keys provided")
		}
		keys, rest, err := scriptArgs(args)
		if err != nil {
			return nil, err
		}
		return tx.callFunction(f, keys, rest, readOnly)
	}
}

func functionLoadCommand(tx *Tx, args [][]byte) (Reply, error) {
	replace := false
	for _, option := range args[2 : len(args)-1] {
		replace = is(option, "REPLACE")
		if !replace {
			return nil, NewError("ERR", "Unknown option given: "+string(option))
		}
	}
	source := string(args[len(args)-1])
	name, err := LibraryName(source)
	if err != nil {
		return nil, err
	}
	current := tx.m.functions.Load()
	if current.library(name) != nil && !replace {
		return nil, errLibraryExists("'" + name + "'")
	}
	l, err := tx.loadLibrary(name, source)
	if err != nil {
		return nil, err
	}
	if err := tx.setFunctions(current.with(l)); err != nil {
		return nil, err
	}
	return BulkString(name), nil
}

func errLibraryExists(name string) error {
	return NewError("ERR", fmt.Sprintf("Library %s already exists", name))
}

// loadLibrary compiles and runs a library's source to learn which functions it registers; it does not store the
// library. It panics with a lua.LimitError if the run exceeds a limit. The interpreter's fixed limits apply instead of
// the configurable ones, because a snapshot must be able to load the library again.
func (tx *Tx) loadLibrary(name, source string) (*library, error) {
	env := tx.functionEnvironment()
	run := &scriptRun{tx: tx, name: name, vm: tx.newVM(env, nil), db: tx.db}
	run.vm.Host, tx.script = run, run
	run.vm.Charge(tx.scriptWork)
	l, err := run.loadLibrary(env, &tx.m.libraries, name, source)
	run.end()
	return l, err
}

// setFunctions installs f as the set of libraries, or returns errOOM if memory has no room for the growth. A non-nil
// err is returned unchanged, so that callers can pass the results of functions.with directly.
func (tx *Tx) setFunctions(f *functions, err error) error {
	if err == nil && !tx.m.hasRoom(f.bytes-tx.m.functions.Load().bytes) {
		err = errOOM
	}
	if err == nil {
		tx.m.functions.set(&tx.m.rollback, f)
	}
	return err
}

func functionDeleteCommand(tx *Tx, args [][]byte) (Reply, error) {
	current := tx.m.functions.Load()
	l := current.library(string(args[2]))
	if l == nil {
		return nil, NewError("ERR", "Library not found")
	}
	tx.m.functions.set(&tx.m.rollback, current.without(l))
	return OK, nil
}

func functionFlushCommand(tx *Tx, args [][]byte) (Reply, error) {
	switch {
	case len(args) > 3:
		return nil, ErrSubcommandSyntax("FUNCTION", args[1])
	case len(args) == 3 && !is(args[2], "SYNC") && !is(args[2], "ASYNC"):
		return nil, NewError("ERR", "FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	tx.m.functions.set(&tx.m.rollback, &functions{})
	tx.m.libraries.Forget()
	return OK, nil
}

func functionListCommand(tx *Tx, args [][]byte) (Reply, error) {
	var pattern []byte
	named, withCode := false, false
	for i := 2; i < len(args); i++ {
		switch {
		case is(args[i], "WITHCODE") && !withCode:
			withCode = true
		case is(args[i], "LIBRARYNAME") && !named:
			i++
			if i == len(args) {
				return nil, NewError("ERR", "library name argument was not given")
			}
			pattern, named = []byte(strings.ToLower(string(args[i]))), true
		default:
			return nil, NewError("ERR", "Unknown argument "+string(args[i]))
		}
	}
	var list Builder
	n := 0
	for _, l := range tx.m.functions.Load().libraries {
		if !named || tx.match(pattern, []byte(strings.ToLower(l.name))) {
			l.describe(&list, withCode)
			n++
		}
	}
	var b Builder
	b.Array(n)
	b.Append(list.Reply())
	return b.Reply(), nil
}

// describe writes the library in the form of FUNCTION LIST.
func (l *library) describe(b *Builder, withCode bool) {
	fields := 3
	if withCode {
		fields++
	}
	b.Map(fields)
	b.BulkString("library_name")
	b.BulkString(l.name)
	b.BulkString("engine")
	b.BulkString("LUA")
	b.BulkString("functions")
	b.Array(len(l.functions))
	for _, f := range l.functions {
		b.Map(3)
		b.BulkString("name")
		b.BulkString(f.name)
		b.BulkString("description")
		if f.described {
			b.BulkString(f.description)
		} else {
			b.Nil()
		}
		b.BulkString("flags")
		names := f.flags.Names()
		b.Set(len(names))
		for _, name := range names {
			b.Status(name)
		}
	}
	if withCode {
		b.BulkString("library_code")
		b.BulkString(l.source)
	}
}

// functionStatsCommand implements FUNCTION STATS. It always reports that no function is running, because other commands
// wait while the node applies an FCALL.
func functionStatsCommand(tx *Tx, _ [][]byte) (Reply, error) {
	f := tx.m.functions.Load()
	var b Builder
	b.Map(2)
	b.BulkString("running_script")
	b.Nil()
	b.BulkString("engines")
	b.Map(1)
	b.BulkString("LUA")
	b.Map(2)
	b.BulkString("libraries_count")
	b.Int(int64(len(f.libraries)))
	b.BulkString("functions_count")
	b.Int(int64(len(f.all)))
	return b.Reply(), nil
}
