package fsm

import (
	"bytes"
	"slices"

	"holdfast/fsm/wire"
)

// This file keeps the elements that a request pops without blocking from being lost with its reply.
//
// The dedupTable sacrifices replies when memory is short, and the client then gets UNCERTAIN. That would lose a job that
// LPOP, a script or a transaction has just taken. From the cluster version VersionReceipts on, these rules prevent it:
//
//  1. A reply counts as popped if its request has looked into a list or a sorted set, and the reply contains a string.
//     That includes a script that reads a range and then trims it, whatever commands it uses.
//  2. Such a reply has FatePopped, and is kept in the replyStore state.popped until the sender's own low-water mark
//     passes it. The dedupTable retains only that the request has run.
//  3. If that store has no room, the request is rolled back and deferred with NoRoom, and its sender tries again later.
//  4. A request is deferred once its entry's replies are at their limit, so its reply is never left out.
//
// TestElementsAreNeverLost guards these rules, and those of waiters for blocked clients.

// errNoRoom defers a request whose reply would have elements that the state has no room to keep.
var errNoRoom = &Error{"TRYAGAIN", "too many popped elements await their delivery; the command did not run", FateDeferred}

// NoRoom is the reply to a request that is deferred until nodes and agents have confirmed earlier replies. Its sender
// should pause before it resubmits the request, and send its other requests meanwhile.
var NoRoom = ErrorReply(errNoRoom)

var poppedPart = part{
	aux: "holdfast-popped",
	freeze: func(s *state) frozenPart {
		frozen := s.popped.freeze()
		return oneField(len(frozen) > 0, func() []byte {
			var e wire.Encoder
			frozen.encode(&e)
			return e.Buf
		})
	},
	decode: func(r *restorer, _ string, data []byte) error {
		d := wire.Decoder{Buf: data}
		r.popped = decodeReplyStore(&d)
		return d.Err
	},
	adopt: func(to *Machine, from *state) { to.popped = from.popped },
}

// noteElements records that the current request has looked into a value, if that is a list or a sorted set.
func (tx *Tx) noteElements(v value) {
	switch v.(type) {
	case *list, *zset:
		tx.sawElements = true
	}
}

// isPopped reports whether the reply to the current request may have the only copy of some elements.
func (tx *Tx) isPopped(reply Reply) bool {
	return tx.sawElements && tx.keepsPopped && !reply.IsExpendable() && bytes.IndexByte(reply, '$') >= 0
}

// hasRoomForPopped reports whether state.popped can take another reply for the current request's sender.
func (tx *Tx) hasRoomForPopped() bool {
	return tx.m.popped.hasRoom(tx.incarnation, tx.holder, tx.m.maxReplies()/2)
}

// canKeep reports whether state.popped can take the reply to the current request. Each sender can always have one short
// reply there, so a huge one that nobody confirms does not stop the queues of others.
func (tx *Tx) canKeep(reply Reply) bool {
	return tx.hasRoomForPopped() || len(reply) <= shortReplyBytes && tx.m.popped.senders.Of(tx.incarnation) == 0
}

// checkRoomForPopped refuses the current command, by a panic that rolls it back, if its reply is popped and cannot be
// kept. It does nothing in a transaction: see transactionLacksRoom.
func (tx *Tx) checkRoomForPopped(reply Reply) {
	if !tx.multi && tx.isPopped(reply) && !tx.canKeep(reply) {
		panic(refusal{errNoRoom})
	}
}

// transactionLacksRoom reports whether a request is a transaction that may pop elements, while there is no room for its
// reply. That has to be known in advance, because a rollback would not restore its watched keys and staged commands.
func (tx *Tx) transactionLacksRoom(r *Request) bool {
	if !r.Multi || !tx.since(VersionReceipts) || tx.hasRoomForPopped() {
		return false
	}
	return r.Stage.Parts > 0 || slices.ContainsFunc(r.Calls, mayReturnElements)
}

// Pops reports whether a request has a command that pops elements of a list or a sorted set, such as LPOP or AWAIT.
func (r Request) Pops() bool {
	return slices.ContainsFunc(r.Calls, func(call Call) bool {
		cmd, err := Lookup(call.Args)
		return err == nil && (Waits(call.Args) || cmd.isOfElements() && cmd.Flags&LongReply != 0 && cmd.Writes(call.Args))
	})
}

func (c *Command) isOfElements() bool { return c.Group == "list" || c.Group == "sorted-set" }

// mayReturnElements reports whether a command's reply can have elements of a list or a sorted set.
func mayReturnElements(call Call) bool {
	cmd, err := Lookup(call.Args)
	if err != nil {
		return false
	}
	return cmd.isOfElements() && cmd.Flags&(LongReply|ReadOnly) != 0 || cmd.runsScript() || is(call.Args[0], "SORT")
}

// keepPopped stores the reply to the current request in state.popped if it belongs there, and reports whether it has.
func (tx *Tx) keepPopped(seq uint64, reply Reply) bool {
	if !tx.isPopped(reply) || !tx.canKeep(reply) {
		return false
	}
	tx.m.popped.add(&keptReply{id: clientID{tx.incarnation, seq}, reply: reply, at: tx.m.steady(tx.now), holder: tx.holder})
	return true
}
