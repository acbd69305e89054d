package fsm

import (
	"fmt"
	"maps"
	"strings"

	"holdfast/fsm/internal/pieces"
	"holdfast/fsm/lua"
)

// The Lua environments (global variables and libraries) of scripts and of functions. They are immutable, and shared by
// all runs.
var (
	scriptEnvironment   = lua.NewEnvironment(serverLibrary(), "server")
	functionEnvironment = lua.NewLibraryEnvironment(loadingLibrary(serverLibrary()), functionLibrary(serverLibrary()), "server")
)

// scriptEnvironment returns the environment of scripts at the entry's version.
func (tx *Tx) scriptEnvironment() *lua.Environment {
	if !tx.since(valkeyNames) {
		return scriptEnvironmentV8
	}
	return scriptEnvironment
}

// functionEnvironment returns the environment of function libraries at the entry's version.
func (tx *Tx) functionEnvironment() *lua.Environment {
	if !tx.since(valkeyNames) {
		return functionEnvironmentV8
	}
	return functionEnvironment
}

// functionLibrary returns those members of a script's table "redis" that a function sees during FCALL.
func functionLibrary(ofScripts map[string]lua.Value) map[string]lua.Value {
	members := maps.Clone(ofScripts)
	for _, name := range []string{"breakpoint", "debug", "replicate_commands"} {
		delete(members, name)
	}
	return members
}

// loadingLibrary returns the members of the global table "redis" that a library's top-level code sees while it
// registers its functions.
func loadingLibrary(ofScripts map[string]lua.Value) map[string]lua.Value {
	members := map[string]lua.Value{"register_function": registerFunction}
	for name, value := range ofScripts {
		if name == "log" || name == "SERVER_NAME" || strings.HasPrefix(name, "LOG_") || strings.Contains(name, "_VERSION") {
			members[name] = value
		}
	}
	return members
}

// valkeyVersion is the version of Valkey that scripts see: the first with the table "server". Holdfast lacks some commands
// of later ones.
const valkeyVersion = "7.2.5"

// serverLibrary returns the members of the global table that a script sees as "redis" and, as in Valkey, as "server".
func serverLibrary() map[string]lua.Value {
	members := redisLibrary()
	members["SERVER_NAME"] = "holdfast"
	members["VALKEY_VERSION"] = valkeyVersion
	members["VALKEY_VERSION_NUM"] = versionNumber(valkeyVersion)
	return members
}

// redisLibrary returns those members of serverLibrary that Redis has too.
func redisLibrary() map[string]lua.Value {
	members := map[string]lua.Value{
		"acl_check_cmd": aclCheckCommand,
		"call":          redisCall(false),
		"error_reply":   replyTable("err"),
		"log":           redisLog,
		"pcall":         redisCall(true),
		"setresp":       setRESP,
		"sha1hex":       sha1hex,
		"status_reply":  replyTable("ok"),

		// The functions for debugging and replication have no effect, because there is no debugger, and the log
		// replicates the script itself.
		"breakpoint":         constantly(false),
		"debug":              constantly(),
		"replicate_commands": constantly(true),
		"set_repl":           constantly(),

		"REDIS_VERSION":     RedisVersion,
		"REDIS_VERSION_NUM": versionNumber(RedisVersion),
	}
	for name, value := range map[string]float64{"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3} {
		members[name] = value
	}
	return members
}

// versionNumber returns a version as a number, with one byte for each of its parts.
func versionNumber(version string) float64 {
	var n int
	for part := range strings.SplitSeq(version, ".") {
		var p int
		fmt.Sscan(part, &p)
		n = n<<8 | p
	}
	return float64(n)
}

func constantly(results ...lua.Value) lua.Native {
	return func(*lua.VM, []lua.Value) []lua.Value { return results }
}

// redisCall returns the implementation of redis.call or, if protected is set, of redis.pcall, which returns an error
// instead of raising it.
func redisCall(protected bool) lua.Native {
	return func(vm *lua.VM, args []lua.Value) []lua.Value {
		run := vm.Host.(*scriptRun)
		before := vm.MemoryLeft() + run.tx.kept
		reply, err := run.callValues(args)
		// The memory charged for the arguments and the encoded reply is garbage after the call, and is credited back to
		// the script below. The bytes that the command keeps for a rollback (Tx.kept) stay charged.
		garbage := before - vm.MemoryLeft() - run.tx.kept
		if err != nil {
			reply = ErrorReply(err)
		}
		value, _ := run.value(reply)
		vm.Free(garbage)
		if reply.IsError() && !protected {
			vm.Throw(value)
		}
		return vm.Results(value)
	}
}

