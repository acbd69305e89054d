package fsm

import (
	"math"
	"strings"
)

// Every node holds all replies of an entry in memory, and they can be much larger than the entry. Once they total
// maxEntryReplyBytes, its further requests are deferred: see Tx.waitsForReplies. Within a transaction or a read, further
// replies longer than shortReplyBytes are replaced by errors.
const (
	maxEntryReplyBytes = 128 << 20
	shortReplyBytes    = 1 << 10
)

// errLeftOut replaces the long reply of a command that was applied, when there is no memory to keep that reply.
var errLeftOut = NewError("UNCERTAIN", "the command was applied, but its reply was left out: too many long replies came at the same time")

var leftOutReply = ErrorReply(errLeftOut)

// LeftOut returns the substitute for a reply that there is no memory to keep: an UNCERTAIN error, or the reply itself
// if it is short.
func LeftOut(reply Reply) Reply {
	if len(reply) > shortReplyBytes {
		return leftOutReply
	}
	return reply
}

// leftOut returns the error that replaces a reply for which leavesOut is true. A write outside an atomic transaction
// has taken effect, so it gets UNCERTAIN; otherwise the error says that the reply is too long.
func (tx *Tx) leftOut() Reply {
	if tx.readOnly || tx.atomic {
		return tx.errorReply(errLongReply)
	}
	return leftOutReply
}

// leavesOut reports whether a reply of the given length must be replaced by an error, because the replies so far have
// reached maxReplies. Commands in scripts always get their replies, because what the script writes may depend on them.
func (tx *Tx) leavesOut(bytes int) bool {
	return tx.replied >= tx.m.maxReplies() && bytes > shortReplyBytes && tx.script == nil
}

// waitsForReplies reports whether a request is deferred because its entry's replies have reached maxReplies. Before the
// cluster version VersionReceipts only transactions are, whose replies could double that size (see Tx.exec), and other
// requests run and lose a long reply.
func (tx *Tx) waitsForReplies(r *Request) bool {
	return tx.replied >= tx.m.maxReplies() && (tx.since(VersionReceipts) || r.Multi && tx.since(roomForTransactions))
}

// expireReplies frees the replies that their senders have not confirmed in time. now is on the steady clock.
func (m *Machine) expireReplies(now Millis) {
	m.popped.expire(now)
	m.waiters.served.expire(now)
	if !m.since(VersionReceipts) {
		m.limitServedV8()
		return
	}
	m.waiters.served.limitExpendable(m.maxReplies() / 4)
}

// dropReplies frees the replies that were kept for an incarnation that has ended.
func (m *Machine) dropReplies(incarnation uint64) {
	if !m.since(VersionReceipts) {
		m.orphanServedV8(incarnation)
		return
	}
	m.popped.removeUpTo(incarnation, math.MaxUint64)
	m.waiters.served.removeUpTo(incarnation, math.MaxUint64)
}

// maxReplies returns the memory budget for the replies of one entry, in bytes: maxEntryReplyBytes, or less in a cluster
// with little memory.
func (m *Machine) maxReplies() int {
	if m.memory.limit == 0 {
		return maxEntryReplyBytes
	}
	return min(maxEntryReplyBytes, max(m.memory.limit/8, 1<<20))
}

var errLongReply = limitError("ERR", "the reply would take too much memory: ask for less at a time")

// replyTooLong predicts whether the reply to a read would take too much memory. A short command can repeat a long
// value a thousand times: MGET k k k, SRANDMEMBER s -1000000.
func (tx *Tx) replyTooLong(cmd *Command, call Call) bool {
	const few = 16 // a read with the flag Fast and fewer arguments than this is exempt from the prediction of its reply's length
	if tx.repeatsTooOften(cmd, call) {
		return true
	}
	if tx.m.memory.limit == 0 || cmd.Writes(call.Args) || len(call.Args) < few && !cmd.isSlowRead(call.Args) ||
		cmd.Flags&ChecksReply != 0 || cmd.Group == "stream" {
		// stream commands and those flagged ChecksReply call checkReply themselves, or have short replies
		return false
	}
	most := tx.maxReplyBytes()
	bytes := tx.m.valueBytes(cmd, call)
	if strings.Contains(cmd.Name, "RAND") && len(call.Args) > 2 {
		if count, _ := ParseInt(call.Args[2]); count < 0 && count >= -maxRepeated { // a negative count lets elements repeat
			s := tx.peek(int(call.DB), call.Args[1])
			bytes = int(-count) * s.elementBytes()
		}
	}
	return bytes > most && bytes > shortReplyBytes
}

// repeatsTooOften reports whether a command in a transaction asks for more random elements than maxRepeated. Redis has
// no such limit, so exceeding it must fail the whole EXEC.
func (tx *Tx) repeatsTooOften(cmd *Command, call Call) bool {
	if !tx.multi || !tx.since(atomicTransactions) || len(call.Args) < 3 || !strings.Contains(cmd.Name, "RAND") {
		return false
	}
	count, _ := ParseInt(call.Args[2])
	return -math.MaxInt64/2 <= count && count < -maxRepeated
}

// maxReplyBytes returns the maximum length of the current command's reply.
func (tx *Tx) maxReplyBytes() int {
	switch {
	case tx.m.memory.limit == 0:
		return math.MaxInt
	case tx.readOnly:
		return tx.m.memory.limit / 4
	case tx.script != nil && tx.since(boundedCallReplies):
		// a script's command has its own budget, because its reply is freed when the call ends
		return max(tx.m.memory.limit/4, tx.m.maxReplies())
	}
	return tx.m.maxReplies() - tx.replied // every node holds the replies of an entry, so they share one budget
}

// checkReply refuses the current command, by a panic with a refusal, if the reply built so far is already too long.
// Commands that return part of a value call it after each element. Stream commands do too, because their reply length
// is hard to predict: it depends on ids, and field names that entries share are repeated for each entry.
func (tx *Tx) checkReply(b *Builder) {
	if bytes := len(b.buf); bytes > shortReplyBytes && bytes > tx.maxReplyBytes() {
		panic(refusal{errLongReply})
	}
}

// errorReply is like ErrorReply, but also records the command's outcome in tx, and makes errLongReply name the setting
// behind its limit.
func (tx *Tx) errorReply(err error) Reply {
	tx.outcome = FateOf(err)
	if err == error(errLongReply) && tx.since(VersionLimitSettings) {
		err = withSetting(errLongReply, MaxMemorySetting)
	}
	return ErrorReply(err)
}
