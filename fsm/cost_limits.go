package fsm

import "holdfast/fsm/lua"

// Names of the settings that limit one request, from version 3 on.
const (
	ScriptWorkSetting   = "script-max-instructions" // of all scripts of a request together
	ScriptMemorySetting = "script-max-memory"       // bytes; requestLimits.memory caps it
	WriteWorkSetting    = "write-max-instructions"  // of a command or transaction that writes
	ReadWorkSetting     = "read-max-instructions"   // of one that only reads
)

// ScriptLimitsSetting puts the two settings about scripts in force, as does setting either. The leader sets it together with
// NodeMemorySetting, on which they depend. Scripts earlier in the log have the fixed limits of version 2.
const ScriptLimitsSetting = "script-limits"

// LimitSetting is one of these settings, with its default and its range.
type LimitSetting struct {
	Name              string
	Default, Min, Max int
}

const (
	minWorkLimit = 100_000       // enough for the CONFIG SET that raises a limit again
	maxWorkLimit = 2_000_000_000 // some twenty seconds, which an entry takes again whenever it is replayed
)

var (
	scriptWorkLimit   = LimitSetting{ScriptWorkSetting, 250_000_000, minWorkLimit, maxWorkLimit}
	scriptMemoryLimit = LimitSetting{ScriptMemorySetting, 768 << 20, 1 << 20, 1 << 30}
	writeWorkLimit    = LimitSetting{WriteWorkSetting, 330_000_000, minWorkLimit, maxWorkLimit} // scripts at their limit, and their calls
	readWorkLimit     = LimitSetting{ReadWorkSetting, maxReadingWork, minWorkLimit, maxWorkLimit}
)

// LimitSettings returns the settings that limit one request.
func LimitSettings() []LimitSetting {
	return []LimitSetting{scriptWorkLimit, scriptMemoryLimit, writeWorkLimit, readWorkLimit}
}

// requestLimits are the values of those settings.
type requestLimits struct {
	scriptWork, scriptMemory, writeWork, readWork int
	forScripts                                    bool // see ScriptLimitsSetting

	// memory bounds what a script allocates together with what its transaction has kept: see Tx.keeps. A node reserves as
	// much memory as the keys may take for everything else, and a request gets half of that. A maxmemory above what the
	// smallest node has does not raise it.
	memory int

	staged int // see Machine.MaxStaged; the node that has queued them holds as much again
}

// minRequestMemory fits into what each node reserves for the program.
const minRequestMemory = 48 << 20

func (s settings) requestLimits() requestLimits {
	value := func(l LimitSetting) int { return min(max(s.number(l.Name, l.Default), l.Min), l.Max) }
	keys := s.memoryRules().limit
	if node := s.number(NodeMemorySetting, 0); node > 0 {
		keys = min(keys, node)
	}
	return requestLimits{
		scriptWork:   value(scriptWorkLimit),
		scriptMemory: value(scriptMemoryLimit),
		writeWork:    value(writeWorkLimit),
		readWork:     value(readWorkLimit),
		forScripts:   s.number(ScriptLimitsSetting, 0)+s.number(ScriptWorkSetting, 0)+s.number(ScriptMemorySetting, 0) != 0,
		memory:       max(keys/2, minRequestMemory),
		staged:       min(keys/4, maxStagedBytes),
	}
}

// scriptReply returns the length of a script's longest reply. On its way to the client it is copied several times, and a
// link between nodes queues 256 MiB.
func (r *requestLimits) scriptReply() int { return min(max(r.memory/2, minRequestMemory), 200<<20) }

// scriptLimits returns the limits of the next script of the request.
func (tx *Tx) scriptLimits() lua.Limits {
	r := &tx.m.requestLimits
	l := lua.Limits{Steps: r.scriptWork, StepsSetting: ScriptWorkSetting, Memory: r.scriptMemory, MemorySetting: ScriptMemorySetting}
	l.Supplements = tx.since(scriptSupplements)
	if left := max(r.memory-tx.kept, 0); left < l.Memory {
		l.Memory, l.MemorySetting = left, ScriptMemorySetting+", capped by "+MaxMemorySetting
	}
	return l
}

// checkWork refuses the command if its request has done too much.
func (tx *Tx) checkWork() {
	done := tx.work - tx.workBefore
	if done <= minWorkLimit {
		return // nearly always
	}
	r := &tx.m.requestLimits
	switch {
	case !tx.since(VersionLimitSettings):
		tx.checkWorkV2(done)
	case tx.readOnly && done > r.readWork:
		panic(refusal{naming(errLongRead, ReadWorkSetting)})
	case tx.limited && done > r.writeWork:
		panic(refusal{naming(errTooMuchWork, WriteWorkSetting)})
	}
}

// naming adds the setting behind a limit to its error. The errors of version 2 name none, and replies are part of the state.
func naming(err *Error, setting string) *Error {
	return &Error{err.code, err.text + " (" + setting + ")", err.fate}
}

// What the rollback log, the events and the keyspace take for a write, beside the bytes of its arguments.
const (
	keptPerCall     = 128
	keptPerArgument = 48
)

var errKeepsTooMuch = NewError("ERR", "the transaction would take too much memory until it ends")

// keeps counts memory that the request cannot release before it ends, because it may have to be undone: what it stores
// stays in the rollback log even if it deletes it again. redisCall charges a script for it.
func (tx *Tx) keeps(bytes int) {
	tx.kept += bytes
	if tx.atomic && tx.script == nil && tx.kept > tx.m.requestLimits.memory {
		panic(refusal{naming(errKeepsTooMuch, MaxMemorySetting)})
	}
}
