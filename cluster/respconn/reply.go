package respconn

import (
	"bytes"
	"strconv"
	"strings"

	"holdfast/fsm"
)

// parseHeader parses the first line of a RESP reply. It returns how many payload bytes, including the final CRLF, and
// how many nested elements follow the line. ok is false if the line is malformed.
func parseHeader(header []byte) (payload, elements int, ok bool) {
	if len(header) < 3 || !bytes.HasSuffix(header, []byte("\r\n")) {
		return 0, 0, false
	}
	kind := rune(header[0])
	if !strings.ContainsRune("$=*~>%", kind) {
		return 0, 0, strings.ContainsRune("+-:_#,(", kind)
	}
	n, err := strconv.ParseInt(string(header[1:len(header)-2]), 10, 32)
	switch {
	case err != nil || n < 0:
		return 0, 0, n == -1
	case kind == '$' || kind == '=':
		return int(n) + 2, 0, true
	case kind == '%':
		return 0, 2 * int(n), true
	}
	return 0, int(n), true
}

// Elements splits an aggregate reply from Conn.Receive, such as an array or a map, into its elements. Other replies
// have no elements.
func Elements(reply fsm.Reply) []fsm.Reply {
	at := bytes.IndexByte(reply, '\n') + 1
	_, n, _ := parseHeader(reply[:at])
	all := make([]fsm.Reply, n)
	for i := range all {
		from := at
		for left := 1; left > 0; left-- {
			end := at + bytes.IndexByte(reply[at:], '\n') + 1
			payload, elements, _ := parseHeader(reply[at:end])
			at = end + payload
			left += elements
		}
		all[i] = reply[from:at:at]
	}
	return all
}

// Bulk returns the bytes of a bulk string, and nil for any other reply.
func Bulk(reply fsm.Reply) []byte { return reply.Payload() }

// Text returns the content of a bulk string reply as a string, and "" for any other reply.
func Text(reply fsm.Reply) string { return string(Bulk(reply)) }

// Refusal splits an error reply into its code, such as "ERR", and the rest of its text.
func Refusal(reply fsm.Reply) (code, text string) {
	code, text, _ = strings.Cut(strings.TrimSpace(string(reply[1:])), " ")
	return code, text
}

// IsNull reports whether a reply is one of the nulls of RESP2 and RESP3.
func IsNull(reply fsm.Reply) bool {
	return string(reply) == "_\r\n" || bytes.Equal(reply, fsm.Nil) || bytes.Equal(reply, fsm.NilArray)
}
