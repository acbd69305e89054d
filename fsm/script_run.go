package fsm

import (
	"errors"
	"fmt"
	"strings"

	"holdfast/fsm/lua"
)

// scriptRun is one execution of a script (EVAL) or a function (FCALL). It connects a fresh lua.VM to the Tx in which
// the script's commands run.
//
// The log holds the script and not its effects, so every node runs it while applying the entry, and again on every
// replay. Meanwhile all clients wait, and a timeout or SCRIPT KILL would stop it at a different point on each node.
// Scripts are therefore deterministic, and bounded by counted work and memory instead of time. Package lua explains the
// interpreter's part; the state machine keeps these rules:
//
//  1. Every input is replicated. The time comes from the log entry, and so does the seed of math.random (before cluster
//     version 6 the seed is 0). The script cache, the libraries, the ACL users and the limits are replicated state.
//     With any local input, the nodes would diverge. Only a read-only script outside the log, which runs on one node,
//     takes its time and seed from the caller.
//  2. The commands that a script calls use the script's budgets: while Tx.script is set, Tx.charge and Tx.copies charge
//     the VM. Otherwise a short loop of expensive commands would block the cluster. The scripts of a transaction share
//     one instruction budget (Tx.scriptWork).
//  3. No charge depends on a node's own condition, such as which values a running snapshot forces it to copy
//     (Tx.stores) or which scripts it has compiled (Tx.compileWork). Otherwise a script near a limit would finish on
//     one node and fail on another.
//  4. What a script stores counts against its memory until the request ends, even if it deletes it again, because the
//     rollback log keeps it (Tx.keeps). Otherwise overwriting one key in a loop could exhaust every node's memory.
//  5. At a limit, the VM panics with a lua.LimitError, which no pcall catches. Tx.handle recovers it and rolls back all
//     of the script's writes and events, or those of its whole transaction from cluster version 3 on, whose EXEC
//     then fails with EXECABORT. Otherwise a script that Redis would have finished would be left half done. An
//     ordinary Lua error rolls back nothing, as in Redis.
//  6. Changing a charge or a fixed limit takes a new cluster version, and old entries keep their charges (Tx.surcharge,
//     Tx.supplement, and package luav1 for version 1). Otherwise an old log would replay to a different state.
//
// TestScriptLimits guards rules 2 and 5, TestScriptLimitsAfterSnapshot rule 3, and TestScriptCharges rule 6. See
// docs/internals/keyspace.md#scripts.
type scriptRun struct {
	tx    *Tx
	vm    *lua.VM // nil at cluster version 1, whose scripts run in package luav1: see scriptV1
	name  string  // SHA-1 of the script or name of the function, as errors show it
	chunk string  // name of the Lua chunk in errors: "user_script" or "user_function"
	// readOnly forbids write commands. It is set by the flag no-writes, and by commands such as EVAL_RO, which are
	// reads and normally run on one node without a log entry.
	readOnly bool
	db       int  // database in which redis.call runs commands; a SELECT in the script changes it
	resp3    bool // the script has selected RESP3 with redis.setresp(3)
	// wrote exempts the script's commands from the OOM check. It is set by the script's first write command, or from
	// the start by the flag allow-oom.
	wrote bool

	watcher ScriptWatcher

	seed   uint64 // of math.random
	micros uint64 // what TIME returns to the script; 0 until it asks

	// State for redis.register_function.
	registering *library        // the library that FUNCTION LOAD is building; nil in an FCALL
	registered  map[string]bool // lower-case names of the functions that the library has registered so far

	function *functionCall // nil unless the run is an FCALL
	dry      *dryRun       // nil unless the run is part of a stateCheck
}

var errMayWrite = NewError("ERR", "Can not execute a script with write flag using *_ro command.")

// newRun checks the flags of a script or a function, creates its VM with the current limits, and stores the new run in
// tx.script. readOnly is set for commands such as EVAL_RO.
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
	run.vm = tx.newVM(env, run)
	if tx.since(VersionLimitSettings) && tx.m.requestLimits.forScripts {
		run.vm.SetLimits(tx.scriptLimits())
	}
	if tx.since(seededScripts) && !tx.replaying {
		// Scripts that are replayed from a Redis append-only file keep the random seed 0, because only Redis before 7.0
		// writes scripts there, and it seeds them with 0.
		run.seed = tx.Rand().Uint64()
		run.vm.Seed(run.seed)
	}
	run.watch()
	tx.script = run
	return run, nil
}

// newVM returns a VM with the fixed limits, and with the arithmetic of the current cluster version.
func (tx *Tx) newVM(env *lua.Environment, host any) *lua.VM {
	vm := env.NewVM(host)
	if tx.since(portableMath) {
		vm.UsePortableMath()
	}
	return vm
}

