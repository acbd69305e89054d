package fsm

import "holdfast/fsm/wire"

// A chain has the requests of one connection that are on their way together. Each names its predecessor, and is deferred unless
// that has run or never can. See docs/internals/replication.md#chains.

// maxChainedReply bounds the values in the reply to a chained request. Many are in flight before their sender knows any reply's
// length, so one that would be longer is deferred, and its connection runs it in the ordinary way.
const maxChainedReply = 64 << 10

// maxChainedReplies is how many bytes of replies an entry or an origin may have before the same holds for all but short replies.
const maxChainedReplies = 8 << 20

// MayChain reports whether a command is so quick that others can be sent behind it before it is answered. Whether a collection is
// small enough to be returned whole is decided when the command runs.
func (c *Command) MayChain() bool {
	return c.isQuick() || c.Name == "HGETALL" || c.Name == "SMEMBERS"
}

// mayFollow reports whether a request can run behind another. lowWater is the mark of its section, by which the sender says that
// it has given the other one up or has its reply. The stored mark would not do, because it also passes deferred requests.
func (s *origin) mayFollow(predecessor, lowWater uint64) bool {
	if predecessor <= lowWater {
		return true
	}
	saved, _ := s.answered(predecessor)
	return saved.reply != nil && saved.fate != FateDeferred
}

// breaksChain reports whether a request is in a chain, and cannot run there.
func (tx *Tx) breaksChain(from *origin, r *numbered, lowWater uint64) bool {
	if r.request.Behind == 0 {
		return false
	}
	if !from.mayFollow(r.seq-uint64(r.request.Behind), lowWater) {
		return true
	}
	call := r.request.Calls[0]
	cmd, err := Lookup(call.Args)
	if err != nil || !cmd.Accepts(len(call.Args)) || !cmd.MayChain() {
		return true
	}
	returnsValues := cmd.hasLongReply(call.Args) || cmd.isSlowRead(call.Args)
	return returnsValues && tx.m.valueBytes(cmd, call) > tx.chainedReplyRoom(from)
}

// chainedReplyRoom keeps a chain far from the limits at which replies are left out.
func (tx *Tx) chainedReplyRoom(from *origin) int {
	if max(tx.replied, from.bytes) >= min(tx.m.maxReplies()/2, maxChainedReplies) {
		return shortReplyBytes / 2
	}
	return maxChainedReply
}

// BeginsInChain reports whether the first request of a section is chained.
func (s Section) BeginsInChain() bool {
	d := wire.Decoder{Buf: s.Requests}
	d.Uint() // its number
	return d.Byte()&behindFlag != 0
}
