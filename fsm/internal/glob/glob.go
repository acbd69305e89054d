// Package glob matches Redis's glob-style patterns, as used by KEYS, SCAN, PSUBSCRIBE and ACL rules, without
// exponential backtracking.
package glob

import "math"

// Match reports whether s matches a glob-style pattern of Redis, as in KEYS and SCAN:
//
//	?       one byte
//	*       any number of bytes
//	[a-c]   one byte of a class; a class that is not closed reaches to the end
//	[^a-c]  one byte that is not in the class
//	\x      x without its special meaning
//
// Its time is at most proportional to the product of the two lengths, because it backtracks only to the latest '*'.
func Match(pattern, s []byte) bool {
	steps := math.MaxInt
	return MatchWithin(pattern, s, &steps)
}

// MatchWithin is like Match, but gives up and returns false when *steps reaches 0. Each pattern byte compared subtracts
// one from *steps.
func MatchWithin(pattern, s []byte, steps *int) bool {
	matches, left := match(pattern, s, *steps)
	*steps = left
	return matches
}

func match(pattern, s []byte, steps int) (matches bool, left int) {
	if len(s) == 0 { // as in Redis, "**" does not match an empty string
		return len(pattern) == 0 || len(pattern) == 1 && pattern[0] == '*', steps
	}
	p, i := 0, 0
	// For backtracking, star is the index in pattern after the last '*' seen, and retry is the index in s at which the
	// text matched by that '*' currently ends.
	star, retry := -1, 0
	for i < len(s) {
		if steps <= 0 {
			return false, 0
		}
		steps--
		if p < len(pattern) && pattern[p] == '*' {
			p++
			if p == len(pattern) {
				return true, steps
			}
			star, retry = p, i
			continue
		}
		if p < len(pattern) {
			next, ok := matchOne(pattern, p, s[i])
			steps -= next - p - 1 // a character class costs one step for each of its bytes
			if ok {
				p, i = next, i+1
				continue
			}
		}
		if star < 0 {
			return false, steps
		}
		retry++
		p, i = star, retry
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern), steps
}

// matchOne matches the byte c against the pattern item at offset p: a literal, an escape, '?' or a class. It returns
// the offset of the next item.
func matchOne(pattern []byte, p int, c byte) (next int, ok bool) {
	switch pattern[p] {
	case '?':
		return p + 1, true
	case '[':
		return matchClass(pattern, p+1, c)
	case '\\':
		if p+1 < len(pattern) {
			p++
		}
	}
	return p + 1, pattern[p] == c
}

func matchClass(pattern []byte, p int, c byte) (next int, ok bool) {
	negated := p < len(pattern) && pattern[p] == '^'
	if negated {
		p++
	}
	matched := false
	for ; p < len(pattern); p++ {
		switch {
		case pattern[p] == '\\' && p+1 < len(pattern):
			p++
			matched = matched || pattern[p] == c
		case pattern[p] == ']':
			return p + 1, matched != negated
		case p+2 < len(pattern) && pattern[p+1] == '-':
			low, high := min(pattern[p], pattern[p+2]), max(pattern[p], pattern[p+2])
			matched = matched || low <= c && c <= high
			p += 2
		default:
			matched = matched || pattern[p] == c
		}
	}
	return p, matched != negated
}
