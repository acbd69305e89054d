package lua

import "strings"

// matcher matches a string against a Lua pattern, as lstrlib.c of Lua 5.1 does. Every step counts against the script's
// step limit, because backtracking can be very slow: with a pattern like "a*a*a*a*b", the time grows with the fifth
// power of the string's length.
type matcher struct {
	vm       *VM
	subject  string
	pattern  string
	captures [32]captured
	level    int // number of captures that have been opened
	depth    int // recursion depth of matcher.match
	steps    int // matching steps that have not yet been counted against the script's step limit
}

// captured is a capture of a pattern, as a range of the subject string. length may also be one of the negative
// constants unfinished and positionCapture.
type captured struct{ start, length int }

const (
	unfinished      = -1
	positionCapture = -2 // length of the capture "()", which yields its position instead of a string
)

// maxMatchDepth limits the recursion depth of matcher.match. Lua 5.2 has the same limit.
const maxMatchDepth = 200

// newMatcher returns a matcher, and counts its setup against the script's step limit. A zero byte ends the pattern, as
// it does in Lua's C code.
func newMatcher(vm *VM, subject, pattern string) *matcher {
	vm.Charge(50 + len(pattern)/16)
	vm.Surcharge(150)
	return &matcher{vm: vm, subject: subject, pattern: cString(pattern)}
}

// anchor removes the "^" at the beginning of the pattern, and reports whether there was one.
func (m *matcher) anchor() (anchored bool) {
	m.pattern, anchored = strings.CutPrefix(m.pattern, "^")
	return anchored
}

