package fsm

import (
	"errors"

	"holdfast/fsm/luav1"
)

// scriptV1 is a script in an entry of version 1, and the luav1.Host that runs its commands.
type scriptV1 struct {
	*scriptRun
	defect any // the panic value of a called command, kept here because the interpreter would turn it into a script error
}

// compile compiles a script with the interpreter of the entry's version, and returns the compile error, if any.
func (tx *Tx) compile(hash, source string) (err error) {
	if tx.since(ownInterpreter) {
		_, err = tx.m.programs.Check(hash, source)
	} else {
		_, err = tx.m.scriptsV1.Compile(hash, source)
	}
	return err
}

// runScriptV1 is runScript for cluster version 1. When a script exceeds a limit, that version rolls back only the
// script's changes to keys: the script stays cached, transactions that watch those keys still fail, and the random
// generator is not rewound.
func (tx *Tx) runScriptV1(hash, source string, keys, args [][]byte, readOnly bool) (Reply, error) {
	m := tx.m
	program, err := m.scriptsV1.Compile(hash, source)
	if err != nil {
		return nil, err
	}
	m.rollback.end()
	m.rollback.begin(m.epoch)
	m.watches.rollback = nil
	events := len(m.events)
	run := &scriptV1{scriptRun: &scriptRun{tx: tx, name: hash, db: tx.db, readOnly: readOnly || !program.Writes}}
	run.watch()
	tx.script = run.scriptRun
	reply, steps, err := m.scriptsV1.Run(program, run, keys, args)
	tx.script = nil
	tx.db = run.db
	tx.work += steps
	m.watches.rollback = &m.rollback
	if run.defect != nil {
		panic(run.defect)
	}
	if errors.As(err, new(luav1.LimitError)) {
		m.rollback.rollback()
		m.events = m.events[:events]
	}
	run.ended(reply, err)
	return reply, err
}

func (r *scriptV1) Call(args [][]byte) (answer []byte) {
	defer func() {
		if p := recover(); p != nil {
			r.defect, answer = p, Nil
		}
	}()
	if r.defect != nil {
		return Nil
	}
	reply, err := r.watchedCall(args)
	if err != nil {
		return ErrorReply(err)
	}
	return reply
}

func (r *scriptV1) Allows(args [][]byte) (allowed, known bool) {
	cmd, err := r.tx.lookupCommand(args)
	return err == nil && (r.tx.user == nil || r.tx.user.Check(cmd, args) == nil), err == nil
}
