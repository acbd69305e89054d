// Package pieces copies long slices and strings a piece at a time, so that the goroutine can be preempted in between.
//
// Go cannot preempt a goroutine inside copy, append or a conversion. A long copy usually follows an allocation that has
// started a garbage collection, and the collector then stops all other goroutines until the copy finishes. Copying a
// few hundred megabytes into memory that the process has not touched yet takes longer than an election timeout, and the
// node sends no heartbeat meanwhile.
package pieces

import "unsafe"

// Size is the length of a piece: the most elements that are copied without a preemption point.
const Size = 256 << 10

// Append returns append(to, from...), but copies at most Size elements at a time.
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

// Reserve returns s, reallocated piecewise if necessary, so that a built-in append of n more elements will not have to
// move more than Size existing ones.
func Reserve[E any](s []E, n int) []E {
	if len(s)+n <= max(Size, cap(s)) {
		return s
	}
	return Grow(s, n+len(s)/4)
}

// appendPiece is the built-in append. It is never inlined, because the function call is the point at which the
// goroutine can be preempted.
//
//go:noinline
func appendPiece[E any](to, from []E) []E { return append(to, from...) }

// Grow returns a copy of s with room for exactly n more elements.
func Grow[E any](s []E, n int) []E { return Append(make([]E, 0, len(s)+n), s) }

// AppendString is Append for the bytes of a string.
func AppendString(to []byte, from string) []byte {
	return Append(to, unsafe.Slice(unsafe.StringData(from), len(from)))
}

// Bytes returns []byte(s), copied a piece at a time.
func Bytes(s string) []byte { return AppendString(make([]byte, 0, len(s)), s) }

// String returns string(b), copied a piece at a time.
func String(b []byte) string {
	if len(b) <= Size {
		return string(b)
	}
	return unsafe.String(&Grow(b, 0)[0], len(b))
}

// Repeat is like strings.Repeat, but copies a piece at a time.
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

// Join is like strings.Join, but copies a piece at a time.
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
