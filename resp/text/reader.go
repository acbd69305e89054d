package text

import (
	"bufio"
	"encoding/binary"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// NewReader returns a reader that decodes the text of r to UTF-8 with LF line ends and no BOM, in constant memory. At
// an encoding error, it delivers the text before that error, and then an *Error.
func NewReader(r io.Reader) io.Reader { return newReader(r) }

type reader struct {
	in       *bufio.Reader
	order    binary.ByteOrder // byte order if the input is UTF-16; nil for UTF-8
	keepRaw  bool             // pass on bytes that are not valid UTF-8, instead of failing
	line     int              // number of the current line; 0 until the encoding is known
	previous rune
	buffer   []byte
	unread   []byte // the part of buffer that Read has not returned yet
	err      error
}

func newReader(r io.Reader) *reader { return &reader{in: bufio.NewReader(r), previous: '\n'} }

func (r *reader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.err = r.fill()
		r.unread = r.buffer
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

const (
	bom     = '\ufeff'
	invalid = -1
)

// fill decodes the input that is available into r.buffer.
func (r *reader) fill() error {
	r.buffer = r.buffer[:0]
	_, end := r.in.Peek(utf8.UTFMax)
	in, _ := r.in.Peek(r.in.Buffered())
	if r.line == 0 {
		r.line, r.order = 1, utf16Order(in)
	}
	rest := in
	for len(rest) >= utf8.UTFMax || len(rest) > 0 && end == io.EOF {
		// The last few bytes may be an incomplete character, so they wait for the next call unless the input has ended.
		if n := r.plain(rest); n > 0 {
			r.buffer = append(r.buffer, rest[:n]...)
			r.previous = rune(rest[n-1])
			rest = rest[n:]
			continue
		}
		c, size := r.decode(rest)
		if err := r.emit(c, rest[0]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	r.in.Discard(len(in) - len(rest))
	return end
}

// plain returns the length of the prefix of in that can be copied without decoding: ASCII without control characters.
func (r *reader) plain(in []byte) (n int) {
	for r.order == nil && n < len(in) && ' ' <= in[n] && in[n] < utf8.RuneSelf {
		n++
	}
	return n
}

func (r *reader) decode(in []byte) (c rune, size int) {
	if r.order == nil {
		c, size = utf8.DecodeRune(in)
		if c == utf8.RuneError && size == 1 {
			return invalid, 1
		}
		return c, size
	}
	if len(in) < 2 {
		return invalid, 1
	}
	c = rune(r.order.Uint16(in))
	if !utf16.IsSurrogate(c) {
		return c, 2
	}
	if len(in) >= 4 {
		c = utf16.DecodeRune(c, rune(r.order.Uint16(in[2:])))
		if c != utf8.RuneError {
			return c, 4
		}
	}
	return invalid, 2
}

func (r *reader) emit(c rune, raw byte) error {
	switch {
	case c == bom && (r.previous == '\n' || r.previous == '\r'):
		// Drop a BOM at the start of any line, since files may have been concatenated.
		return nil
	case c == '\n' && r.previous == '\r':
	case c == '\n' || c == '\r':
		r.buffer = append(r.buffer, '\n')
		r.line++
	case c == 0:
		return &Error{r.line, "has a NUL character: the file is binary, UTF-32, or a mix of encodings; save it as UTF-8"}
	case c != invalid:
		r.buffer = utf8.AppendRune(r.buffer, c)
	case r.order != nil:
		return &Error{r.line, "is not valid UTF-16: save the file as UTF-8"}
	case r.keepRaw:
		r.buffer = append(r.buffer, raw)
	default:
		return &Error{r.line, notUTF8}
	}
	r.previous = c
	return nil
}

// utf16Order recognises UTF-16 by its BOM, or by the zero byte of a first character from Latin-1.
func utf16Order(head []byte) binary.ByteOrder {
	switch {
	case len(head) < 2:
		return nil
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
		return binary.LittleEndian
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		return binary.BigEndian
	}
	return nil
}