// cString returns a string up to its first zero byte.
func cString(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

func (m *matcher) count(steps int) {
	m.steps += steps
	if m.steps > 200 {
		m.vm.Charge(m.steps)
		m.vm.Surcharge(m.steps)
		m.steps = 0
	}
}

// at returns the pattern's byte at index p, or 0 beyond its end.
func (m *matcher) at(p int) byte {
	if p < len(m.pattern) {
		return m.pattern[p]
	}
	return 0
}

// find returns the range of the first match that starts at or after the index from, or exactly there if anchored is
// set. end is negative if there is no match.
func (m *matcher) find(from int, anchored bool) (start, end int) {
	for start = from; start <= len(m.subject); start++ {
		m.level = 0
		end = m.match(start, 0)
		if end >= 0 || anchored {
			return start, end
		}
	}
	return start, -1
}

// match matches the pattern from index p on against the subject at index s. It returns the subject's index after the
// match, or -1.
func (m *matcher) match(s, p int) (end int) {
	m.depth++
	if m.depth > maxMatchDepth {
		m.vm.Fail("pattern too complex")
	}
	end = m.matchRest(s, p)
	m.depth--
	return end
}

func (m *matcher) matchRest(s, p int) int {
	for p < len(m.pattern) {
		m.count(1)
		switch c := m.pattern[p]; {
		case c == '(' && m.at(p+1) == ')':
			return m.capture(s, p+2, positionCapture)
		case c == '(':
			return m.capture(s, p+1, unfinished)
		case c == ')':
			return m.endCapture(s, p+1)
		case c == '$' && p+1 == len(m.pattern):
			if s < len(m.subject) {
				return -1
			}
			return s
		case c == '%' && m.at(p+1) == 'b':
			s, p = m.balanced(s, p+2), p+4
		case c == '%' && m.at(p+1) == 'f':
			m.count(3)
			s, p = m.frontier(s, p+2)
		case c == '%' && isDigit(m.at(p+1)):
			s, p = m.repeated(s, m.at(p+1)), p+2
		default:
			end := m.itemEnd(p)
			switch m.at(end) {
			case '?':
				if m.single(s, p, end) {
					if found := m.match(s+1, end+1); found >= 0 {
						return found
					}
				}
				p = end + 1
				continue
			case '*':
				return m.longest(s, p, end, 0)
			case '+':
				return m.longest(s, p, end, 1)
			case '-':
				return m.shortest(s, p, end)
			}
			if !m.single(s, p, end) {
				return -1
			}
			s, p = s+1, end
		}
		if s < 0 {
			return -1
		}
	}
	return s
}

// longest matches the item pattern[p:end] greedily at index s of the subject, and then the rest of the pattern. least
// is the minimum number of repetitions: 0 for "*" and 1 for "+". It returns the end of the match, or -1.
func (m *matcher) longest(s, p, end, least int) int {
	n := 0
	for m.single(s+n, p, end) {
		n++
	}
	for ; n >= least; n-- {
		if found := m.match(s+n, end+1); found >= 0 {
			return found
		}
	}
	return -1
}

// shortest matches the item pattern[p:end] lazily ("-"), and then the rest of the pattern. It returns the end of the
// match, or -1.
func (m *matcher) shortest(s, p, end int) int {
	for {
		if found := m.match(s, end+1); found >= 0 {
			return found
		}
		if !m.single(s, p, end) {
			return -1
		}
		s++
	}
}

func (m *matcher) capture(s, p, what int) int {
	if m.level == len(m.captures) {
		m.vm.Fail("too many captures")
	}
	m.captures[m.level] = captured{s, what}
	m.level++
	end := m.match(s, p)
	if end < 0 {
		m.level--
	}
	return end
}

func (m *matcher) endCapture(s, p int) int {
	i := m.level - 1
	for i >= 0 && m.captures[i].length != unfinished {
		i--
	}
	if i < 0 {
		m.vm.Fail("invalid pattern capture")
	}
	m.captures[i].length = s - m.captures[i].start
	end := m.match(s, p)
	if end < 0 {
		m.captures[i].length = unfinished
	}
	return end
}

// repeated matches a back-reference such as "%1" at index s of the subject. It returns the index after it, or -1.
func (m *matcher) repeated(s int, digit byte) int {
	i := int(digit) - '1'
	if i < 0 || i >= m.level || m.captures[i].length == unfinished {
		m.vm.Fail("invalid capture index")
	}
	c := m.captures[i]
	m.count(c.length / 16)
	if c.length < 0 || !strings.HasPrefix(m.subject[s:], m.subject[c.start:c.start+c.length]) {
		return -1
	}
	return s + c.length
}

// balanced matches "%bxy", from an x to the y that balances it, at index s of the subject. It returns the index after
// the y, or -1.
func (m *matcher) balanced(s, p int) int {
	if p+1 >= len(m.pattern) {
		m.vm.Fail("unbalanced pattern")
	}
	open, closing := m.pattern[p], m.pattern[p+1]
	if s == len(m.subject) || m.subject[s] != open {
		return -1
	}
	for depth, i := 1, s+1; i < len(m.subject); i++ {
		m.count(1)
		if m.subject[i] == closing {
			depth--
			if depth == 0 {
				return i + 1
			}
		} else if m.subject[i] == open {
			depth++
		}
	}
	return -1
}

// frontier matches "%f[set]" at index s of the subject: the empty string between a byte outside the set and a byte in
// it. The first result is s, or -1 if there is no match. The second is the pattern's index after the set.
func (m *matcher) frontier(s, p int) (int, int) {
	if m.at(p) != '[' {
		m.vm.Fail("missing '[' after '%%f' in pattern")
	}
	end := m.itemEnd(p)
	var before, after byte
	if s > 0 {
		before = m.subject[s-1]
	}
	if s < len(m.subject) {
		after = m.subject[s]
	}
	if m.inSet(before, p, end-1) || !m.inSet(after, p, end-1) {
		return -1, end
	}
	return s, end
}

// itemEnd returns the index after the pattern item at p, which is a single byte, a class such as %a, or a set in
// brackets.
func (m *matcher) itemEnd(p int) int {
	c := m.pattern[p]
	p++
	if c == '%' {
		if p == len(m.pattern) {
			m.vm.Fail("malformed pattern (ends with '%%')")
		}
		return p + 1
	}
	if c != '[' {
		return p
	}
	begin := p
	if m.at(p) == '^' {
		p++
	}
	for first := true; first || m.at(p) != ']'; first = false {
		if p >= len(m.pattern) {
			m.vm.Fail("malformed pattern (missing ']')")
		}
		p++
		if m.pattern[p-1] == '%' && p < len(m.pattern) {
			p++
		}
	}
	m.count((p - begin) / 4)
	return p + 1
}

// single reports whether the item pattern[p:end] matches the subject's byte at index s.
func (m *matcher) single(s, p, end int) bool {
	m.count(1)
	if s >= len(m.subject) {
		return false
	}
	c := m.subject[s]
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.pattern[p] == c
}

// inSet reports whether c is in the pattern's set whose '[' is at index p and whose ']' is at index end.
func (m *matcher) inSet(c byte, p, end int) bool {
	m.count((end - p) / 4)
	p++
	found := true
	if m.pattern[p] == '^' {
		found = false
		p++
	}
	for ; p < end; p++ {
		switch item := m.pattern[p]; {
		case item == '%':
			p++
			if inClass(c, m.pattern[p]) {
				return found
			}
		case m.pattern[p+1] == '-' && p+2 < end:
			p += 2
			if item <= c && c <= m.pattern[p] {
				return found
			}
		case item == c:
			return found
		}
	}
	return !found
}

// inClass reports whether c is in the character class with the letter class, such as 'a' for %a. An upper-case letter
// denotes the complement, and a character that names no class matches only itself.
func inClass(c, class byte) (is bool) {
	letter := c|0x20 >= 'a' && c|0x20 <= 'z'
	switch class | 0x20 {
	case 'a':
		is = letter
	case 'c':
		is = c < ' ' || c == 0x7f
	case 'd':
		is = isDigit(c)
	case 'l':
		is = c >= 'a' && c <= 'z'
	case 'p':
		is = c > ' ' && c < 0x7f && !letter && !isDigit(c)
	case 's':
		is = c == ' ' || c >= '\t' && c <= '\r'
	case 'u':
		is = c >= 'A' && c <= 'Z'
	case 'w':
		is = letter || isDigit(c)
	case 'x':
		is = isDigit(c) || c|0x20 >= 'a' && c|0x20 <= 'f'
	case 'z':
		is = c == 0
	default:
		return c == class
	}
	return is == (class >= 'a')
}

// value returns the capture with the zero-based index i. If the pattern has no captures, capture 0 is the whole match,
// from start to end.
func (m *matcher) value(i, start, end int) Value {
	if i >= m.level {
		if i > 0 {
			m.vm.Fail("invalid capture index")
		}
		return m.text(start, end)
	}
	switch c := m.captures[i]; c.length {
	case unfinished:
		m.vm.Fail("unfinished capture")
		return nil
	case positionCapture:
		return number(float64(c.start + 1))
	default:
		return m.text(c.start, c.start+c.length)
	}
}

func (m *matcher) text(start, end int) Value {
	m.vm.Allocate(16 + end - start)
	return m.subject[start:end]
}

// values returns all captures, or the whole match if there are none.
func (m *matcher) values(start, end int) []Value {
	values := make([]Value, max(m.level, 1))
	for i := range values {
		values[i] = m.value(i, start, end)
	}
	return values
}
