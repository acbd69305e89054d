// Package errcode tells errors apart by their code, which is the first word of an error reply, such as CLUSTERDOWN.
package errcode

import (
	"bytes"
	"errors"
	"slices"
)

// Error is an error that names the code of its reply.
type Error interface {
	error
	Code() string
}

// Has reports whether the first Error in the chain of err, which may be nil, has one of the codes.
func Has(err error, codes ...string) bool {
	coded, ok := errors.AsType[Error](err)
	return ok && slices.Contains(codes, coded.Code())
}

// InReply reports whether an encoded reply is an error that begins with a code. The code may go on into the message, as in
// "ERR unknown command", because Redis gives most errors the code ERR.
func InReply(reply []byte, code string) bool { return bytes.HasPrefix(reply, []byte("-"+code)) }
