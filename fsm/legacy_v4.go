package fsm

import (
	"bytes"
	"slices"
)

// outcomeByText infers an outcome from the text of a reply. Up to cluster version 4, the text is the only source of
// outcomes, although it is unreliable: a script can return any text.
func outcomeByText(reply Reply) Fate {
	switch {
	case !reply.IsError():
		return FateAnswered
	case IsPutOff(reply):
		return FateDeferred
	case IsReplaced(reply):
		return FateReplaced
	case IsStale(reply):
		return FateStale
	case ExceedsLimit(reply):
		return FateOverLimit
	}
	return FateAnswered
}

// IsPutOff reports whether a reply has the text that comes with FateDeferred.
func IsPutOff(reply Reply) bool { return string(reply) == string(deferredReply) }

// IsReplaced reports whether a reply has the text that comes with FateReplaced.
func IsReplaced(reply Reply) bool { return string(reply) == string(ErrorReply(errReplaced)) }

var staleReply, staleAbort = ErrorReply(ErrStale), Aborted(ErrorReply(ErrStale))

// IsStale reports whether a reply has the text that comes with FateStale, to a command or to a transaction.
func IsStale(reply Reply) bool {
	return string(reply) == string(staleReply) || string(reply) == string(staleAbort)
}

// limitErrors holds the prefixes of the error texts about limits that Redis does not have.
var limitErrors = []string{
	errOOM.Error() + "\r\n", // CRLF forces an exact match: a longer text is a script's OOM error, which Redis has too
	errLongReply.Error(),
	errLongRead.Error(),
	errScriptsFull.Error(),
	errFunctionsFull.Error(),
	"ERR Script exceeded the limit of ",
	"ERR Error compiling script (new function): the script is longer than ",
	"ERR Error compiling function: the script is longer than ",
	"ERR Error registering functions: this takes ",
}

// ExceedsLimit reports whether a reply has one of the texts that come with FateOverLimit.
func ExceedsLimit(reply Reply) bool {
	return reply.IsError() && slices.ContainsFunc(limitErrors, func(text string) bool { return bytes.HasPrefix(reply[1:], []byte(text)) })
}

// WorthCutting reports whether its first argument is at least two thirds of its second, the length of a pipeline. It
// exists only for programs built against release 0.2.0.
func WorthCutting(part, all int) bool { return 3*part >= 2*all }
