package rdbenc

import (
	"bytes"
	"testing"
)

// Saving and loading a long string take little memory beside the string itself.
func TestLongStringIsNotBuffered(t *testing.T) {
	long := bytes.Repeat([]byte("0123456789"), 500_001)
	var file bytes.Buffer
	w := Writer{To: &file}
	w.String(long)
	w.Flush()
	if cap(w.Buf) > len(long)/8 {
		t.Errorf("the buffer has grown to %d bytes", cap(w.Buf))
	}
	r := NewReader(&file, 0)
	got, err := r.String()
	if err != nil || !bytes.Equal(got, long) || cap(got) != len(long) {
		t.Errorf("got %d bytes with the capacity %d, %v, want %d", len(got), cap(got), err, len(long))
	}
}
