package fsm

import "holdfast/fsm/wire"

// Fate says what has become of a request or a read. It travels beside the reply, because a script can answer with any text:
// whoever may send a request again, or fail a transaction, must go by the fate. Snapshots and messages hold these numbers.
type Fate uint8

const (
	FateUnstated  Fate = iota // the reply comes from a release, or from a Store, that states no fates: see Or
	FateAnswered              // the reply is for the client, whatever it says
	FateDeferred              // it did not run and never will under its number, so it is sent again: see maxEntryWork
	FateReplaced              // it did not run this time, because its incarnation is not registered
	FateStale                 // it did not run, because the keyspace is only a copy: see ErrStale
	FateOverLimit             // a command has met a limit that Redis does not have, which fails its transaction
	FateRefused               // it did not run and never will, because a Refusal has taken its number
)

// Or returns f if it is stated, and otherwise what the reply means to a release that states no fates.
func (f Fate) Or(reply Reply) Fate {
	if f == FateUnstated {
		return fateByText(reply)
	}
	return f
}

// Set states a fate for whoever has asked for it. f is nil if nobody has.
func (f *Fate) Set(to Fate) {
	if f != nil {
		*f = to
	}
}

// FateOf returns the fate of a command that has failed with an error. An error that a script raises has FateAnswered.
func FateOf(err error) Fate {
	switch err := err.(type) {
	case *Error:
		return max(err.fate, FateAnswered)
	case interface{ OverLimit() }:
		return FateOverLimit
	}
	return FateAnswered
}

// limitError returns an error about a limit that Redis does not have.
func limitError(code, text string) *Error { return &Error{code, text, FateOverLimit} }

// Fates are those of a list of replies, in the same order.
type Fates []Fate

// AskFates makes a Store state the fates of calls in the result.
func AskFates(calls []Call) Fates {
	fates := make(Fates, len(calls))
	for i := range calls {
		calls[i].Fate = &fates[i]
	}
	return fates
}

// At returns the fate of a reply, which is unstated if the list is too short.
func (f Fates) At(i int) Fate {
	if i >= len(f) {
		return FateUnstated
	}
	return f[i]
}

// Tell states the fates of those calls that ask for it.
func (f Fates) Tell(calls []Call) {
	for i := range calls {
		calls[i].Fate.Set(f.At(i))
	}
}

// AppendFates ends a message with: count | { fate u8 }. Releases before cluster version 5 ignore it.
func AppendFates(e *wire.Encoder, fates Fates) {
	e.Uint(uint64(len(fates)))
	for _, fate := range fates {
		e.Buf = append(e.Buf, byte(fate))
	}
}

// ReadFates decodes what AppendFates has written, and returns nil at the end of a message without it.
func ReadFates(d *wire.Decoder) Fates {
	if d.Left() == 0 {
		return nil
	}
	fates := make(Fates, d.Count())
	for i := range fates {
		fates[i] = Fate(d.Byte())
	}
	return fates
}
