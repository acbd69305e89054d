// Package errcode tells errors apart by their code, which is the first word of an error reply, such as CLUSTERDOWN.
package errcode

import (
	"bytes"
	"errors"
	"slices"
)

// Error is an error that has a Redis error code, such as NOAUTH, which begins its reply to a client.
type Error interface {
	error
	Code() string
}

// Has reports whether the first Error that err is or wraps has one of the codes. err may be nil.
func Has(err error, codes ...string) bool {
	coded, ok := errors.AsType[Error](err)
	return ok && slices.Contains(codes, coded.Code())
}

// InReply reports whether a RESP-encoded reply is an error that begins with code. code may include the start of the
// message, as in "ERR unknown command", because Redis gives most errors the code ERR.
func InReply(reply []byte, code string) bool { return bytes.HasPrefix(reply, []byte("-"+code)) }
