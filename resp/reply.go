package resp

import (
	"bytes"
	"errors"
	"strings"

	"holdfast/fsm"
)

// errorReply returns the reply for an error: "-CODE text" if an error in err's chain has a
// Code method, or else "-ERR text".
func errorReply(err error) fsm.Reply {
	coded, ok := errors.AsType[interface {
		error
		Code() string
	}](err)
	if !ok {
		return fsm.ErrorReply(err)
	}
	text := strings.TrimPrefix(err.Error(), coded.Code()+" ")
	return fsm.ErrorReply(fsm.NewError(coded.Code(), text))
}

// bulkStrings returns an array of strings.
func bulkStrings(list []string) fsm.Reply {
	var b fsm.Builder
	b.Array(len(list))
	for _, text := range list {
		b.BulkString(text)
	}
	return b.Reply()
}

func verbatim(text string) fsm.Reply {
	var b fsm.Builder
	b.Verbatim(text)
	return b.Reply()
}

// hasCode reports whether clients would see an error with a code.
func hasCode(err error, code string) bool {
	coded, ok := errors.AsType[interface {
		error
		Code() string
	}](err)
	return ok && coded.Code() == code
}

func statusLines(lines []string) fsm.Reply {
	var b fsm.Builder
	b.Array(len(lines))
	for _, line := range lines {
		b.Status(line)
	}
	return b.Reply()
}

func statusSet(b *fsm.Builder, words []string) {
	b.Set(len(words))
	for _, word := range words {
		b.Status(word)
	}
}

// nextHeader splits a well-formed reply after its first line. line has no line end; n is the
// number in it, or 0 if it has none.
func nextHeader(reply fsm.Reply) (line, rest fsm.Reply, n int) {
	end := bytes.IndexByte(reply, '\n')
	line, rest = reply[:end-1], reply[end+1:]
	if number, ok := fsm.ParseInt(line[1:]); ok {
		n = int(number)
	}
	return line, rest, n
}

// replyText returns the text of a bulk or verbatim string, and "" for any other reply.
func replyText(reply fsm.Reply) string {
	if len(reply) == 0 || reply[0] != '$' && reply[0] != '=' {
		return ""
	}
	_, rest, n := nextHeader(reply)
	text := string(rest[:min(max(n, 0), len(rest))])
	if reply[0] == '=' {
		return strings.TrimPrefix(text, "txt:")
	}
	return text
}

// nextReply splits a sequence of well-formed replies after the first one.
func nextReply(replies fsm.Reply) (one, rest fsm.Reply) {
	line, rest, n := nextHeader(replies)
	switch line[0] {
	case '$', '=', '!':
		if n >= 0 {
			rest = rest[n+2:]
		}
	case '%', '^', '&':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for range n {
			_, rest = nextReply(rest)
		}
	}
	return replies[:len(replies)-len(rest)], rest
}

// mapBuilder builds a map, and counts its keys.
type mapBuilder struct {
	fields fsm.Builder
	n      int
}

// key adds a key. The caller has to write one value to the returned builder.
func (m *mapBuilder) key(name string) *fsm.Builder {
	m.n++
	m.fields.BulkString(name)
	return &m.fields
}

func (m *mapBuilder) reply() fsm.Reply {
	var b fsm.Builder
	b.Map(m.n)
	b.Append(m.fields.Reply())
	return b.Reply()
}
