package resp

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"holdfast/fsm"
	"holdfast/internal/audit"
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

	from    origin
	audited []audit.Event // recorded when the script ends, because a script that hits a limit is rolled back
}

// maxHeldEvents is how many audited commands of a script wait for its end. Further ones are recorded at once.
const maxHeldEvents = 1000

// SentBy learns who has sent the script.
func (w *scriptObserver) SentBy(user, client string) { w.from = scriptOrigin(user, client) }

func (w *scriptObserver) noteAudited(call fsm.Call, reply fsm.Reply) {
	e, ok := auditEvent(w.from, w.row, call, reply)
	if !ok || w.from.client == "" && !e.MayHaveRun() { // a read-only script names no client, and can run no such command
		return
	}
	if w.deniedTo != "" {
		e.Outcome = "NOPERM" // a script gets its denials with the code ERR
	}
	e.Details = append(e.Details, slog.Bool("script", true))
	if len(w.audited) == maxHeldEvents {
		w.s.audit.Record(e)
		return
	}
	w.audited = append(w.audited, e)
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

// Ended records the script's audited commands, and corrects the error statistics for a script's reply. If that reply is the error of a command that the script
// called, the error would be counted a second time when it is sent, so Ended subtracts one. It also counts errors that
// are nested in the reply, because nothing else looks for those.
func (w *scriptObserver) Ended(reply fsm.Reply) {
	defer w.recoverPanic()
	for _, e := range w.audited {
		w.s.audit.Record(e)
	}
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
