package resp

import (
	"bytes"
	"errors"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/errcode"
)

// errorReply returns the reply for an error: "-CODE text" if an error in err's chain has a
// Code method, or else "-ERR text".
func errorReply(err error) fsm.Reply {
	coded, ok := errors.AsType[errcode.Error](err)
	if !ok {
		return fsm.ErrorReply(err)
	}
	text := strings.TrimPrefix(err.Error(), coded.Code()+" ")
	return fsm.ErrorReply(fsm.NewError(coded.Code(), text))
}

// replyError is the reverse of errorReply. It returns nil for a reply that is no error.
func replyError(reply fsm.Reply) error {
	if !reply.IsError() {
		return nil
	}
	code, text, _ := strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
	return fsm.NewError(code, text)
}

// errUnfinished is the error for a command that fails after an earlier step has taken effect. Its code is UNCERTAIN,
// because CLUSTERDOWN would say that the command did not run.
var errUnfinished = fsm.NewError("UNCERTAIN", "the leader was lost after the command had begun to take effect; run it again")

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

func bulkSet(b *fsm.Builder, words []string) {
	b.Set(len(words))
	for _, word := range words {
		b.BulkString(word)
	}
}

// nextHeader splits a reply after its first line. n is the number in that line, or 0 if it has none.
//
// nextHeader and nextReply accept any bytes, because below cluster version 5 a script can put line breaks into the code
// of an error.
func nextHeader(reply fsm.Reply) (rest fsm.Reply, n int) {
	line, rest, _ := bytes.Cut(reply, []byte("\n"))
	line = bytes.TrimSuffix(line, []byte("\r"))
	if len(line) == 0 {
		return rest, 0
	}
	if number, ok := fsm.ParseInt(line[1:]); ok {
		n = int(number)
	}
	return rest, n
}

// replyText returns the text of a bulk or verbatim string, and "" for any other reply.
func replyText(reply fsm.Reply) string {
	if len(reply) == 0 || reply[0] != '$' && reply[0] != '=' {
		return ""
	}
	rest, n := nextHeader(reply)
	text := string(rest[:min(max(n, 0), len(rest))])
	if reply[0] == '=' {
		return strings.TrimPrefix(text, "txt:")
	}
	return text
}

// nextReply splits a sequence of replies after the first one.
func nextReply(replies fsm.Reply) (one, rest fsm.Reply) {
	rest = replies
	for missing := 1; missing > 0 && len(rest) > 0; missing-- {
		kind := rest[0]
		var n int
		rest, n = nextHeader(rest)
		if n < 0 {
			continue
		}
		n = min(n, len(rest))
		switch kind {
		case '$', '=', '!':
			rest = rest[min(n+2, len(rest)):]
		case '%', '^', '&':
			missing += 2 * n
		case '*', '~', '>':
			missing += n
		}
	}
	return replies[:len(replies)-len(rest)], rest
}

// mapBuilder builds a map, and counts its keys.
type mapBuilder struct {
	fields fsm.Builder
	n      int
}

// key adds a key to the map. The caller has to write one value to the returned builder.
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
