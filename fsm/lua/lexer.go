package lua

import (
	"fmt"
	"strconv"
	"strings"
)

// token is a lexical token of a script. For a name, a keyword or an operator, text identifies it; for a string or a
// number, value holds its value.
type token struct {
	kind  tokenKind
	text  string // the token's source text, as error messages show it
	value Value  // value of a string or number literal
	line  int
}

type tokenKind uint8

const (
	symbol tokenKind = iota // a keyword or an operator
	nameToken
	stringToken
	numberToken
	endToken
)

var keywords = func() map[string]bool {
	words := map[string]bool{}
	for _, word := range strings.Fields(`and break do else elseif end false for function if in local nil not or
		repeat return then true until while`) {
		words[word] = true
	}
	return words
}()

// lexer splits a script into tokens. Its error messages are those of Lua 5.1.
type lexer struct {
	chunk  string // the name of the script in errors
	source string
	at     int
	line   int
}

// literalSteps returns how many steps of a script's instruction budget it costs to parse the number literals in source:
// the sum of NumberSteps over every run of digits.
func literalSteps(source string) (steps int) {
	for i := range len(source) {
		if isDigit(source[i]) && (i == 0 || !isDigit(source[i-1])) {
			steps += NumberSteps(source[i:min(len(source), i+span(source[i:], "0123456789")+8)])
		}
	}
	return steps
}

// syntaxError is the message with which the lexer and the parser panic on invalid source. Environment.compile recovers
// it.
type syntaxError string

// fail aborts the compilation by panicking with a syntaxError. near is the text of the offending token, or "".
func (l *lexer) fail(line int, message, near string) {
	if near != "" {
		message += " near '" + near + "'"
	}
	panic(syntaxError(fmt.Sprintf("%s:%d: %s", l.chunk, line, message)))
}

// peek returns the source byte at an offset from the current position, or 0 beyond the end.
func (l *lexer) peek(offset int) byte {
	if l.at+offset < len(l.source) {
		return l.source[l.at+offset]
	}
	return 0
}

func (l *lexer) next() token {
	l.skipSpace()
	start, c := l.at, l.peek(0)
	var t token
	switch {
	case l.at == len(l.source):
		t.kind, t.text = endToken, "<eof>"
	case isLetter(c):
		for isLetter(l.peek(0)) || isDigit(l.peek(0)) {
			l.at++
		}
		t.text = l.source[start:l.at]
		if !keywords[t.text] {
			t.kind = nameToken
		}
	case isDigit(c), c == '.' && isDigit(l.peek(1)):
		t.kind, t.value = numberToken, l.number()
		t.text = l.source[start:l.at]
	case c == '"', c == '\'':
		t.kind, t.value = stringToken, l.string(c)
		t.text = l.source[start:l.at]
	case c == '[' && l.longBracket() >= 0:
		t.kind, t.value = stringToken, l.long(l.longBracket(), "string")
		t.text = l.source[start:l.at]
	case c == '[' && l.peek(1) == '=':
		l.fail(l.line, "invalid long string delimiter", "[=")
	default:
		l.at += operatorLength(l.source[l.at:])
		t.text = l.source[start:l.at]
	}
	t.line = l.line // a token that spans several lines has the number of its last line
	return t
}

