package fsm

import (
	"runtime/debug"

	"holdfast/fsm/lua"
)

// Panic is a defect in the handler of a command. What the command had changed was undone.
type Panic struct {
	Command string // as errors spell it: "zadd"
	Index   uint64 // of the entry; for a read, of the last one
	Value   any    // what the handler panicked with
	Stack   []byte
}

// refusal is the value that a handler panics with when it finds out only after some changes that it must refuse its command.
// The changes are undone. A script that has called the command ends.
type refusal struct{ err error }

// explain returns the answer to a command that has panicked. Unless a script has exceeded a limit, it
// raises the alarm.
func (tx *Tx) explain(cmd *Command, p any) error {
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
