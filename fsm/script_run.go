package fsm

import (
	"errors"
	"fmt"
	"strings"

	"holdfast/fsm/lua"
)

// scriptRun is one run of a script or of a function.
type scriptRun struct {
	tx       *Tx
	vm       *lua.VM // nil at version 1: see scriptV1
	name     string  // in errors: the hash of the script, or the name of the function
	chunk    string  // as well: "user_script" or "user_function"
	readOnly bool
	db       int  // the database of redis.call, which SELECT changes
	resp3    bool // redis.setresp(3)
	wrote    bool // it has called a command that may change the keyspace, or may run when memory is full

	watcher ScriptWatcher

	// For redis.register_function.
	registers  *library        // that is being loaded by FUNCTION LOAD; nil in an FCALL
	registered map[string]bool // lower-case names of its functions
	callback   *lua.Function   // of the function that FCALL calls
}

var errMayWrite = NewError("ERR", "Can not execute a script with write flag using *_ro command.")

// newRun prepares to run a script or a function. readOnly is set for commands such as EVAL_RO.
func (tx *Tx) newRun(env *lua.Environment, name string, flags lua.Flags, readOnly bool) (*scriptRun, error) {
	switch {
	case flags&(lua.Undeclared|lua.NoWrites) != 0:
	case tx.full && flags&lua.AllowOOM == 0:
		return nil, errOOM
	case readOnly:
		return nil, errMayWrite
	}
	run := &scriptRun{tx: tx, name: name, chunk: env.Chunk, db: tx.db}
	run.readOnly = readOnly || flags&lua.NoWrites != 0
	run.wrote = flags&lua.AllowOOM != 0
	run.vm = env.NewVM(run)
	if tx.since(VersionLimitSettings) && tx.m.requestLimits.forScripts {
		run.vm.SetLimits(tx.scriptLimits())
	}
	if tx.since(seededScripts) && !tx.replaying { // only Redis before 7.0 has scripts in its append-only file, and it seeds them with 0
		run.vm.Seed(tx.Rand().Uint64())
	}
	run.watch()
	tx.script = run
	return run, nil
}

// runScript runs a script in the database of tx. If the script exceeds a limit, it panics with a
// lua.LimitError: see Tx.handle.
func (tx *Tx) runScript(hash, source string, keys, args [][]byte, readOnly bool) (Reply, error) {
	if !tx.since(ownInterpreter) {
		return tx.runScriptV1(hash, source, keys, args, readOnly)
	}
	program, err := tx.m.programs.Compile(hash, source)
	if err != nil {
		return nil, err
	}
	run, err := tx.newRun(scriptEnvironment, hash, program.Flags, readOnly)
	if err != nil {
		return nil, err
	}
	work := tx.compileWork(tx.m.scripts.bytes, hash, source)
	return run.answer(work, func() (lua.Value, error) { return run.vm.Run(program, keys, args) })
}

// callFunction is like runScript, for a function. It runs the library first: see functions.
func (tx *Tx) callFunction(f *function, keys, args [][]byte, readOnly bool) (Reply, error) {
	program, err := tx.m.libraries.Compile(f.library.hash, f.library.source)
	if err != nil {
		return nil, err
	}
	run, err := tx.newRun(functionEnvironment, f.name, f.flags, readOnly)
	if err != nil {
		return nil, err
	}
	work := tx.compileWork(tx.m.functions.Load().bytes, f.library.hash, f.library.source)
	return run.answer(work, func() (lua.Value, error) {
		if err := run.vm.Load(program); err != nil {
			return nil, err
		}
		if run.callback == nil { // only if the rules have changed since it was loaded
			return nil, NewError("ERR", fmt.Sprintf("Library %s does not register %s any more", f.library.name, f.name))
		}
		return run.vm.Call(run.callback, keys, args)
	})
}

// answer runs a script and returns its result as a reply. before is the work that was done already.
func (r *scriptRun) answer(before int, run func() (lua.Value, error)) (Reply, error) {
	r.vm.Charge(r.tx.scriptWork + before) // the scripts of a transaction share the limit
	result, err := run()
	var reply Reply
	var raised *lua.Error
	if err == nil {
		reply = r.reply(result)
	} else if errors.As(err, &raised) {
		err = r.explain(raised)
	}
	r.ended(reply, err)
	r.end()
	r.vm.Release()
	return reply, err
}

