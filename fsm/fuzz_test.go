package fsm

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
	"holdfast/fsm/wire"
)

// fuzzBytes is the largest input: fuzzing explores forms, not sizes.
const fuzzBytes = 64 << 10

// allocated returns the number of bytes that f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// commandCall returns a command line for database 0.
func commandCall(args ...string) Call {
	var c Call
	for _, arg := range args {
		c.Args = append(c.Args, []byte(arg))
	}
	return c
}

// Apply accepts an entry, or panics with a message that says where the log is damaged. The
// state after an accepted entry can be written and read again.
func FuzzDecodeEntry(f *testing.F) {
	requests := AppendRequest(nil, 1, Request{Calls: []Call{commandCall("SET", "k", "v", "PX", "5")}})
	requests = AppendRequest(requests, 2, Request{Multi: true, Watch: 3, Calls: []Call{commandCall("SADD", "s", "a", "1"), commandCall("SPOP", "s")}})
	requests = AppendRequest(requests, 3, Request{Calls: []Call{commandCall("WATCH", "3", "k")}})
	f.Add(AppendEntry(nil, 5, 7, []Section{{Incarnation: 1, Count: 3, Requests: requests}}))
	f.Add(AppendEntry(nil, 5, 7, []Section{{Incarnation: 2, LowWater: 2, Count: 3, Requests: requests}, {Incarnation: 1, LowWater: 1, Count: 1, Requests: requests}}))
	f.Add(AppendEntry(nil, 1<<60, 7, nil))
	f.Add(AppendRegistration(nil, 5, "n1", 8, 1))
	f.Add(AppendDeparture(nil, 5, "n1"))
	f.Add(AppendFormed(nil, 5, "cluster"))
	f.Add(AppendCheck(nil, 5))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzzBytes {
			return
		}
		m := New()
		m.Apply(1, AppendRegistration(nil, 1, "n1", 7, 0))
		defer func() {
			if r := recover(); r != nil {
				text := fmt.Sprint(r)
				if _, ok := r.(string); !ok || !strings.HasPrefix(text, "fsm: entry 2 ") {
					panic(r) // with its stack
				}
				return
			}
			var file bytes.Buffer
			if _, err := m.Snapshot().WriteTo(&file); err != nil {
				t.Fatal(err)
			}
			again := New()
			if err := again.Restore(&file); err != nil {
				t.Fatal(err)
			}
			if x, y := m.Snapshot().Digest(), again.Snapshot().Digest(); x != y {
				t.Fatalf("digest %s, after a snapshot %s", x, y)
			}
		}()
		m.Apply(2, data)
	})
}

// The decoder of requests does not trust numbers: it allocates memory in proportion to the
// input.
func FuzzDecodeRequest(f *testing.F) {
	f.Add(AppendRequest(nil, 1, Request{Calls: []Call{commandCall("SET", "k", "v")}}))
	f.Add(AppendRequest(nil, 1<<63, Request{Multi: true, Watch: 3, Calls: []Call{commandCall("PING"), commandCall("GET", "")}}))
	f.Add([]byte("\x01\x00\xff\xff\xff\xff\x0f\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzzBytes {
			return
		}
		bytes := allocated(func() {
			d := wire.Decoder{Buf: data}
			var s scratch
			for d.Err == nil && d.Left() > 0 {
				seq, r := decodeRequest(&d, &s)
				if d.Err != nil {
					break
				}
				again := wire.Decoder{Buf: AppendRequest(nil, seq, r)}
				var s scratch
				if seq2, r2 := decodeRequest(&again, &s); again.Err != nil || seq2 != seq || fmt.Sprint(r2) != fmt.Sprint(r) {
					t.Fatalf("%d %v, encoded and decoded %d %v", seq, r, seq2, r2)
				}
			}
		})
		if limit := uint64(1<<20 + 4000*len(data)); bytes > limit {
			t.Errorf("%d bytes were allocated for %d", bytes, len(data))
		}
	})
}

