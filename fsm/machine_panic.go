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

// handle runs the handler of a command. If the handler panics, handle undoes everything that it has
// changed, and the client gets an error. Without that, the command would end all nodes at the same
// time, and again at every start, because it is in the log.
//
// A Go program cannot recover from the end of a stack, from the end of memory, and from maps that
// are used by two goroutines at once. Handlers do not come to these:
//   - Only scripts, and the data that they decode, can make a handler call itself without end. Package
//     lua limits how deeply both are nested.
//   - Scripts have a limit of memory. Everything else that a command allocates is limited by the
//     lengths of requests and values.
//   - Entries are applied one after the other, under a lock that excludes reads. Reads, which run at
//     the same time, change nothing that others see.
func (tx *Tx) handle(cmd *Command, args [][]byte) (reply Reply, err error) {
	before := tx.begin()
	defer func() {
		if p := recover(); p != nil {
			reply, err = nil, tx.explain(cmd, p)
			tx.rollback(before)
		}
	}()
	tx.charge(callWork + argumentWork*len(args))
	if tx.atomic && cmd.Flags&Write != 0 && cmd.Group != "scripting" {
		tx.keeps(keptPerCall + keptPerArgument*len(args))
	}
	if tx.touches && cmd.Touch != nil {
		hits, misses := tx.hits, tx.misses
		reply, err = cmd.Touch(tx, args)
		tx.hits, tx.misses = hits, misses // those of writes do not count
		if reply != nil {
			tx.touched++
		}
	} else {
		reply, err = cmd.Run(tx, args)
	}
	tx.commit()
	return reply, err
}

// refusal is what a handler panics with that finds out late that it has to refuse its command. What it has changed is
// undone. In a script, this ends the script.
type refusal struct{ err error }

// before is what a rollback restores beside the state, which the rollback log records.
type before struct {
	rand                   Rand
	events, changes        int
	allChanged             bool
	expired, expiredFields uint64
}

// begin starts to record the changes of a command. A read has none.
func (tx *Tx) begin() before {
	m := tx.m
	if tx.readOnly {
		return before{rand: tx.rand}
	}
	m.rollback.begin(m.epoch)
	return before{tx.rand, len(m.events), len(m.changes), m.allChanged, m.expired, m.expiredFields}
}

func (tx *Tx) commit() {
	switch {
	case tx.atomic:
		tx.m.rollback.settle()
	case !tx.readOnly:
		tx.m.rollback.end()
	}
}

func (tx *Tx) rollback(b before) {
	tx.script, tx.rand = nil, b.rand
	if m := tx.m; !tx.readOnly {
		m.rollback.rollback()
		m.applySettings()
		m.events, m.changes, m.allChanged = m.events[:b.events], m.changes[:b.changes], b.allChanged
		m.expired, m.expiredFields = b.expired, b.expiredFields
	}
}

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
		return NewError("ERR", limit.Error()+" and was undone script: "+tx.script.name)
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