func isLetter(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_' }
func isDigit(c byte) bool  { return c >= '0' && c <= '9' }

func operatorLength(s string) int {
	for _, operator := range []string{"...", "..", "==", "~=", "<=", ">="} {
		if strings.HasPrefix(s, operator) {
			return len(operator)
		}
	}
	return 1
}

// skipSpace skips white space and comments.
func (l *lexer) skipSpace() {
	for ; l.at < len(l.source); l.at++ {
		switch c := l.source[l.at]; {
		case c == '\n' || c == '\r':
			l.newline()
			l.at--
		case c == ' ' || c >= '\t' && c <= '\r':
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if level := l.longBracket(); level >= 0 {
				l.long(level, "comment")
			} else {
				for l.at < len(l.source) && l.source[l.at] != '\n' && l.source[l.at] != '\r' {
					l.at++
				}
			}
			l.at--
		default:
			return
		}
	}
}

// newline skips the end of a line: \n, \r, \r\n or \n\r.
func (l *lexer) newline() {
	first := l.source[l.at]
	l.at++
	if next := l.peek(0); (next == '\n' || next == '\r') && next != first {
		l.at++
	}
	l.line++
}

func (l *lexer) number() Value {
	start := l.at
	for isDigit(l.peek(0)) || l.peek(0) == '.' {
		l.at++
	}
	if l.peek(0)|0x20 == 'e' {
		l.at++
		if l.peek(0) == '+' || l.peek(0) == '-' {
			l.at++
		}
	}
	for isLetter(l.peek(0)) || isDigit(l.peek(0)) {
		l.at++
	}
	text := l.source[start:l.at]
	f, ok := parseNumber(text)
	if !ok {
		l.fail(l.line, "malformed number", text)
	}
	return number(f)
}

// longBracket returns the number of '=' in an opening long bracket like [==[ at the current position, or -1 if there is
// none. It consumes nothing; lexer.next reports a "[=" that opens no long bracket as an error.
func (l *lexer) longBracket() int {
	if l.peek(0) != '[' {
		return -1
	}
	level := 0
	for l.peek(1+level) == '=' {
		level++
	}
	if l.peek(1+level) == '[' {
		return level
	}
	return -1
}

// long reads a long string or comment such as [==[...]==]. level is the number of '=' in its brackets. The parameter
// what is "string" or "comment", for the error message.
func (l *lexer) long(level int, what string) Value {
	opening := "[" + strings.Repeat("=", level) + "["
	closing := strings.ReplaceAll(opening, "[", "]")
	l.at += len(opening)
	if c := l.peek(0); c == '\n' || c == '\r' {
		l.newline()
	}
	var text strings.Builder
	for {
		start := l.at
		for l.at < len(l.source) && strings.IndexByte("[]\r\n", l.source[l.at]) < 0 {
			l.at++
		}
		text.WriteString(l.source[start:l.at])
		switch {
		case l.at == len(l.source):
			l.fail(l.line, "unfinished long "+what, "<eof>")
		case strings.HasPrefix(l.source[l.at:], closing):
			l.at += len(closing)
			return text.String()
		case level == 0 && strings.HasPrefix(l.source[l.at:], opening):
			l.fail(l.line, "nesting of [[...]] is deprecated", "[")
		case l.source[l.at] == '\n' || l.source[l.at] == '\r':
			l.newline()
			text.WriteByte('\n')
		default:
			text.WriteByte(l.source[l.at])
			l.at++
		}
	}
}

func (l *lexer) string(quote byte) Value {
	start := l.at
	l.at++
	var text []byte
	for {
		c := l.peek(0)
		switch {
		case l.at == len(l.source):
			l.fail(l.line, "unfinished string", "<eof>")
		case c == quote:
			l.at++
			return string(text)
		case c == '\n' || c == '\r':
			l.fail(l.line, "unfinished string", l.source[start:l.at])
		case c == '\\':
			l.at++
			text = l.escape(text, quote)
		default:
			text = append(text, c)
			l.at++
		}
	}
}

// escape decodes the escape sequence after a backslash in a string literal, and appends the resulting byte to text.
func (l *lexer) escape(text []byte, quote byte) []byte {
	c := l.peek(0)
	switch {
	case l.at == len(l.source):
		return text
	case c == '\n' || c == '\r':
		l.newline()
		return append(text, '\n')
	case isDigit(c):
		end := l.at + 1
		for end < l.at+3 && end < len(l.source) && isDigit(l.source[end]) {
			end++
		}
		code, _ := strconv.Atoi(l.source[l.at:end])
		l.at = end
		if code > 255 {
			l.fail(l.line, "escape sequence too large", string(quote)+string(text))
		}
		return append(text, byte(code))
	}
	l.at++
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	}
	return append(text, c)
}
