package fsm

import (
	"bytes"
	"testing"
)

// Replies stay as they are while the memory grows, when it is full, and when somebody appends to one.
func TestReplyMemory(t *testing.T) {
	var m ReplyMemory
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i) }
	var replies []Reply
	for i := range 1000 {
		replies = append(replies, m.bulk(value(i)))
	}
	for i, reply := range replies {
		if got, want := append(reply, '!'), append(Bulk(value(i)), '!'); !bytes.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if cap(m.buf) > 2*maxReplyMemory {
		t.Errorf("it keeps %d bytes", cap(m.buf))
	}
	session := value(300)
	if got := testing.AllocsPerRun(1000, func() { m.Reset(); m.bulk(session) }); got != 0 {
		t.Errorf("%v allocations for a reply", got)
	}
}
