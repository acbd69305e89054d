// Package pieces copies long slices and strings a piece at a time.
//
// Go cannot preempt a goroutine inside copy, append or a conversion. A long copy usually follows the allocation that has
// started a garbage collection, and the collector then stops all other goroutines until the copy ends. Into memory that the
// process has not touched yet, a few hundred megabytes take longer than an election timeout, and the node sends no heartbeat
// meanwhile.
package pieces

import "unsafe"

// Size is the number of elements that are copied without a pause.
const Size = 256 << 10

// Append is the built-in append.
func Append[E any](to, from []E) []E {
	if len(to)+len(from) <= Size {
		return append(to, from...)
	}
	to = Reserve(to, len(from))
	for len(from) > 0 {
		n := min(len(from), Size)
		to, from = appendPiece(to, from[:n]), from[n:]
	}
	return to
}

// Reserve prepares s so that the built-in append of n more elements does not have to move more than a piece.
func Reserve[E any](s []E, n int) []E {
	if len(s)+n <= max(Size, cap(s)) {
		return s
	}
	return Grow(s, n+len(s)/4)
}

// appendPiece is a function of its own because a call is where a goroutine can be preempted.
//
//go:noinline
func appendPiece[E any](to, from []E) []E { return append(to, from...) }

// Grow returns a copy of s with room for exactly n more elements.
func Grow[E any](s []E, n int) []E { return Append(make([]E, 0, len(s)+n), s) }

// AppendString is Append for the bytes of a string.
func AppendString(to []byte, from string) []byte {
	return Append(to, unsafe.Slice(unsafe.StringData(from), len(from)))
}

// Bytes is []byte(s).
func Bytes(s string) []byte { return AppendString(make([]byte, 0, len(s)), s) }

// String is string(b).
func String(b []byte) string {
	if len(b) <= Size {
		return string(b)
	}
	return unsafe.String(&Grow(b, 0)[0], len(b))
}

// Repeat is strings.Repeat.
func Repeat(s string, count int) string {
	if count == 0 || s == "" {
		return ""
	}
	b := AppendString(make([]byte, 0, len(s)*count), s)
	for len(b) < cap(b) {
		b = Append(b, b[:min(len(b), cap(b)-len(b))])
	}
	return unsafe.String(&b[0], len(b))
}

// Join is strings.Join.
func Join(parts []string, separator string) string {
	length := len(separator) * max(len(parts)-1, 0)
	for _, part := range parts {
		length += len(part)
	}
	b := make([]byte, 0, length)
	for i, part := range parts {
		if i > 0 && separator != "" {
			b = AppendString(b, separator)
		}
		b = AppendString(b, part)
	}
	return unsafe.String(unsafe.SliceData(b), len(b))
}
