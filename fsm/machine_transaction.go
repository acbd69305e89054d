package fsm

import (
	"bytes"
	"slices"
	"strings"
)

// exec runs the commands of a transaction, and returns the reply to EXEC. As in Redis, a command's error is just that
// command's reply. A limit that only Holdfast has is different: Redis would have run the command, and its clients do
// not expect half a transaction. Such a limit therefore rolls back all commands and fails the EXEC.
func (tx *Tx) exec(calls []Call, staged bool) Reply {
	if slices.ContainsFunc(calls, func(call Call) bool { return !tx.m.has(call.DB) }) {
		// Abort the whole transaction: a database was dropped after the client's SELECT had succeeded.
		return Aborted(ErrorReply(ErrDBIndex))
	}
	tx.multi = true
	defer func() { tx.multi, tx.atomic = false, false }()
	if !tx.since(atomicTransactions) {
		return tx.execV2(calls)
	}
	var b Builder
	b.Array(len(calls))
	before := tx.begin()
	tx.atomic = true
	wasFull := tx.full
	others := tx.replied
	tx.replied = 0 // count reply bytes from 0, so that the transaction does not depend on other clients' replies in its entry
	// shortLeft is the byte budget for short replies, which are exempt from the usual limit on reply bytes (see
	// Tx.leavesOut). A transaction that was sent in several requests (staged) can have millions of short replies.
	shortLeft := tx.m.maxReplies() + 16*len(calls)
	for _, call := range calls {
		var reply Reply
		if !wasFull && tx.m.room() < 0 && mayGrow(call) {
			reply = tx.errorReply(errOOM)
		} else {
			reply = tx.answer(call)
		}
		if staged && len(reply) <= shortReplyBytes {
			shortLeft -= len(reply)
			if shortLeft < 0 {
				reply = tx.errorReply(errLongReply)
			}
		}
		if !tx.m.rollback.recording || tx.metLimit(reply) {
			// if the rollback log has stopped recording, Tx.handle has already rolled the transaction back
			tx.rollback(before)
			tx.replied = others
			return Aborted(reply)
		}
		b.Append(reply)
	}
	tx.m.rollback.end()
	tx.settle(Kept)
	tx.replied += others
	return b.Reply()
}

// metLimit reports whether the command that has just returned reply has hit a limit that fails its whole transaction.
func (tx *Tx) metLimit(reply Reply) bool {
	if !tx.since(typedLimits) {
		return ExceedsLimit(reply)
	}
	return tx.outcome == FateOverLimit
}

// mayGrow reports whether a command line may take more memory.
func mayGrow(call Call) bool {
	cmd, err := Lookup(call.Args)
	return err == nil && (cmd.Flags&DenyOOM != 0 || cmd.Group == "scripting" && cmd.Flags&LongReply != 0 && cmd.Writes(call.Args))
}

// Aborted returns the EXECABORT reply to a transaction that has changed nothing because of the error reply cause.
func Aborted(cause Reply) Reply {
	if bytes.HasPrefix(cause, []byte("-EXECABORT ")) {
		return cause
	}
	return ErrorReply(errAborted(strings.TrimSpace(string(cause[1:]))))
}

func errAborted(cause string) error {
	return NewError("EXECABORT", "Transaction discarded because of: "+cause)
}

// refuse returns the error reply with the given reason if the callback reports true for any of the request's commands,
// and nil otherwise. For a transaction, the reply is an EXECABORT.
func (r *Request) refuse(reason error, refused func(c *Command, args [][]byte) bool) Reply {
	for _, call := range r.Calls {
		cmd, err := Lookup(call.Args)
		if err != nil || !refused(cmd, call.Args) {
			continue
		}
		if r.Multi {
			return Aborted(ErrorReply(reason))
		}
		return ErrorReply(reason)
	}
	return nil
}
