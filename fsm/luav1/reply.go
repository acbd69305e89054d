package luav1

import (
	"fmt"
	"strings"

	"github.com/tidwall/redcon"
)

// scriptError is an error reply: a code such as ERR, and a text.
type scriptError struct{ code, text string }

func (e scriptError) Code() string  { return e.code }
func (e scriptError) Error() string { return e.text }

func newError(code, text string) error { return scriptError{code, text} }

// builder builds a reply in the encoding of fsm.Reply. Its methods write the RESP3 types, which redcon lacks.
type builder struct{ buf []byte }

func (b *builder) header(kind byte, n int64) { b.buf = fmt.Appendf(b.buf, "%c%d\r\n", kind, n) }

func (b *builder) text(kind byte, s string) {
	b.header(kind, int64(len(s)))
	b.buf = append(append(b.buf, s...), "\r\n"...)
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func (b *builder) line(kind byte, s string) {
	b.buf = append(append(append(b.buf, kind), lineBreaks.Replace(s)...), "\r\n"...)
}

func errorReply(text string) []byte { return redcon.AppendError(nil, text) }