// Restore accepts a file, or returns an error with the offset and leaves the machine
// unchanged. It allocates memory in proportion to the input.
func FuzzRestore(f *testing.F) {
	m := New()
	m.Apply(1, AppendRegistration(nil, 1, "n1", 7, 0))
	var seq uint64
	do := func(r Request) {
		seq++
		m.Apply(m.Index()+1, Stamp(AppendEntry(nil, 1, 7, []Section{{Incarnation: 1, Count: 1, Requests: AppendRequest(nil, seq, r)}}), LatestVersion))
	}
	for _, line := range []string{"SET k v", "SET k2 12345 EX 100", "RPUSH l a b 1", "SADD e a b", "SADD i 1 2 3", "ZADD z 1 a 2.5 b",
		"HSET h f v", "SETEX x 10 " + strings.Repeat("long", 30), "WATCH 1 k nosuch", "CONFIG SET notify-keyspace-events KEA", "SCRIPT LOAD x=1",
		"XADD t 1 f v", "XADD t 2 f 5", "XDEL t 1", "XGROUP CREATE t g 0", "XREADGROUP GROUP g c STREAMS t >"} {
		do(Request{Calls: []Call{commandCall(strings.Fields(line)...)}})
	}
	do(Request{Calls: []Call{commandCall("FUNCTION", "LOAD", counterLibrary)}})
	var file bytes.Buffer
	if _, err := m.Snapshot().WriteTo(&file); err != nil {
		f.Fatal(err)
	}
	unchecked := append(bytes.Clone(file.Bytes()[:file.Len()-8]), make([]byte, 8)...) // without a checksum, fuzzing gets further
	f.Add(file.Bytes())
	f.Add(unchecked)
	f.Add(append([]byte("REDIS0003"), unchecked[9:]...))
	f.Add([]byte("REDIS0011\xfe\x00\xfb\x01\x01\xfc\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01k\xc3\x05\x14\x01aa\xe0\x07\x00\xff\x00\x00\x00\x00\x00\x00\x00\x00"))
	for _, name := range []string{"redis-strings.rdb", "redis-packed.rdb", "redis-plain.rdb"} { // of redis-server 7.0
		dump, err := os.ReadFile("testdata/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(dump)
		f.Add(append(bytes.Clone(dump[:len(dump)-8]), make([]byte, 8)...))
	}
	for _, form := range rdbForms() {
		f.Add([]byte("REDIS0003" + string([]byte{form.kind}) + "\x01k" + form.data + "\xff"))
	}
	aux := func(name, value string) []byte { // a file with a single field
		out := rdbenc.Writer{Buf: []byte("REDIS0003")}
		out.Aux(name, value)
		return append(out.Buf, rdbenc.OpEOF)
	}
	var watches wire.Encoder // of a client, in a database that does not exist
	for _, n := range []uint64{1, 1, 1, 0, 1, 1 << 63, 1, 0} {
		watches.Uint(n)
	}
	f.Add(aux("holdfast-watches", string(watches.Buf)))
	f.Add(aux("holdfast-once", "\x02\x02n1\x01\x01\x05\x02\x04\x01+\x03\x01+\x02n1\x01\x01\x00\x00"))
	f.Add(aux("holdfast-index", "18446744073709551615"))
	f.Add(aux("holdfast-clock", "-5"))
	f.Add(append(append([]byte("REDIS0003\xf5"), rdbText(counterLibrary)...), rdbenc.OpEOF))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzzBytes {
			return
		}
		m := New()
		var err error
		bytes := allocated(func() { err = m.Restore(strings.NewReader(string(data))) })
		limit := uint64(8<<20 + 1000*len(data))
		if strings.Contains(string(data), "#!") {
			limit += 512 << 20 // a library may do what a script may do, which is to make some garbage
		}
		if bytes > limit {
			t.Errorf("%d bytes were allocated for %d", bytes, len(data))
		}
		if err != nil {
			if !strings.Contains(err.Error(), "offset") {
				t.Errorf("no offset: %v", err)
			}
			if m.Index() != 0 || m.Snapshot().Digest() != New().Snapshot().Digest() {
				t.Errorf("changed in spite of %v", err)
			}
			return
		}
		use(t, m)
	})
}

// The payload of FUNCTION RESTORE is restored or refused. What was restored can be dumped, and restored elsewhere.
func FuzzRestoreFunctions(f *testing.F) {
	f.Add([]byte("\xf5" + rdbText(counterLibrary)))
	f.Add([]byte("\xf5" + rdbText(counterLibrary) + "\xf5" + rdbText("#!lua name=l\nredis.register_function('f', function() end)")))
	f.Add([]byte("\xf5\xc3\x05\x14\x01aa\xe0\x07\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		if len(body) > fuzzBytes {
			return
		}
		var dump bytes.Buffer
		w := &rdbenc.Writer{To: &dump, Buf: body}
		w.FinishDump(rdbenc.Version)
		m, again := New(), New()
		if reply, _ := m.do("FUNCTION", "RESTORE", dump.String()); !reply.IsError() {
			restored, _ := m.do("FUNCTION", "DUMP")
			_, payload, _ := strings.Cut(string(restored), "\r\n")
			if reply, _ := again.do("FUNCTION", "RESTORE", strings.TrimSuffix(payload, "\r\n")); reply.IsError() {
				t.Errorf("what was dumped cannot be restored: %s", reply)
			}
		}
		if got, want := snapshotOf(t, again), snapshotOf(t, m); !bytes.Equal(got, want) {
			t.Errorf("dumped and restored: %q, want %q", got, want)
		}
		if m.panics.Load() > 0 {
			t.Error("a handler has panicked")
		}
	})
}

