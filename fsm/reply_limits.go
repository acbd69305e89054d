package fsm

import (
	"math"
	"strings"
)

// maxEntryReplyBytes is the number of bytes of replies after which an entry gets no more long ones. Every
// node has all replies of an entry in memory, and they can be much longer than the entry.
const (
	maxEntryReplyBytes = 128 << 20
	shortReplyBytes    = 1 << 10
)

// errLeftOut takes the place of a long reply that no node can keep.
var errLeftOut = NewError("UNCERTAIN", "the command was applied, but its reply was left out: too many long replies came at the same time")

// LeftOut returns what takes the place of a reply that nobody can keep: itself, if it is short.
func LeftOut(reply Reply) Reply {
	if len(reply) > shortReplyBytes {
		return ErrorReply(errLeftOut)
	}
	return reply
}

// leftOut is what the client gets in place of a reply that is left out.
func (tx *Tx) leftOut() Reply {
	if tx.readOnly || tx.atomic {
		return tx.errorReply(errLongReply)
	}
	return ErrorReply(errLeftOut)
}

// leavesOut reports whether the client gets no reply of that many bytes. Scripts always get theirs: what
// they write may depend on it.
func (tx *Tx) leavesOut(bytes int) bool {
	return tx.replied >= tx.m.maxReplies() && bytes > shortReplyBytes && tx.script == nil
}

// maxReplies is maxEntryReplyBytes, or less in a cluster with little memory.
func (m *Machine) maxReplies() int {
	if m.memory.limit == 0 {
		return maxEntryReplyBytes
	}
	return min(maxEntryReplyBytes, max(m.memory.limit/8, 1<<20))
}

var errLongReply = limitError("ERR", "the reply would take too much memory: ask for less at a time")

// repliesTooMuch reports whether a read would have a reply that takes too much of the memory. A short command can repeat a
// long value a thousand times: MGET k k k, SRANDMEMBER s -1000000.
func (tx *Tx) repliesTooMuch(cmd *Command, call Call) bool {
	const few = 16 // arguments
	if tx.repeatsTooOften(cmd, call) {
		return true
	}
	if tx.m.memory.limit == 0 || cmd.Writes(call.Args) || len(call.Args) < few && !cmd.isSlowRead(call.Args) ||
		cmd.Flags&ChecksReply != 0 || cmd.Group == "stream" { // see checkReply
		return false
	}
	most := tx.mostReply()
	bytes := tx.m.valueBytes(cmd, call)
	if strings.Contains(cmd.Name, "RAND") && len(call.Args) > 2 {
		if count, _ := ParseInt(call.Args[2]); count < 0 && count >= -maxRepeated { // elements may repeat
			s := tx.peek(int(call.DB), call.Args[1])
			bytes = int(-count) * s.elementBytes()
		}
	}
	return bytes > most && bytes > shortReplyBytes
}

// repeatsTooOften reports whether a transaction asks for more random elements than maxRepeated. Redis has no such limit,
// so it has to fail the EXEC.
func (tx *Tx) repeatsTooOften(cmd *Command, call Call) bool {
	if !tx.multi || !tx.since(atomicTransactions) || len(call.Args) < 3 || !strings.Contains(cmd.Name, "RAND") {
		return false
	}
	count, _ := ParseInt(call.Args[2])
	return -math.MaxInt64/2 <= count && count < -maxRepeated
}

// mostReply returns how many bytes the reply to a command may have.
func (tx *Tx) mostReply() int {
	switch {
	case tx.m.memory.limit == 0:
		return math.MaxInt
	case tx.readOnly:
		return tx.m.memory.limit / 4
	case tx.script != nil && tx.since(boundedCallReplies): // the reply ends with the call
		return max(tx.m.memory.limit/4, tx.m.maxReplies())
	}
	return tx.m.maxReplies() - tx.replied // every node has the reply
}

// checkReply refuses the command if the part of its reply that is there is too long already. Commands that return a part of a
// value call it for each element. Those for streams do, too: how much they return depends on ids, and names that entries share
// are in the reply for each of them.
func (tx *Tx) checkReply(b *Builder) {
	if bytes := len(b.buf); bytes > shortReplyBytes && bytes > tx.mostReply() {
		panic(refusal{errLongReply})
	}
}

// errorReply is ErrorReply, with the setting behind the limit of replies. It notes the fate of the command.
func (tx *Tx) errorReply(err error) Reply {
	tx.fate = FateOf(err)
	if err == error(errLongReply) && tx.since(VersionLimitSettings) {
		err = naming(errLongReply, MaxMemorySetting)
	}
	return ErrorReply(err)
}
