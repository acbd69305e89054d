package fsm

import (
	"runtime/debug"

	"holdfast/fsm/lua"
)

// Panic reports a bug: the handler of a command has panicked. The command's changes were rolled back.
type Panic struct {
	Command string // the command's name as errors spell it: "zadd"
	Index   uint64 // log index of the command's entry; for a read, of the last applied entry
	Value   any    // what the handler panicked with
	Stack   []byte
}

// refusal is the value that a handler panics with to refuse its command when it may already have made changes. The
// changes are rolled back, and a script that has called the command is aborted.
type refusal struct{ err error }

// panicError returns the error reply for a command whose handler has panicked with p. A refusal or an exceeded script
// limit is expected; any other panic is a bug, which is counted and reported to Machine.OnPanic.
func (tx *Tx) panicError(cmd *Command, p any) error {
	if tx.script != nil {
		tx.endScript()
	}
	if r, ok := p.(refusal); ok {
		return r.err
	}
	if limit, ok := p.(lua.LimitError); ok {
		return limitError("ERR", limit.Error()+" and was undone script: "+tx.script.name)
	}
	name := cmd.FullName()
	if tx.script != nil && tx.command != nil && tx.command != cmd {
		name = tx.command.FullName() + " in " + name
	}
	tx.m.panics.Add(1)
	if tx.m.OnPanic != nil {
		tx.m.OnPanic(Panic{Command: name, Index: tx.m.index, Value: p, Stack: debug.Stack()})
	}
	return NewError("ERR", "internal error in '"+name+"': the command was undone")
}