// end must be called when the script has ended, unless it has ended at a limit.
func (r *scriptRun) end() {
	r.tx.endScript()
	r.tx.script, r.tx.db = nil, r.db
}

// explain returns the answer to a script that has raised an error. It says where.
func (r *scriptRun) explain(raised *lua.Error) error {
	code, text := raised.Reply()
	if r.tx.since(oneLineCodes) {
		code = oneLine(code)
	}
	r.vm.Allocate(6 * len(text)) // for copies of it
	r.vm.ChargeCopies(len(text))
	if raised.Line == 0 && r.chunk == functionEnvironment.Chunk {
		return NewError(code, text) // a function that is not written in Lua
	}
	if text != "" {
		text += " "
	}
	return NewError(code, fmt.Sprintf("%sscript: %s, on @%s:%d.", text, r.name, r.chunk, max(raised.Line, 1)))
}

var errScriptArity = NewError("ERR", "Wrong number of args calling Redis command from script")

// call runs a command for a script. The reply is valid until the next command.
func (r *scriptRun) call(args [][]byte) (Reply, error) {
	tx := r.tx
	r.chargeLine(args)
	cmd, err := tx.lookupCommand(args)
	switch {
	case err != nil && connectionOnly[strings.ToLower(string(args[0]))]:
		return nil, NewError("ERR", "This Redis command is not allowed from script")
	case err != nil:
		return nil, NewError("ERR", "Unknown Redis command called from script")
	case !cmd.Accepts(len(args)):
		return nil, errScriptArity
	case cmd.Flags&NoScript != 0 || cmd.Flags&Internal != 0 && cmd.Flags&ScriptOnly == 0:
		return nil, NewError("ERR", "This Redis command is not allowed from script")
	case cmd.Flags&(Write|MayReplicate) != 0 && (r.readOnly || tx.readOnly):
		return nil, NewError("ERR", "Write commands are not allowed from read-only scripts.")
	}
	if tx.full && !r.wrote && cmd.Flags&DenyOOM != 0 {
		return nil, errOOM // as in Redis, only before the first write: a script is not stopped in the middle
	}
	r.wrote = r.wrote || cmd.Flags&Write != 0
	if tx.user != nil {
		if denial := tx.user.Check(cmd, args); denial != nil {
			if w, ok := r.watcher.(DenialWatcher); ok {
				w.Denied(tx.user.Name, denial)
			}
			return nil, NewError("ERR", scriptDenials[denial.Reason])
		}
	}
	tx.db = r.db
	tx.command = cmd
	tx.usedKey = 0
	tx.ignoresUse = cmd.ignoresUse(args, tx.noTouch)
	if tx.since(boundedCallReplies) && tx.repliesTooMuch(cmd, Call{DB: uint8(r.db), Args: args}) {
		panic(refusal{errLongReply})
	}
	kept, d := tx.kept, tx.m.dbs[r.db]
	keys := d.keys.keys
	r.chargeArguments(cmd, args)
	reply, err := cmd.Run(tx, args)
	r.db = tx.db
	if cmd.Flags&(Write|MayReplicate) != 0 { // it may have stored its arguments without saying so
		tx.kept = max(tx.kept, kept+lineBytes(args)) + keptPerCall + keptPerArgument*len(args)
		if r.vm != nil && (d.keys.keys != keys || cmd.Group == "sorted-set") {
			r.vm.Surcharge(scatteredWork)
		}
		tx.supplement(newKeyWork*max(0, d.keys.keys-keys-1) + (tx.kept-kept)/keptPerStep)
	}
	if tx.atomic && FateOf(err) == FateOverLimit {
		panic(refusal{err}) // no pcall must hide it
	}
	return reply, err
}

var scriptDenials = map[string]string{
	"command": "The user executing the script can't run this command or subcommand",
	"key":     "The user executing the script can't access at least one of the keys mentioned in the command arguments",
	"channel": "The user executing the script can't publish to the channel mentioned in the command",
}
