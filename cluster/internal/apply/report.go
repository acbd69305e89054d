package apply

import (
	"time"

	"holdfast/fsm"
)

// reportEvents passes the key changes and keyspace events of the last applied entry to the Listener.
func (a *FSM) reportEvents() {
	if keys, all := a.Machine.Changes(); len(keys) > 0 || all {
		a.Listener.ChangedBy(a.Machine.Index(), keys, a.Machine.Authors(), all)
	}
	if events := a.Machine.Events(); len(events) > 0 {
		a.Listener.Events(a.Machine.Index(), events)
	}
}

// reportSkipped tells the Listener that it does not get the events and changes up to the current entry.
func (a *FSM) reportSkipped() {
	a.Listener.Skipped(a.Machine.Index())
	a.Listener.ChangedBy(a.Machine.Index(), nil, nil, true)
}

// reportPanic logs an error for a command that panicked and was rolled back. INFO raft and /metrics count such panics.
func (a *FSM) reportPanic(p fsm.Panic) {
	a.Log.Error("command panicked and was rolled back; please report this bug",
		"command", p.Command, "entry", p.Index, "panic", p.Value, "stack", string(p.Stack))
}

// reportCorrection logs an error for the entry at index, which has set the log's clock back by the given milliseconds.
func (a *FSM) reportCorrection(index uint64, by fsm.Millis) {
	a.Log.Error("the log's clock was ahead and has been set back: keys that expired early stay deleted, and TTLs set meanwhile end late by up to this much",
		"by", time.Duration(by)*time.Millisecond, "to", time.UnixMilli(int64(a.Machine.Clock())).UTC(), "entry", index)
}
