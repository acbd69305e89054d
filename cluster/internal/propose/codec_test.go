package propose

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/fuzztest"
)

// Every batch that is accepted can be applied, whatever its reads are. An entry that cannot be applied
// would end every node.
func FuzzBatch(f *testing.F) {
	requests := fsm.AppendRequest(nil, 1, fsm.Request{Calls: []fsm.Call{fuzztest.Call(0, "SET k v")}})
	requests = fsm.AppendRequest(requests, 2, fsm.Request{Multi: true, Watch: 3, Calls: []fsm.Call{fuzztest.Call(3, "GET k"), fuzztest.Call(15, "DEL k")}})
	requests = fsm.AppendRequest(requests, 3, fsm.Request{Behind: 1, Calls: []fsm.Call{fuzztest.Call(255, "HGETALL k")}})
	for _, count := range []int{0, 1, 2, 3, 4, 1 << 40, -1} {
		section := fsm.Section{Incarnation: 1, LowWater: 2, Count: count, Requests: requests}
		reads := fsm.AppendRead(fsm.AppendRead(nil, 0, fuzztest.Call(0, "GET k")), 1, fuzztest.Call(0, "SET k w"))
		f.Add(batchOfVersion4(section, reads))
	}
	var e wire.Encoder
	fsm.AppendSection(&e, fsm.Section{Incarnation: 1})
	f.Add(e.Buf)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		d := wire.Decoder{Buf: data}
		var b outbox.Batch
		fuzztest.Bounded(t, data, func() { b = readBatch(&d) })
		if d.Err != nil {
			return
		}
		m := fsm.New()
		m.Apply(1, fsm.AppendRegistration(nil, 1, "n1", 7, 0))
		entry := fsm.AppendEntry(nil, 1, 1, []fsm.Section{b.Section})
		if results := m.ApplyWithReads(2, entry, b.Reads); len(results) != b.Section.Count {
			t.Errorf("%d results for %d requests", len(results), b.Section.Count)
		}
	})
}

// batchOfVersion4 encodes a batch with reads beside the log.
func batchOfVersion4(section fsm.Section, reads []byte) []byte {
	var e wire.Encoder
	fsm.AppendSection(&e, section)
	e.Uint(100) // bytes of replies
	e.Uint(1)   // groups
	e.Uint(1)   // its first write
	e.Bytes(reads)
	return e.Buf
}

// Two versions understand each other's batches and answers.
func TestBatchesOfOlderVersions(t *testing.T) { synctest.Test(t, testBatchesOfOlderVersions) }

func testBatchesOfOlderVersions(t *testing.T) {
	o := outbox.New(time.Second, 1<<20, func() {})
	o.Register(7)
	defer o.Abort()
	go o.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{fuzztest.Call(0, "INCR k")}}}, 100)
	synctest.Wait()
	b := o.Take(1<<20, new([]byte))
	var e wire.Encoder
	AppendBatch(&e, b)
	f := readBatch(&wire.Decoder{Buf: batchOfVersion4(b.Section, fsm.AppendRead(nil, 0, fuzztest.Call(0, "GET k")))})
	if f.Section.Count != 1 || len(f.Reads) != 1 || f.Reads[0].First != 1 || f.ReplyBytes != 100 {
		t.Errorf("read as %+v", f)
	}
	if old := readSection(&wire.Decoder{Buf: e.Buf}); old.Count != 1 || old.Incarnation != 7 {
		t.Errorf("an older version reads %+v", old)
	}
	e.Buf = nil
	fsm.AppendSection(&e, b.Section)
	d := wire.Decoder{Buf: e.Buf}
	if f := readBatch(&d); d.Err != nil || f.Section.Count != 1 || f.Reads != nil {
		t.Errorf("from an older version: %+v, %v", f, d.Err)
	}

	e.Buf = nil
	fsm.AppendReplies(&e, []fsm.Reply{fsm.OK})
	d = wire.Decoder{Buf: e.Buf}
	if p := ReadAnswer(&d); d.Err != nil || len(p.Replies) != 1 || p.Index != 0 || p.Reads != nil {
		t.Errorf("an answer of an older version: %+v, %v", p, d.Err)
	}
	said := bus.Hello{NodeID: "n1", Version: 1, Memory: bus.Memory{Bytes: 1, Host: "h", Keys: 1}}
	encoded := said.Encode()
	for cut, want := range map[int]bus.Hello{0: said, 2: said, 8: said, 9: said, 15: said, 16: said, 25: said, 29: {NodeID: "n1", Version: 1}, 30: {NodeID: "n1"}} {
		if h, err := bus.DecodeHello(encoded[:len(encoded)-cut]); err != nil || h != want {
			t.Errorf("hello without the last %d bytes: %+v, %v, want %+v", cut, h, err, want)
		}
	}
}
