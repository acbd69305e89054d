package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/redcon"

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
// Nodes send each other replies in this form, and the dedup table keeps them. The types of RESP2 are encoded by
// redcon, which has none of the others.
type Reply []byte

// Constant replies, which may be shared.
var (
	OK         = constant(redcon.AppendOK(nil))
	Nil        = constant(redcon.AppendNull(nil))      // a null that is a null bulk string in RESP2
	NilArray   = constant(redcon.AppendArray(nil, -1)) // a null that is a null array in RESP2
	EmptyArray = constant(redcon.AppendArray(nil, 0))
)

// constant returns a reply that may be shared. It has no spare capacity, so appending to it makes a copy.
func constant(encoded []byte) Reply { return slices.Clip(encoded) }

// Status returns a simple string reply: +text. Line breaks in text become spaces.
func Status(text string) Reply {
	return redcon.AppendString(make(Reply, 0, len(text)+lineFraming), text)
}

// Int returns an integer reply: :n.
func Int(n int64) Reply {
	if n >= 0 && n < int64(len(smallInts)) {
		return smallInts[n]
	}
	return redcon.AppendInt(make(Reply, 0, 24), n)
}

// Bool returns the integer reply 1 or 0, with which most Redis commands answer a yes-or-no question.
func Bool(b bool) Reply {
	if b {
		return smallInts[1]
	}
	return smallInts[0]
}

// Bulk returns a bulk (binary-safe) string reply. It copies b.
func Bulk(b []byte) Reply { return BulkString(view(b)) }

// BulkString is like Bulk, for a string.
func BulkString(s string) Reply { return appendBulk(make(Reply, 0, len(s)+bulkFraming), s) }

// Double returns a RESP3 double reply. RESP2 clients get a bulk string.
func Double(f float64) Reply { var b Builder; b.Double(f); return b.Reply() }

// ErrorReply returns the reply for an error. The code is that of err's method Code, or ERR.
func ErrorReply(err error) Reply {
	if e, ok := err.(*Error); ok {
		return errorLine(e.Code(), e.text)
	}
	if e, ok := err.(interface{ Code() string }); ok {
		return errorLine(e.Code(), err.Error())
	}
	return errorLine("ERR", err.Error())
}

// errorLine returns "-code text". The text may quote client input, so its line breaks become spaces. Line breaks in the
// code are kept, because entries of earlier versions have produced such replies: see oneLineCodes.
func errorLine(code, text string) Reply {
	line := oneLine(code + " " + text)
	reply := redcon.AppendError(make(Reply, 0, len(line)+lineFraming), line)
	copy(reply[1:], code)
	return reply
}

// IsError reports whether the reply is an error.
func (r Reply) IsError() bool { return len(r) > 0 && r[0] == '-' }

// Builder builds replies with several elements. Write the header with the number of elements
// first, then the elements.
type Builder struct{ buf []byte }

func (b *Builder) Array(n int)     { b.buf = redcon.AppendArray(b.buf, n) }
func (b *Builder) Map(n int)       { b.buf = appendHeader(b.buf, '%', n) } // header of a map with n pairs
func (b *Builder) Pairs(n int)     { b.buf = appendHeader(b.buf, '^', n) } // header of n pairs that RESP2 clients get flat: see Reply
func (b *Builder) Keyed(n int)     { b.buf = appendHeader(b.buf, '&', n) } // header of a map that RESP2 clients get as n arrays: see Reply
func (b *Builder) Set(n int)       { b.buf = appendHeader(b.buf, '~', n) }
func (b *Builder) Push(n int)      { b.buf = appendHeader(b.buf, '>', n) }
func (b *Builder) Int(n int64)     { b.buf = redcon.AppendInt(b.buf, n) }
func (b *Builder) Nil()            { b.buf = redcon.AppendNull(b.buf) }
func (b *Builder) NilArray()       { b.buf = redcon.AppendArray(b.buf, -1) }
func (b *Builder) Status(s string) { b.buf = redcon.AppendString(b.buf, s) }
func (b *Builder) Append(r Reply)  { b.buf = append(b.buf, r...) }
func (b *Builder) Reply() Reply    { return b.buf }

func (b *Builder) Bulk(s []byte)       { b.BulkString(view(s)) }
func (b *Builder) BulkString(s string) { b.buf = appendBulk(b.buf, s) }

// Verbatim writes a RESP3 verbatim string of type "txt". RESP2 clients get a bulk string.
func (b *Builder) Verbatim(text string) {
	b.buf = appendHeader(b.buf, '=', len(text)+4)
	b.buf = append(append(append(b.buf, "txt:"...), text...), '\r', '\n')
}

// Bool writes a RESP3 boolean. RESP2 clients get 1 or 0.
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
func (b *Builder) DoubleText(text string) { b.buf = appendLine(b.buf, ',', text) }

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
		replies[i] = constant(redcon.AppendInt(nil, int64(i)))
	}
	return replies
}()

// The maximum number of bytes that RESP framing adds to a single-line reply and to a bulk string.
const (
	lineFraming = 3
	bulkFraming = 16
)

// appendBulk appends a bulk string. It copies a long value, or a long buffer that has to grow, in pieces, whereas
// redcon would do so in one step that Go cannot preempt: see package pieces.
func appendBulk(buf []byte, s string) []byte {
	buf = pieces.Reserve(buf, len(s)+bulkFraming)
	if len(s) <= pieces.Size {
		return redcon.AppendBulkString(buf, s)
	}
	buf = appendHeader(buf, '$', len(s))
	return append(pieces.AppendString(buf, s), '\r', '\n')
}

// appendHeader appends a RESP header, such as "%3\r\n", for the types that redcon has no function for.
func appendHeader(buf []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(buf, kind), int64(n), 10), '\r', '\n')
}

// appendLine appends a RESP3 type that consists of one line.
func appendLine(buf []byte, kind byte, text string) []byte {
	return append(append(append(buf, kind), text...), '\r', '\n')
}

// oneLine replaces line breaks by spaces. redcon does the same, but with two copies and a search for each break, which
// on client-supplied text could take much longer than a script is charged for.
func oneLine(text string) string {
	if !strings.Contains(text, "\r") && !strings.Contains(text, "\n") {
		return text
	}
	line := pieces.Bytes(text)
	for i, c := range line {
		if c == '\r' || c == '\n' {
			line[i] = ' '
		}
	}
	return view(line)
}