// runScript runs a script in the database of tx. If the script exceeds a limit, it panics with a
// lua.LimitError: see Tx.handle.
func (tx *Tx) runScript(hash, source string, keys, args [][]byte, readOnly bool) (Reply, error) {
	if !tx.since(ownInterpreter) {
		return tx.runScriptV1(hash, source, keys, args, readOnly)
	}
	env := tx.scriptEnvironment()
	program, err := tx.m.programs.Compile(env, hash, source)
	if err != nil {
		return nil, err
	}
	run, err := tx.newRun(env, hash, program.Flags, readOnly)
	if err != nil {
		return nil, err
	}
	work := tx.compileWork(tx.m.scripts.bytes, hash, source)
	return run.execute(work, func() (lua.Value, error) { return run.vm.Run(program, keys, args) })
}

// execute runs the Lua code by calling run, converts the result or the error to a reply, and releases the VM. The first
// parameter is the cost of compiling in instructions, which is deducted from the script's budget before the code runs.
func (r *scriptRun) execute(before int, run func() (lua.Value, error)) (Reply, error) {
	r.vm.Charge(r.tx.scriptWork + before) // the scripts of a transaction share one instruction limit
	reply, err := r.replyOf(run())
	if r.vm.WroteLibrary() && r.function.checked {
		r.refuseKeptState(orError(reply, err))
	}
	r.ended(reply, err)
	r.end()
	r.vm.Release()
	return reply, err
}

// replyOf converts the result or the error of the Lua code to what the client gets.
func (r *scriptRun) replyOf(result lua.Value, err error) (Reply, error) {
	if err == nil {
		return r.reply(result), nil
	}
	if raised, ok := errors.AsType[*lua.Error](err); ok {
		return nil, r.replyError(raised)
	}
	return nil, err
}

// orError returns the reply to a command that has returned the given results.
func orError(reply Reply, err error) Reply {
	if err != nil {
		return ErrorReply(err)
	}
	return reply
}

// end adds the script's work to that of its request, and clears tx.script. It must be called when the script has
// finished, unless it has panicked at a limit.
func (r *scriptRun) end() {
	r.tx.endScript()
	r.tx.script, r.tx.db = nil, r.db
}

// replyError converts an uncaught Lua error to the error for the client, which names the script and the line as Redis
// does.
func (r *scriptRun) replyError(raised *lua.Error) error {
	code, text := raised.Reply()
	if r.tx.since(oneLineCodes) {
		code = oneLine(code)
	}
	r.vm.Allocate(6 * len(text)) // building the reply copies the error text several times
	r.vm.ChargeCopies(len(text))
	if raised.Line == 0 && r.chunk == functionEnvironment.Chunk {
		return NewError(code, text) // the function that FCALL has called is a Lua built-in, so the error has no line to name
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
	r.chargeCall(args)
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
	atLimit := tx.lacksRoomFor(cmd)
	if atLimit && !tx.runsAtLimit(cmd, args) {
		return nil, errOOM
	}
	r.wrote = r.wrote || cmd.Flags&Write != 0 && !atLimit
	if denial := tx.checkACL(r.db, cmd, args); denial != nil {
		if w, ok := r.watcher.(DenialWatcher); ok {
			w.Denied(tx.user.Name, denial)
		}
		return nil, NewError("ERR", scriptDenials[denial.Reason])
	}
	tx.db = r.db
	tx.command = cmd
	tx.usedKey = 0
	tx.ignoresUse = cmd.ignoresUse(args, tx.noTouch)
	if tx.since(boundedCallReplies) && tx.replyTooLong(cmd, Call{DB: uint8(r.db), Args: args}) {
		panic(refusal{errLongReply})
	}
	kept, d := tx.kept, tx.m.dbs[r.db]
	keys := d.keys.keys
	r.chargeArguments(cmd, args)
	reply, err := cmd.Run(tx, args)
	r.db = tx.db
	if atLimit && err != nil {
		return nil, err
	}
	r.wrote = r.wrote || atLimit
	if cmd.Flags&(Write|MayReplicate) != 0 {
		// Count a write's arguments against the script's memory, because a handler may store them without calling
		// Tx.keeps.
		tx.kept = max(tx.kept, kept+lineBytes(args)) + keptPerCall + keptPerArgument*len(args)
		if r.vm != nil && (d.keys.keys != keys || cmd.Group == "sorted-set") {
			r.vm.Surcharge(scatteredWork)
		}
		tx.supplement(newKeyWork*max(0, d.keys.keys-keys-1) + (tx.kept-kept)/keptPerStep)
	}
	if tx.atomic && FateOf(err) == FateOverLimit {
		panic(refusal{err}) // an exceeded limit must abort the whole transaction, even inside pcall
	}
	return reply, err
}

var scriptDenials = map[string]string{
	"database": "ACL failure in script: No permissions to access database",
	"command":  "The user executing the script can't run this command or subcommand",
	"key":      "The user executing the script can't access at least one of the keys mentioned in the command arguments",
	"channel":  "The user executing the script can't publish to the channel mentioned in the command",
}