// callValues converts the Lua arguments of redis.call or redis.pcall to a command line, and runs the command.
func (r *scriptRun) callValues(args []lua.Value) (Reply, error) {
	if len(args) == 0 {
		return nil, NewError("ERR", "Please specify at least one argument for this redis lib call")
	}
	line := make([][]byte, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			r.vm.Allocate(len(arg))
			line[i] = pieces.Bytes(arg)
		case float64:
			line[i] = []byte(FormatDouble(arg))
			r.vm.Supplement(len(line[i]))
		default:
			return nil, NewError("ERR", "Lua redis lib command arguments must be strings or integers")
		}
	}
	if r.dry != nil {
		return r.dry.call(line)
	}
	reply, err := r.watchedCall(line)
	if r.function != nil && r.function.checked {
		r.function.transcript.add(line, orError(reply, err))
	}
	return reply, err
}

// raise raises a Lua error in the form that redis.call uses: a table whose field "err" is "ERR " plus text. It never
// returns.
func raise(vm *lua.VM, text string) []lua.Value {
	vm.Throw(tableOf(vm, "err", "ERR "+text))
	return nil
}

// replyTable returns the implementation of redis.error_reply if name is "err", or of redis.status_reply if name is
// "ok". That function returns its argument wrapped in a table, such as {err = text}.
func replyTable(name string) lua.Native {
	return func(vm *lua.VM, args []lua.Value) []lua.Value {
		if len(args) != 1 || !isString(args[0]) {
			return vm.Results(tableOf(vm, "err", "ERR wrong number or type of arguments"))
		}
		s := args[0].(string)
		vm.Allocate(len(s))
		vm.ChargeCopies(len(s))
		if name == "err" && !strings.HasPrefix(s, "-") && !strings.Contains(s, " ") {
			s = "ERR " + s
		}
		return vm.Results(tableOf(vm, name, strings.TrimPrefix(s, "-")))
	}
}

func isString(v lua.Value) bool { _, ok := v.(string); return ok }

func sha1hex(vm *lua.VM, args []lua.Value) []lua.Value {
	if len(args) != 1 {
		return raise(vm, "wrong number of arguments")
	}
	s, _ := lua.Text(args[0])
	// Count four copies of the string against the script's step and memory limits, because hashing takes longer than
	// copying.
	vm.Allocate(4 * len(s))
	vm.Supplement(30)
	return vm.Results(scriptHash(pieces.Bytes(s)))
}

// redisLog implements redis.log. It only validates its arguments, because package fsm writes no log messages.
func redisLog(vm *lua.VM, args []lua.Value) []lua.Value {
	if len(args) < 2 {
		return raise(vm, "redis.log() requires two arguments or more.")
	}
	level, ok := args[0].(float64)
	if !ok {
		return raise(vm, "First argument must be a number (log level).")
	}
	if level < 0 || level > 3 {
		return raise(vm, "Invalid debug level.")
	}
	return nil
}

func setRESP(vm *lua.VM, args []lua.Value) []lua.Value {
	if len(args) != 1 {
		return raise(vm, "redis.setresp() requires one argument.")
	}
	if args[0] != 2. && args[0] != 3. {
		return raise(vm, "RESP version must be 2 or 3.")
	}
	vm.Host.(*scriptRun).resp3 = args[0] == 3.
	return nil
}

// aclCheckCommand implements redis.acl_check_cmd, which reports whether the script's ACL user may run a command.
func aclCheckCommand(vm *lua.VM, args []lua.Value) []lua.Value {
	var line [][]byte
	for _, arg := range args {
		s, ok := vm.Text(arg)
		if !ok {
			return raise(vm, "redis.acl_check_cmd() requires all arguments to be strings or integers")
		}
		vm.Allocate(len(s))
		vm.ChargeCopies(len(s))
		vm.Supplement(10)
		line = append(line, []byte(s))
	}
	if len(line) == 0 {
		return raise(vm, "Please specify at least one argument for this redis.acl_check_cmd() call")
	}
	r := vm.Host.(*scriptRun)
	cmd, err := r.tx.lookupCommand(line)
	if err != nil {
		return raise(vm, "Invalid command passed to redis.acl_check_cmd()")
	}
	return vm.Results(r.tx.checkACL(r.db, cmd, line) == nil)
}
