package fsm

import "holdfast/fsm/wire"

// This file holds the state machine's rule for chains. A chain is a connection's in-flight requests, each of which
// names its predecessor in Request.Behind. A chained request runs only if both of these hold, and is deferred
// otherwise:
//
//  1. Its predecessor has a retained reply other than a deferral, or lies at or below the low-water mark of the
//     request's own batch, which means that the sender has answered or abandoned it. A request therefore never
//     overtakes a predecessor that could still run.
//  2. Its command is quick (MayChain), and its reply will be short (chainedReplyRoom).
//
// A deferral is retained like any reply, so it spreads to the request's successors. TestRequestFollowsPredecessor and
// TestOnlyQuickRequestsRunInChain guard the rule. For the design, see resp/overlap.go and
// docs/internals/replication.md#chains.

// maxChainedReply bounds the bytes of values in the reply to a chained request. Many such requests are in flight before
// their sender knows the length of any reply. A request whose reply would be longer is deferred, and its connection
// then runs it outside a chain.
const maxChainedReply = 64 << 10

// maxChainedReplies is the number of reply bytes, in one entry or retained for one sender, beyond which chained
// requests are deferred unless their replies are very short: see chainedReplyRoom.
const maxChainedReplies = 8 << 20

// MayChain reports whether a command is quick enough to be part of a chain, in which later commands are sent before it
// is answered. For HGETALL and SMEMBERS, whether the collection is small enough is decided when the entry is applied.
func (c *Command) MayChain() bool {
	return c.isQuick() || c.Name == "HGETALL" || c.Name == "SMEMBERS"
}

// mayFollow reports whether a chained request may run, given the sequence number of its predecessor. lowWater is the
// low-water mark in the request's own section; a predecessor at or below it is answered or abandoned. The stored
// s.lowWater cannot be used instead: a later batch may have raised it past a deferred predecessor, and a late copy of
// the request would then run out of order.
func (s *registration) mayFollow(predecessor, lowWater uint64) bool {
	if predecessor <= lowWater {
		return true
	}
	retained, _ := s.answered(predecessor)
	return retained.reply != nil && retained.outcome != FateDeferred
}

// breaksChain reports whether a request is part of a chain and must be deferred, because its predecessor has not run,
// its command is not quick, or its reply would be too long.
func (tx *Tx) breaksChain(sender *registration, r *numberedRequest, lowWater uint64) bool {
	if r.request.Behind == 0 {
		return false
	}
	if !sender.mayFollow(r.seq-uint64(r.request.Behind), lowWater) {
		return true
	}
	call := r.request.Calls[0]
	cmd, err := Lookup(call.Args)
	if err != nil || !cmd.Accepts(len(call.Args)) || !cmd.MayChain() {
		return true
	}
	returnsValues := cmd.hasLongReply(call.Args) || cmd.isSlowRead(call.Args)
	return returnsValues && tx.m.valueBytes(cmd, call) > tx.chainedReplyRoom(sender)
}

// chainedReplyRoom returns how many bytes of values the reply to a chained request may have. It keeps a chain far from
// the limits at which replies are replaced by errors: see Tx.leavesOut and maxRetainedBytes.
func (tx *Tx) chainedReplyRoom(sender *registration) int {
	if max(tx.replied, sender.bytes) >= min(tx.m.maxReplies()/2, maxChainedReplies) {
		return shortReplyBytes / 2
	}
	return maxChainedReply
}

// BeginsInChain reports whether the section's first request is part of a chain: see Request.Behind.
func (s Section) BeginsInChain() bool {
	var first Request
	first.decodeHeader(&wire.Decoder{Buf: s.Requests}, new(string))
	return first.Behind != 0
}
