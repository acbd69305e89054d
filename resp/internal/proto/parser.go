// Package proto implements the wire format of the Redis protocol: an incremental parser for commands, and the
// transcoding of replies to RESP2 or RESP3. It does no I/O and knows no commands.
package proto

import (
	"bytes"
	"fmt"
	"slices"

	"holdfast/fsm/wire"
)

// Parser splits the input of a connection into commands, as Redis 7 does:
//
//	*<arguments>\r\n { $<length>\r\n <bytes>\r\n } | an inline command \n
//
// It differs from redcon.ReadNextCommand in two ways:
//   - It remembers its position in an incomplete command. A command that arrives in many
//     pieces is parsed only once.
//   - It checks every length against a limit before it allocates anything.
type Parser struct {
	MaxBulk         int64 // maximum length of one argument, in bytes
	MaxArgs         int   // maximum number of arguments of one command
	MaxInline       int   // maximum length of an inline command or a header, in bytes
	Unauthenticated bool  // the client has not authenticated, so the much lower limits before AUTH apply

	pos   int    // how many bytes of the current command have been parsed
	left  int    // number of arguments that are still missing; 0 before the header of the array
	bulk  int    // length of the next argument; -1 until its header is parsed
	spans []span // positions of the parsed arguments within the command
}

type span struct{ from, to int }

// Error is a protocol error. The connection has to be closed after it, because it is not known where the next command
// begins.
type Error string

func (e Error) Code() string  { return "ERR" }
func (e Error) Error() string { return "Protocol error: " + string(e) }

// These are the limits of Redis on the number and length of arguments before authentication. They leave room for HELLO
// with AUTH and SETNAME.
const (
	maxUnauthenticatedArgs = 10
	maxUnauthenticatedBulk = 16384

	// MaxUnauthenticatedBytes limits the length of a whole command before authentication. Redis has no such limit.
	MaxUnauthenticatedBytes = 2 * maxUnauthenticatedBulk
)

// Next parses the command at the start of buf. It returns the length of the command, or 0 if
// the command is not complete yet, and appends the arguments to args. The arguments point
// into buf. An empty line and an empty array are commands without arguments.
//
// As long as Next returns 0, the next call must get the same bytes again, with more behind
// them.
func (p *Parser) Next(buf []byte, args [][]byte) (int, [][]byte, error) {
	if p.left == 0 {
		if len(buf) == 0 {
			return 0, args, nil
		}
		if buf[0] != '*' {
			return p.inline(buf, args)
		}
		n, ok, err := p.number(buf, '*')
		if !ok || err != nil {
			return 0, args, err
		}
		if n <= 0 {
			return p.finish(), args, nil
		}
		p.left, p.bulk = int(n), -1
	}
	for p.left > 0 {
		if p.bulk < 0 {
			n, ok, err := p.number(buf, '$')
			if !ok || err != nil {
				return 0, args, err
			}
			p.bulk = int(n)
		}
		if len(buf)-p.pos < p.bulk+2 {
			return 0, args, nil
		}
		p.spans = append(p.spans, span{p.pos, p.pos + p.bulk})
		p.pos += p.bulk + 2 // skip the argument and, without checking it, the "\r\n" after it, as Redis does
		p.left, p.bulk = p.left-1, -1
	}
	args = slices.Grow(args, len(p.spans))
	for _, s := range p.spans {
		args = append(args, buf[s.from:s.to:s.to])
	}
	return p.finish(), args, nil
}

// finish returns the length of the command, and prepares the parser for the next one.
func (p *Parser) finish() int {
	n := p.pos
	p.pos, p.left = 0, 0
	if cap(p.spans) > 1024 {
		p.spans = nil // do not keep the memory of a very long command
	}
	p.spans = p.spans[:0]
	return n
}

// number parses the header "<kind><number>\r\n" at pos, and moves pos behind it. ok is false
// if the header is not complete yet.
func (p *Parser) number(buf []byte, kind byte) (n int64, ok bool, err error) {
	rest := buf[p.pos:]
	end := bytes.IndexByte(rest, '\r')
	switch {
	case end < 0 && len(rest) > p.MaxInline && kind == '*':
		return 0, false, Error("too big mbulk count string")
	case end < 0 && len(rest) > p.MaxInline:
		return 0, false, Error("too big bulk count string")
	case end < 0 || end+2 > len(rest):
		return 0, false, nil
	case rest[0] != kind:
		return 0, false, Error(fmt.Sprintf("expected '$', got '%c'", printable(rest[0])))
	}
	n, valid := wire.ParseInt(rest[1:end])
	switch {
	case kind == '*' && (!valid || n > int64(p.MaxArgs)):
		return 0, false, Error("invalid multibulk length")
	case kind == '*' && p.Unauthenticated && n > maxUnauthenticatedArgs:
		return 0, false, Error("unauthenticated multibulk length")
	case kind == '$' && (!valid || n < 0 || n > p.MaxBulk):
		return 0, false, Error("invalid bulk length")
	case kind == '$' && p.Unauthenticated && n > maxUnauthenticatedBulk:
		return 0, false, Error("unauthenticated bulk length")
	}
	p.pos += end + 2
	return n, true, nil
}

// inline parses an inline command: words on one line, as a person types them.
func (p *Parser) inline(buf []byte, args [][]byte) (int, [][]byte, error) {
	end := bytes.IndexByte(buf, '\n')
	if end < 0 {
		if len(buf) > p.MaxInline {
			return 0, args, Error("too big inline request")
		}
		return 0, args, nil
	}
	args, ok := wire.SplitWords(buf[:end], args)
	if !ok {
		return 0, args, Error("unbalanced quotes in request")
	}
	return end + 1, args, nil
}

// Buffered returns how many bytes of memory the current command takes in addition to the input buffer.
func (p *Parser) Buffered() int { return cap(p.spans) * 40 } // an argument takes 16 bytes for its span, and later 24 for its slice

// Announced returns the length that the header of the argument being received has announced. It is 0 or less if that
// header has not arrived.
func (p *Parser) Announced() int { return p.bulk }

// printable returns c, or a space if c is a line break, because an error reply is a single line.
func printable(c byte) rune {
	if c == '\r' || c == '\n' {
		return ' '
	}
	return rune(c)
}
