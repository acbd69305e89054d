package fsm

import "holdfast/fsm/lua"

// Names of the settings that limit one request, from cluster version 3 on.
const (
	ScriptWorkSetting   = "script-max-instructions" // instructions of all scripts of a request together
	ScriptMemorySetting = "script-max-memory"       // bytes per script, capped by requestLimits.memory
	WriteWorkSetting    = "write-max-instructions"  // instructions of a command or transaction that writes
	ReadWorkSetting     = "read-max-instructions"   // instructions of a command or transaction that only reads
)

// ScriptLimitsSetting names the setting that puts ScriptWorkSetting and ScriptMemorySetting in force; setting either of
// those has the same effect. The leader sets ScriptLimitsSetting together with NodeMemorySetting, on which the script
// limits depend. Scripts earlier in the log have the fixed limits of cluster version 2.
const ScriptLimitsSetting = "script-limits"

// LimitSetting describes a setting that limits one request: its name, default and range.
type LimitSetting struct {
	Name              string
	Default, Min, Max int
}

const (
	minWorkLimit = 100_000       // lowest work limit: enough for the CONFIG SET that raises the limit again
	maxWorkLimit = 2_000_000_000 // highest work limit: about 20 s, which every replay of the log entry costs again
)

var (
	scriptWorkLimit   = LimitSetting{ScriptWorkSetting, 250_000_000, minWorkLimit, maxWorkLimit}
	scriptMemoryLimit = LimitSetting{ScriptMemorySetting, 768 << 20, 1 << 20, 1 << 30}
	// The default of writeWorkLimit covers scripts that run up to their own limit, plus the commands that call them.
	writeWorkLimit = LimitSetting{WriteWorkSetting, 330_000_000, minWorkLimit, maxWorkLimit}
	readWorkLimit  = LimitSetting{ReadWorkSetting, maxReadingWork, minWorkLimit, maxWorkLimit}
)

// LimitSettings returns the settings that limit one request.
func LimitSettings() []LimitSetting {
	return []LimitSetting{scriptWorkLimit, scriptMemoryLimit, writeWorkLimit, readWorkLimit}
}

// requestLimits holds the limits of one request, derived from the replicated settings.
type requestLimits struct {
	scriptWork, scriptMemory, writeWork, readWork int
	forScripts                                    bool // scriptWork and scriptMemory are in force: see ScriptLimitsSetting

	// memory bounds, in bytes, what a script allocates plus what its transaction holds for a rollback: see Tx.keeps. A
	// node reserves as much memory for other purposes as the keys may take, and one request gets half of that reserve.
	// Setting maxmemory above the smallest node's capacity does not raise this bound.
	memory int

	staged int // limit in bytes on one ACL user's staged transactions (Machine.MaxStaged), of which the receiving node holds a second copy
}

// minRequestMemory is the lower bound of requestLimits.memory, in bytes. It fits into the memory that each node
// reserves for the process itself.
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

// scriptReply returns the maximum length of a script's reply in bytes. The reply is copied several times before it
// reaches the client, and a link between nodes queues at most 256 MiB.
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

// checkWork refuses the current command, by a panic with a refusal, if its request has exceeded the work limit.
func (tx *Tx) checkWork() {
	done := tx.work - tx.workBefore
	if done <= minWorkLimit {
		return // the common case: the request's work is below the lowest limit that can be configured
	}
	r := &tx.m.requestLimits
	switch {
	case !tx.since(VersionLimitSettings):
		tx.checkWorkV2(done)
	case tx.readOnly && done > r.readWork:
		panic(refusal{withSetting(errLongRead, ReadWorkSetting)})
	case tx.limited && done > r.writeWork:
		panic(refusal{withSetting(errTooMuchWork, WriteWorkSetting)})
	}
}

// withSetting returns a copy of a limit's error that names the setting behind the limit. Errors under cluster version 2
// must stay without that name, because replies are part of the replicated state.
func withSetting(err *Error, setting string) *Error {
	return &Error{err.code, err.text + " (" + setting + ")", err.outcome}
}

// Estimated bytes that the rollback log, the events and the keyspace take for each write and each argument, in addition
// to the arguments' own bytes.
const (
	keptPerCall     = 128
	keptPerArgument = 48
)

var errKeepsTooMuch = NewError("ERR", "the transaction would take too much memory until it ends")

// keeps accounts for bytes that the request cannot free before it ends, because it may be rolled back: a value that the
// request stores stays in the rollback log even if the request deletes it again. keeps refuses, by a panic with a
// refusal, a transaction that exceeds requestLimits.memory. In a script, redisCall counts the bytes against the
// script's memory limit instead.
func (tx *Tx) keeps(bytes int) {
	tx.kept += bytes
	if tx.atomic && tx.script == nil && tx.kept > tx.m.requestLimits.memory {
		panic(refusal{withSetting(errKeepsTooMuch, MaxMemorySetting)})
	}
}
