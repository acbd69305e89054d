package fsm

import "holdfast/fsm/wire"

// Fate is the outcome of a request or a read: whether it ran, and if not, why. It travels beside the reply, because a
// script can answer with any text. Code that resubmits a request or fails a transaction must therefore decide by the
// Fate, never by the reply. The numeric values are stored in snapshots and sent in messages.
type Fate uint8

const (
	FateUnstated Fate = iota // no outcome was reported, as by an earlier release or a resp.Store without outcomes: see Or
	FateAnswered             // the reply is final and goes to the client, even if it is an error
	FateDeferred             // the request did not run and never will under this id, so it is resubmitted: see maxEntryWork
	FateReplaced             // this copy of the request did not run, because its incarnation is not registered
	// FateStale means that the request did not run, because a migration has left the keyspace a non-authoritative copy:
	// see ErrStale.
	FateStale
	FateOverLimit // a command has hit a limit that Redis does not have, which fails its transaction
	FateRefused   // the request did not run and never will, because a node has logged Request.Refusal under its id
	// FatePopped is FateAnswered for a reply that may have the only copy of some elements. Nobody may leave it out, and
	// the state keeps it until the sender's low-water mark has passed the request: see errNoRoom.
	FatePopped
)

// Or returns f unless it is FateUnstated. In that case it infers the outcome from the reply's text, as releases that
// report no outcomes do.
func (f Fate) Or(reply Reply) Fate {
	if f == FateUnstated {
		return outcomeByText(reply)
	}
	return f
}

// Set stores an outcome in *f. It does nothing if f is nil, which means that nobody has asked for the outcome.
func (f *Fate) Set(to Fate) {
	if f != nil {
		*f = to
	}
}

// FateOf returns the outcome of a command that has failed with err. An error that a script raises has FateAnswered.
func FateOf(err error) Fate {
	switch err := err.(type) {
	case *Error:
		return max(err.outcome, FateAnswered)
	case interface{ OverLimit() }:
		return FateOverLimit
	}
	return FateAnswered
}

// limitError returns an error with FateOverLimit, for a limit that Redis does not have.
func limitError(code, text string) *Error { return &Error{code, text, FateOverLimit} }

// Fates holds the outcomes of a list of replies, in the same order.
type Fates []Fate

// AskFates points each call's Fate at an element of the returned slice, so that running the calls stores their outcomes
// there.
func AskFates(calls []Call) Fates {
	outcomes := make(Fates, len(calls))
	for i := range calls {
		calls[i].Fate = &outcomes[i]
	}
	return outcomes
}

// At returns the outcome of reply i, or FateUnstated if the list is too short.
func (f Fates) At(i int) Fate {
	if i >= len(f) {
		return FateUnstated
	}
	return f[i]
}

// Tell stores each outcome in the Fate of the corresponding call, unless that pointer is nil.
func (f Fates) Tell(calls []Call) {
	for i := range calls {
		calls[i].Fate.Set(f.At(i))
	}
}

// AppendFates appends outcomes at the end of a message: count | { outcome u8 }. Releases before cluster version 5
// ignore them.
func AppendFates(e *wire.Encoder, outcomes Fates) {
	e.Uint(uint64(len(outcomes)))
	for _, outcome := range outcomes {
		e.Buf = append(e.Buf, byte(outcome))
	}
}

// ReadFates decodes what AppendFates has written. It returns nil if the message ends without outcomes.
func ReadFates(d *wire.Decoder) Fates {
	if d.Left() == 0 {
		return nil
	}
	outcomes := make(Fates, d.Count())
	for i := range outcomes {
		outcomes[i] = Fate(d.Byte())
	}
	return outcomes
}
