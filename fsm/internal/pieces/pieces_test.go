package pieces

import (
	"slices"
	"strings"
	"testing"
)

func TestSameAsBuiltIn(t *testing.T) {
	text := strings.Repeat("0123456", Size)
	lengths := []int{0, 1, Size - 1, Size, Size + 1, 3*Size + 5}
	for _, i := range lengths {
		for _, s := range []string{"", "a", "abc"} {
			if got := Repeat(s, i); got != strings.Repeat(s, i) {
				t.Errorf("repeating %q %d times gives %d other bytes", s, i, len(got))
			}
		}
		for _, j := range lengths {
			a, b := text[:i], text[3:3+j]
			if got := String(AppendString(Bytes(a), b)); got != a+b {
				t.Errorf("appending %d bytes to %d gives %d others", j, i, len(got))
			}
			for _, parts := range [][]string{nil, {a}, {a, "", a}} {
				if got := Join(parts, b); got != strings.Join(parts, b) {
					t.Errorf("joining %d parts of %d bytes with %d gives %d others", len(parts), i, j, len(got))
				}
			}
		}
	}
}

// What a script is charged depends on the capacity of its buffers.
func TestGrowIsExact(t *testing.T) {
	for _, n := range []int{0, 3, 2*Size + 1} {
		s := slices.Repeat([]int{7}, n)
		if got := Grow(s, 5); cap(got) != n+5 || !slices.Equal(got, s) {
			t.Errorf("%d elements: got %d, and room for %d", n, len(got), cap(got))
		}
	}
}
