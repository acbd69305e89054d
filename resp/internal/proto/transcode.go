package proto

import (
	"bytes"

	"github.com/tidwall/redcon"

	"holdfast/fsm/wire"
)

// AppendReply appends a reply in the client's version of the protocol, 2 or 3. All replies are made in RESP3 (see
// fsm.Reply). RESP2 has fewer types:
//
//   - Maps, sets and lists of pairs become flat arrays, except that a map such as XREAD's becomes an array of pairs.
//   - Doubles, big numbers and verbatim strings become bulk strings.
//   - Booleans become the integers 0 and 1.
//
// A status, error, integer or bulk string that needs no transcoding is copied unchecked. For any other input that is
// not exactly one well-formed reply, ok is false and out is unchanged.
func AppendReply(out []byte, reply []byte, version int) (_ []byte, ok bool) {
	if len(reply) == 0 {
		return out, false
	}
	switch reply[0] {
	case '+', '-', ':': // status, error and integer replies are the same in both versions, and the most common
		return append(out, reply...), true
	case '$':
		if version == 2 || len(reply) > 1 && reply[1] != '-' {
			return append(out, reply...), true
		}
	}
	t := transcoder{in: reply, out: out, version: version}
	if !t.element(0) || len(t.in) != 0 {
		return out, false
	}
	return t.out, true
}

// maxDepth limits the nesting of replies. COMMAND DOCS has the deepest, about 12 levels.
const maxDepth = 32

type transcoder struct {
	in, out []byte
	version int
}

// element transcodes one reply, with everything nested in it, from t.in to t.out. It returns false if the reply is
// malformed.
func (t *transcoder) element(depth int) bool {
	end := bytes.IndexByte(t.in, '\n')
	if end < 2 || t.in[end-1] != '\r' || depth > maxDepth {
		return false
	}
	kind, line, whole := t.in[0], t.in[1:end-1], t.in[:end+1]
	t.in = t.in[end+1:]
	switch kind {
	case '+', '-', ':':
		t.out = append(t.out, whole...)
		return true
	case '_':
		t.null('$')
		return true
	case '#':
		return t.bool(line, whole)
	case ',', '(':
		if t.version == 2 {
			t.out = redcon.AppendBulk(t.out, line)
		} else {
			t.out = append(t.out, whole...)
		}
		return true
	case '$', '=', '*', '%', '^', '&', '~', '>':
	default:
		return false
	}
	n, ok := wire.ParseInt(line)
	switch {
	case ok && n == -1 && (kind == '$' || kind == '*'):
		t.null(kind)
		return true
	case !ok || n < 0 || n > int64(len(t.in)): // a count above the remaining length is malformed, since every element takes bytes
		return false
	case kind == '$' || kind == '=':
		return t.bulk(kind, int(n), whole)
	}
	return t.aggregate(kind, int(n), whole, depth)
}

func (t *transcoder) null(kind byte) {
	switch {
	case t.version != 2:
		t.out = append(t.out, "_\r\n"...)
	case kind == '*':
		t.out = redcon.AppendArray(t.out, -1)
	default:
		t.out = redcon.AppendNull(t.out)
	}
}

func (t *transcoder) bool(line, whole []byte) bool {
	if len(line) != 1 || line[0] != 't' && line[0] != 'f' {
		return false
	}
	switch {
	case t.version != 2:
		t.out = append(t.out, whole...)
	case line[0] == 't':
		t.out = redcon.AppendInt(t.out, 1)
	default:
		t.out = redcon.AppendInt(t.out, 0)
	}
	return true
}

func (t *transcoder) bulk(kind byte, n int, header []byte) bool {
	if len(t.in) < n+2 || t.in[n] != '\r' || t.in[n+1] != '\n' || kind == '=' && n < 4 {
		return false
	}
	if kind == '=' && t.version == 2 {
		t.out = redcon.AppendBulk(t.out, t.in[4:n]) // drop the format prefix of a verbatim string, such as "txt:"
	} else {
		t.out = append(append(t.out, header...), t.in[:n+2]...)
	}
	t.in = t.in[n+2:]
	return true
}

func (t *transcoder) aggregate(kind byte, n int, header []byte, depth int) bool {
	elements := n
	if kind == '%' || kind == '^' || kind == '&' {
		elements = 2 * n
	}
	nested := kind == '^' && t.version != 2 || kind == '&' && t.version == 2
	switch {
	case nested:
		t.out = redcon.AppendArray(t.out, n)
	case t.version == 2:
		t.out = redcon.AppendArray(t.out, elements)
	case kind == '&':
		t.out = append(append(t.out, '%'), header[1:]...)
	default:
		t.out = append(t.out, header...)
	}
	for i := range elements {
		if nested && i%2 == 0 {
			t.out = redcon.AppendArray(t.out, 2)
		}
		if !t.element(depth + 1) {
			return false
		}
	}
	return true
}
