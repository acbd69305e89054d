package fsm

import (
	"fmt"

	"holdfast/fsm/lua"
)

// functionCall is the part of a scriptRun that only an FCALL has.
type functionCall struct {
	program    *lua.Program // the function's library
	keys, args [][]byte
	db         int // the database in which the call has begun

	callback  *lua.Function   // the function to call, captured when the library registers it
	callbacks []*lua.Function // all functions that the library has registered, in that order

	checked    bool       // a stateCheck follows if the function assigns to its library
	transcript transcript // empty unless checked is set
}

// callFunction is like runScript, for an FCALL of f. It first runs f's library again, because no Lua state survives
// between calls: see the type functions.
func (tx *Tx) callFunction(f *function, keys, args [][]byte, readOnly bool) (Reply, error) {
	env := tx.functionEnvironment()
	program, err := tx.m.libraries.Compile(env, f.library.hash, f.library.source)
	if err != nil {
		return nil, err
	}
	run, err := tx.newRun(env, f.name, f.flags, readOnly)
	if err != nil {
		return nil, err
	}
	call := &functionCall{program: program, keys: keys, args: args, db: tx.db}
	call.callbacks = make([]*lua.Function, 0, len(f.library.functions))
	run.function = call
	work := tx.compileWork(tx.m.functions.Load().bytes, f.library.hash, f.library.source)
	return run.execute(work, func() (lua.Value, error) {
		if err := run.vm.Load(program); err != nil {
			return nil, err
		}
		if call.callback == nil { // the library did not register f: the interpreter's rules have changed since FUNCTION LOAD
			return nil, NewError("ERR", fmt.Sprintf("Library %s does not register %s any more", f.library.name, f.name))
		}
		call.checked = tx.since(statelessFunctions)
		return run.vm.Call(call.callback, keys, args)
	})
}

// noteCallback appends to callbacks the function among the arguments of redis.register_function, if it is in the usual place.
func (c *functionCall) noteCallback(args []lua.Value) {
	value := args[len(args)-1]
	if t, ok := value.(*lua.Table); ok {
		value = t.Get("callback")
	}
	if callback, ok := value.(*lua.Function); ok {
		c.callbacks = append(c.callbacks, callback)
	}
}
