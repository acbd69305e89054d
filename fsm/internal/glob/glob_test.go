package glob

import "testing"

// naiveMatch matches a pattern in the simplest way, however long it takes.
func naiveMatch(p, s []byte) bool {
	if len(p) == 0 {
		return len(s) == 0
	}
	if p[0] == '*' {
		for i := range len(s) + 1 {
			if naiveMatch(p[1:], s[i:]) {
				return true
			}
		}
		return false
	}
	if len(s) == 0 {
		return false
	}
	c, rest := s[0], s[1:]
	switch {
	case p[0] == '?':
		return naiveMatch(p[1:], rest)
	case p[0] == '\\' && len(p) > 1:
		return p[1] == c && naiveMatch(p[2:], rest)
	case p[0] != '[':
		return p[0] == c && naiveMatch(p[1:], rest)
	}
	p = p[1:]
	negated := len(p) > 0 && p[0] == '^'
	if negated {
		p = p[1:]
	}
	in := false
	for ; len(p) > 0 && p[0] != ']'; p = p[1:] {
		low, high := p[0], p[0]
		switch {
		case p[0] == '\\' && len(p) > 1:
			p = p[1:]
			low, high = p[0], p[0]
		case len(p) > 2 && p[1] == '-':
			high = p[2]
			p = p[2:]
		}
		in = in || min(low, high) <= c && c <= max(low, high)
	}
	if len(p) > 0 {
		p = p[1:]
	}
	return in != negated && naiveMatch(p, rest)
}

func FuzzMatch(f *testing.F) {
	for _, seed := range [][2]string{{"h[^a-c]*o?", "hello!"}, {`a\*b[\]x]`, "a*b]"}, {"[", "["}, {"[^", "x"}, {"[a-", "-"}, {"**a*", "ba"}, {"[]]", "]"}, {"\\", "\\"}} {
		f.Add([]byte(seed[0]), []byte(seed[1]))
	}
	f.Fuzz(func(t *testing.T, pattern, s []byte) {
		if len(pattern) > 12 || len(s) > 12 {
			Match(pattern, s) // must come to an end
			return
		}
		if len(s) == 0 { // Redis is inconsistent there
			return
		}
		if got, want := Match(pattern, s), naiveMatch(pattern, s); got != want {
			t.Errorf("%q %q: %v, want %v", pattern, s, got, want)
		}
	})
}
