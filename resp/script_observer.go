package resp

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"holdfast/fsm"
)

// scriptObserver shows the commands that a script calls to monitors and the slow log, and counts them in the
// statistics. It runs while the keyspace applies a log entry, so it must be quick: it measures the duration only of
// commands that may be slow.
type scriptObserver struct {
	s        *Server
	row      *row   // table row of the command that the script is calling; nil if that command is unknown
	deniedTo string // the ACL user to whom that command was denied, or ""
	began    time.Time
	failure  fsm.Reply // error reply of the script's last command that failed

	from origin
}

// SentBy learns who has sent the script.
func (w *scriptObserver) SentBy(user, client string) { w.from = scriptOrigin(user, client) }

// noteAudited holds the event of an audited command until Settled.
func (w *scriptObserver) noteAudited(call fsm.Call, reply fsm.Reply) {
	notes, records := w.s.scriptSenders.notesFor(w.from)
	if !records {
		return
	}
	a := action{from: w.from, row: w.row, call: call, reply: reply, notes: append(notes, slog.Bool("script", true))}
	e, ok := a.event()
	if !ok || w.from.client == "" && !e.MayHaveRun() { // a read-only script names no client, and can run no such command
		return
	}
	if w.deniedTo != "" {
		e.Outcome = "NOPERM" // a script gets its denials with the code ERR
	}
	w.s.scriptEvents.Add(e)
}

// Settled records the audited commands of the request's scripts. Requests are applied one at a time, so all events that
// the server holds are theirs.
func (w *scriptObserver) Settled(how fsm.Settlement) {
	defer w.recoverPanic()
	if how == fsm.ToBeRepeated {
		w.s.scriptEvents.Drop()
		return
	}
	w.s.scriptEvents.Release(w.s.audit, how == fsm.RolledBack)
}

// RanStaged records the audited commands of a large transaction that an agent has sent in parts. A client of this node
// has its own recorded by auditTransaction.
func (w *scriptObserver) RanStaged(calls []fsm.Call, reply fsm.Reply) {
	defer w.recoverPanic()
	notes, records := w.s.scriptSenders.notesFor(w.from)
	if w.from.agent == "" || !records {
		return
	}
	for i, one := range repliesInTransaction(reply, len(calls)) {
		if r, err := w.s.table.lookup(calls[i].Args); err == nil && r.isAudited() {
			w.s.record(action{from: w.from, row: r, call: calls[i], reply: one, notes: notes})
		}
	}
}

// WatchScript returns a watcher for a script that a client of this node has sent.
func (s *Server) WatchScript() fsm.ScriptWatcher { return &scriptObserver{s: s} }

func (w *scriptObserver) Calls(args [][]byte) {
	defer w.recoverPanic()
	row, err := w.s.table.lookup(args)
	if err != nil {
		w.row = nil
		return
	}
	w.row, w.deniedTo = row, ""
	if row.Flags&fsm.Fast == 0 {
		w.began = time.Now()
	}
}

func (w *scriptObserver) Called(db int, args [][]byte, ran bool, reply fsm.Reply) {
	defer w.recoverPanic()
	if reply.IsError() {
		w.s.stats.countError(reply, 1)
		w.failure = bytes.Clone(reply)
	}
	if w.row != nil && w.row.isAudited() {
		w.noteAudited(fsm.Call{DB: uint8(db), Args: args}, reply)
	}
	switch {
	case w.row == nil:
		return
	case !ran:
		w.row.stats.rejected.Add(1)
		if w.deniedTo != "" {
			w.s.accounts.aclLog.addRefused(w.deniedTo, w.row, fsm.Call{DB: uint8(db), Args: args})
		}
		return
	}
	took := time.Duration(0)
	if w.row.Flags&fsm.Fast == 0 {
		took = time.Since(w.began)
	}
	w.row.stats.count(reply, took)
	w.s.stats.commands.Add(1)
	w.s.activity.observe(fromScript, []*row{w.row}, []fsm.Call{{DB: uint8(db), Args: args}}, took)
}

// Denied adds a script's denied command to ACL LOG. The entry names no client, because the keyspace does not know which
// connection has sent the script.
func (w *scriptObserver) Denied(user string, denial *fsm.Denial) {
	defer w.recoverPanic()
	nobody := clientLine{addr: fromScript.address, laddr: fromScript.address, fd: -1, command: "NULL"}
	nobody.clientInfo = clientInfo{user: user, version: 2, queued: -1}
	w.s.accounts.aclLog.add(denial.Reason, "lua", denial.Object, user, nobody.String())
	w.deniedTo = user
}

// Ended corrects the error statistics for a script's reply. If that reply is the error of a command that the script
// called, the error would be counted a second time when it is sent, so Ended subtracts one. It also counts errors that
// are nested in the reply, because nothing else looks for those.
func (w *scriptObserver) Ended(reply fsm.Reply) {
	defer w.recoverPanic()
	if len(w.failure) > 0 && reply.IsError() && bytes.HasPrefix(reply, bytes.TrimSuffix(w.failure, []byte("\r\n"))) {
		w.s.stats.countError(reply, -1)
	}
	if reply.IsError() || !bytes.Contains(reply, []byte("\n-")) || reply[0] == '$' || reply[0] == '=' {
		return
	}
	rest, _ := nextHeader(reply)
	for len(rest) > 0 {
		if strings.IndexByte("*%~^&", rest[0]) >= 0 {
			rest, _ = nextHeader(rest)
			continue
		}
		var one fsm.Reply
		one, rest = nextReply(rest)
		if one.IsError() && !bytes.Equal(one, w.failure) {
			w.s.stats.countError(one, 1)
		}
	}
}

// recoverPanic logs a panic of the observer, and keeps it from reaching the keyspace, which would roll the script back
// at this node alone.
func (w *scriptObserver) recoverPanic() {
	if problem := recover(); problem != nil {
		w.s.log.Error("observing a script panicked; please report this bug", "panic", problem, "stack", string(debug.Stack()))
	}
}
