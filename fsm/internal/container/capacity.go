package container

import (
	"slices"
	"unsafe"
)

// maxmemory counts what a value holds, whereas the process pays for the capacity of its slices. Every slice in the keyspace
// therefore grows with Reserve, and passes through Fit when it shrinks.

// Oversized reports whether an allocation with room for capacity bytes is too large to keep for the given number of bytes.
// It tolerates a fifth more, which is just above the widest step between Go's size classes. A slice that grows and shrinks
// by one element is therefore not reallocated each time.
func Oversized(bytes, capacity int) bool {
	const smallestStep = 16
	return capacity-bytes > bytes/5+smallestStep
}

// Fit returns s, or a copy of it with less capacity if s is Oversized even for one more element.
func Fit[E any](s []E) []E {
	size := int(unsafe.Sizeof(*new(E)))
	if Oversized((len(s)+1)*size, cap(s)*size) {
		return append([]E(nil), s...)
	}
	return s
}

// Reserve returns s with room for n more elements. If that takes a copy, the copy has no more spare capacity than its size
// class leaves, so Reserve suits only slices that are short enough to be copied often.
func Reserve[E any](s []E, n int) []E {
	if len(s)+n <= cap(s) {
		return s
	}
	return append(slices.Grow([]E(nil), len(s)+n), s...)
}

// FitLong is Fit for a slice that grows with append because it may be long. It tolerates half as much again as the length.
func FitLong[E any](s []E) []E {
	const few = 4
	if cap(s) > len(s)+len(s)/2+few {
		return append(make([]E, 0, len(s)+len(s)/4), s...)
	}
	return s
}
