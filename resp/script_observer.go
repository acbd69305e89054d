package resp

import (
	"bytes"
	"runtime/debug"
	"strings"
	"time"

	"holdfast/fsm"
)

// scriptObserver shows what a script calls to monitors and the slow log, and counts it. It runs while the keyspace
// applies an entry, so it must be quick: it takes the time only of commands that may take long.
type scriptObserver struct {
	s       *Server
	row     *row // of the command that runs; nil if there is no such command
	args    [][]byte
	began   time.Time
	failure fsm.Reply // of the last command that has failed
}

// WatchScript returns a watcher for a script that a client of this node has sent.
func (s *Server) WatchScript() fsm.ScriptWatcher { return &scriptObserver{s: s} }

func (w *scriptObserver) Calls(args [][]byte) {
	defer w.contain()
	row, err := w.s.table.lookup(args)
	if err != nil {
		w.row = nil
		return
	}
	w.row, w.args = row, args
	if row.Flags&fsm.Fast == 0 {
		w.began = time.Now()
	}
}

func (w *scriptObserver) Called(db int, args [][]byte, ran bool, reply fsm.Reply) {
	defer w.contain()
	if reply.IsError() {
		w.s.stats.countError(reply, 1)
		w.failure = bytes.Clone(reply)
	}
	switch {
	case w.row == nil:
		return
	case !ran:
		w.row.stats.rejected.Add(1)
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

// Denied adds an entry to ACL LOG. The keyspace does not know which connection has sent the script.
func (w *scriptObserver) Denied(user string, denial *fsm.Denial) {
	defer w.contain()
	nobody := clientLine{addr: fromScript.address, laddr: fromScript.address, fd: -1, command: "NULL"}
	nobody.clientInfo = clientInfo{user: user, version: 2, queued: -1}
	w.s.accounts.aclLog.add(denial.Reason, "lua", denial.Object, user, nobody.String())
	if w.row != nil {
		w.s.accounts.aclLog.addRefused(user, w.row, w.args)
	}
}

// Ended takes back one error if the script answers with that of a command: the answer counts like any other. Errors inside
// an answer count here, because nobody else looks there.
func (w *scriptObserver) Ended(reply fsm.Reply) {
	defer w.contain()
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

// contain keeps a panic from the keyspace, which would undo the script at this node alone.
func (w *scriptObserver) contain() {
	if problem := recover(); problem != nil {
		w.s.log.Error("observing a script panicked; please report this bug", "panic", problem, "stack", string(debug.Stack()))
	}
}
