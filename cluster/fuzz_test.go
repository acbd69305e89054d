package cluster

import (
	"fmt"
	"testing"

	"holdfast/cluster/internal/peerstatus"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/fuzztest"
)

// Decoding takes memory in proportion to the length of a message, or refuses it. A message that was
// accepted can be encoded to the same value again, and is safe to work with.

// Every list of calls that is accepted can be read with.
func FuzzCalls(f *testing.F) {
	for _, calls := range [][]fsm.Call{{fuzztest.Call(0, "GET k")}, {fuzztest.Call(15, "EXISTS k"), fuzztest.Call(1, "MGET a b c")}, {fuzztest.Call(16, "GET k")}, {fuzztest.Call(0, "")}, {fuzztest.Call(255, "")}} {
		var e wire.Encoder
		fsm.AppendCalls(&e, calls)
		f.Add(e.Buf)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		d := wire.Decoder{Buf: data}
		var calls []fsm.Call
		fuzztest.Bounded(t, data, func() { calls = fsm.ReadCalls(&d) })
		if d.Err != nil {
			return
		}
		var e wire.Encoder
		fsm.AppendCalls(&e, calls)
		again := wire.Decoder{Buf: e.Buf}
		if got := fsm.ReadCalls(&again); again.Err != nil || fmt.Sprint(got) != fmt.Sprint(calls) {
			t.Errorf("%v, encoded and decoded %v, %v", calls, got, again.Err)
		}
		if replies, _ := fsm.New().Read(1, 1, calls); len(replies) != len(calls) {
			t.Errorf("%d replies to %d calls", len(replies), len(calls))
		}
	})
}

func FuzzReplies(f *testing.F) {
	var e wire.Encoder
	fsm.AppendReplies(&e, []fsm.Reply{fsm.OK, nil, fsm.Nil, fsm.BulkString("x\r\n")})
	f.Add(e.Buf)
	f.Add([]byte("\xff\xff\xff\xff\x0f"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			d := wire.Decoder{Buf: data}
			replies := fsm.ReadReplies(&d)
			if d.Err != nil {
				return
			}
			var e wire.Encoder
			fsm.AppendReplies(&e, replies)
			again := wire.Decoder{Buf: e.Buf}
			if got := fsm.ReadReplies(&again); again.Err != nil || fmt.Sprint(got) != fmt.Sprint(replies) {
				t.Errorf("%q, encoded and decoded %q, %v", replies, got, again.Err)
			}
			if s, err := peerstatus.Decode(data); err == nil {
				if again, err := peerstatus.Decode(s.Encode()); err != nil || again != s {
					t.Errorf("%+v, encoded and decoded %+v, %v", s, again, err)
				}
			}
		})
	})
}