// A value is read or refused, and memory is allocated in proportion to the input. A value that
// was read is the same after it is written and read again.
func FuzzLoadValue(f *testing.F) {
	for _, form := range rdbForms() {
		f.Add(form.kind, []byte(form.data))
	}
	f.Fuzz(func(t *testing.T, kind byte, data []byte) {
		if len(data) > fuzzBytes {
			return
		}
		in := newRDBReader(bytes.NewReader(data), maxStringBytes)
		var v value
		var err error
		bytes := allocated(func() { v, err = in.value(kind) })
		if limit := uint64(4<<20 + 1000*len(data)); bytes > limit {
			t.Errorf("%d bytes were allocated for %d", bytes, len(data))
		}
		if err != nil {
			return
		}
		var file strings.Builder
		out := &rdbenc.Writer{To: &file}
		v.writeRDB(out)
		out.Flush()
		if got, want := loadText(v.rdbType(), file.String()), contentOf(v); got != want {
			t.Errorf("it holds %q, written and read again %q", want, got)
		}
	})
}

// use runs commands that would reveal a broken state after a restore.
func use(t *testing.T, m *Machine) {
	digest := m.Snapshot().Digest()
	var first, second bytes.Buffer
	if _, err := m.Snapshot().WriteTo(&first); err != nil {
		t.Fatal(err)
	}
	again := New()
	if err := again.Restore(bytes.NewReader(first.Bytes())); err != nil {
		t.Fatalf("what was read and written cannot be read again: %v", err)
	}
	if _, err := again.Snapshot().WriteTo(&second); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first.Bytes(), second.Bytes()) || again.Snapshot().Digest() != digest {
		t.Fatalf("read again, it is not the same: %q and %q", first.Bytes(), second.Bytes())
	}
	if m.Index() > 1<<62 {
		return
	}
	var requests []byte
	lines := []string{"KEYS *", "SCAN 0 COUNT 1000", "RANDOMKEY", "DBSIZE", "SCRIPT EXISTS x"}
	for db := range uint8(Databases) {
		m.dbs[db].keys.walk(0, func(s *slot) bool {
			for _, command := range []string{"GET", "LRANGE", "SMEMBERS", "HGETALL", "ZRANGE", "XRANGE", "XINFO STREAM", "XINFO GROUPS", "OBJECT ENCODING", "PTTL"} {
				c := commandCall(strings.Fields(command)...)
				c.DB, c.Args = db, append(c.Args, s.keyBytes())
				if command == "LRANGE" || command == "ZRANGE" {
					c.Args = append(c.Args, []byte("0"), []byte("-1"))
				}
				if command == "XRANGE" {
					c.Args = append(c.Args, []byte("-"), []byte("+"))
				}
				m.Read(m.Clock(), 1, []Call{c})
			}
			return true
		})
		for _, line := range lines {
			c := commandCall(strings.Fields(line)...)
			c.DB = db
			m.Read(m.Clock(), 1, []Call{c})
		}
	}
	index := m.Index() + 1
	m.Apply(index, AppendRegistration(nil, m.Clock(), "new", 7, 0))
	for number := range uint64(5) {
		requests = AppendRequest(requests, number+1, Request{Multi: true, Watch: number, Calls: []Call{commandCall("SET", "new", "x")}})
	}
	m.Apply(index+1, Stamp(AppendEntry(nil, m.Clock(), 1, []Section{{Incarnation: index, Count: 5, Requests: requests}}), LatestVersion))
	for _, w := range m.watches.sorted() {
		(&Tx{m: m, now: m.clock, incarnation: w.id.incarnation}).watchedUnchanged(w.id.number)
	}
	m.Apply(index+2, Stamp(AppendEntry(nil, 1<<62, 1, nil), LatestVersion)) // all deadlines pass
}
