package fsm

import (
	"fmt"
	"strconv"

	"holdfast/fsm/internal/pieces"
)

// Reply is the encoded answer to one command. It is RESP3 with three additions, so that a
// connection can convert it to RESP2 as well:
//
//   - The two nulls of RESP2 stay distinct: "$-1" and "*-1".
//   - "^n" announces n pairs, which means 2n elements. RESP3 clients get an array of arrays with
//     two elements each, and RESP2 clients a flat array.
//   - "&n" announces n pairs in the same way. RESP3 clients get a map, and RESP2 clients an array
//     of arrays with two elements each.
//
// Nodes send each other replies in this form, and the dedup table keeps them.
type Reply []byte

// Replies without data.
var (
	OK         = Status("OK")
	Nil        = Reply("$-1\r\n") // a null that is a null bulk string in RESP2
	NilArray   = Reply("*-1\r\n") // a null that is a null array in RESP2
	EmptyArray = Reply("*0\r\n")
)

// Status is a simple string: +text.
func Status(text string) Reply { return Reply("+" + text + "\r\n") }

// Int is an integer: :n.
func Int(n int64) Reply {
	if n >= 0 && n < int64(len(smallInts)) {
		return smallInts[n]
	}
	return appendHeader(make(Reply, 0, 24), ':', n)
}

// Bool is the integer 1 or 0, the answer of most Redis commands to a question.
func Bool(b bool) Reply {
	if b {
		return smallInts[1]
	}
	return smallInts[0]
}

// Bulk is a binary-safe string. It copies b.
func Bulk(b []byte) Reply {
	r := appendHeader(make(Reply, 0, len(b)+16), '$', int64(len(b)))
	return append(pieces.Append(r, b), '\r', '\n')
}

// BulkString is like Bulk, for a string.
func BulkString(s string) Reply {
	r := appendHeader(make(Reply, 0, len(s)+16), '$', int64(len(s)))
	return append(pieces.AppendString(r, s), '\r', '\n')
}

// Double is a RESP3 double. RESP2 clients get a bulk string.
func Double(f float64) Reply { var b Builder; b.Double(f); return b.Reply() }

// ErrorReply returns the reply for an error. The code is that of err's method Code, or ERR.
func ErrorReply(err error) Reply {
	if e, ok := err.(*Error); ok {
		return appendLine(Reply("-"+e.Code()+" "), e.text)
	}
	if e, ok := err.(interface{ Code() string }); ok {
		return appendLine(Reply("-"+e.Code()+" "), err.Error())
	}
	return appendLine(Reply("-ERR "), err.Error())
}

// IsError reports whether the reply is an error.
func (r Reply) IsError() bool { return len(r) > 0 && r[0] == '-' }

// Builder builds replies with several elements. Write the header with the number of elements
// first, then the elements.
type Builder struct{ buf []byte }

func (b *Builder) Array(n int)     { b.buf = appendHeader(b.buf, '*', int64(n)) }
func (b *Builder) Map(n int)       { b.buf = appendHeader(b.buf, '%', int64(n)) } // n pairs
func (b *Builder) Pairs(n int)     { b.buf = appendHeader(b.buf, '^', int64(n)) } // n pairs
func (b *Builder) Keyed(n int)     { b.buf = appendHeader(b.buf, '&', int64(n)) } // n pairs
func (b *Builder) Set(n int)       { b.buf = appendHeader(b.buf, '~', int64(n)) }
func (b *Builder) Push(n int)      { b.buf = appendHeader(b.buf, '>', int64(n)) }
func (b *Builder) Int(n int64)     { b.buf = appendHeader(b.buf, ':', n) }
func (b *Builder) Nil()            { b.buf = append(b.buf, Nil...) }
func (b *Builder) NilArray()       { b.buf = append(b.buf, NilArray...) }
func (b *Builder) Status(s string) { b.buf = append(append(append(b.buf, '+'), s...), '\r', '\n') }
func (b *Builder) Append(r Reply)  { b.buf = append(b.buf, r...) }
func (b *Builder) Reply() Reply    { return b.buf }
func (b *Builder) Bulk(s []byte) {
	b.bulkHeader(len(s))
	b.buf = pieces.AppendString(pieces.Append(b.buf, s), "\r\n")
}
func (b *Builder) BulkString(s string) {
	b.bulkHeader(len(s))
	b.buf = pieces.AppendString(pieces.AppendString(b.buf, s), "\r\n")
}
func (b *Builder) bulkHeader(n int) { b.buf = appendHeader(b.buf, '$', int64(n)) }

// Verbatim is a text of type "txt". RESP2 clients get a bulk string.
func (b *Builder) Verbatim(text string) {
	b.buf = appendHeader(b.buf, '=', int64(len(text)+4))
	b.buf = append(append(append(b.buf, "txt:"...), text...), '\r', '\n')
}

// Bool is a RESP3 boolean. RESP2 clients get 1 or 0.
func (b *Builder) Bool(v bool) {
	if v {
		b.buf = append(b.buf, "#t\r\n"...)
	} else {
		b.buf = append(b.buf, "#f\r\n"...)
	}
}

// Double writes a RESP3 double.
func (b *Builder) Double(f float64) { b.DoubleText(FormatDouble(f)) }

// DoubleText writes a RESP3 double with the digits of text.
func (b *Builder) DoubleText(text string) {
	b.buf = append(append(append(b.buf, ','), text...), '\r', '\n')
}

// helpReply answers the subcommand HELP.
func helpReply(lines ...string) Reply {
	var b Builder
	b.Array(len(lines))
	for _, line := range lines {
		b.Status(line)
	}
	return b.Reply()
}

var smallInts = func() (replies [64]Reply) {
	for i := range replies {
		replies[i] = Reply(fmt.Sprintf(":%d\r\n", i))
	}
	return replies
}()

func appendHeader(buf []byte, kind byte, n int64) []byte {
	return append(strconv.AppendInt(append(buf, kind), n, 10), '\r', '\n')
}

// appendLine appends a text and the end of its line. Line breaks in the text would end the reply, so they
// become spaces: an error may quote what a client has sent.
func appendLine(buf []byte, text string) []byte {
	start := len(buf)
	buf = append(buf, text...)
	for i, c := range buf[start:] {
		if c == '\r' || c == '\n' {
			buf[start+i] = ' '
		}
	}
	return append(buf, '\r', '\n')
}
