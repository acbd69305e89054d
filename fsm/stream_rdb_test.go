package fsm

import (
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
)

const streamTime = "\x05\x00\x00\x00\x00\x00\x00\x00"

func streamIDText(ms, seq byte) string {
	return strings.Repeat("\x00", 7) + string([]byte{ms}) + strings.Repeat("\x00", 7) + string([]byte{seq})
}

// streamBlockText has the entries 1-1, 1-5 and 3-0. The second is deleted, and the last has other names.
func streamBlockText() string {
	return rdbText(streamIDText(1, 1)) + rdbText(packListpack("\x02", "\x01", "\x02", "\x81a", "\x81b", "\x00",
		"\x02", "\x00", "\x00", "\x01", "\x81x", "\x05", "\x03", "\x00", "\x04", "\x02", "\x81y", "\x05", "\x00", "\x02", "\xdf\xff", "\x01", "\x81c", "\x07", "\x06"))
}

// streamForm returns a stream with a group in one of the three types. The second is what redis-server 7.0 has written.
func streamForm(version int) rdbForm {
	numbers, read, active := "\x02\x03\x00", "", ""
	form := rdbForm{kind: rdbStream, want: "2 of 2, last 3-0, deleted 0-0"}
	if version >= 2 {
		numbers, read = numbers+"\x01\x01\x01\x05\x03", "\x01"
		form = rdbForm{kind: rdbStream2, want: "2 of 3, last 3-0, deleted 1-5"}
	}
	if version == 3 {
		form.kind, active = rdbStream3, streamTime
	}
	form.data = "\x01" + streamBlockText() + numbers + "\x01" + rdbText("g") + "\x01\x01" + read +
		"\x01" + streamIDText(1, 1) + streamTime + "\x01" + "\x01" + rdbText("c") + streamTime + active + "\x01" + streamIDText(1, 1)
	form.want += " | 1-1 a=1 b=x | 3-0 c=7 | group g at 1-1, read 1, c seen 5 1-1@5*1"
	return form
}

// Each stream is damaged in another way, or lacks its end.
func TestLoadDamagedStream(t *testing.T) {
	good := streamForm(2)
	for _, test := range []struct{ old, new, want string }{
		{rdbText(streamIDText(1, 1)), rdbText("short"), "stream with an id of 5 bytes"},
		{"\x01" + streamBlockText(), "\x02" + streamBlockText() + streamBlockText(), "stream blocks out of order: 1-1 after 3-0"},
		{"\x02\x01\x01\x01\x02\x01\x81a", "\x03\x01\x01\x01\x02\x01\x81a", "malformed entries"},
		{"\x02\x01\x81a", "\x05\x01\x81a", "malformed entries"},
		{"\x02\x01\x00\x01\x00\x01\x01", "\x02\x01\x03\x01\x04\x01\x01", "stream ids out of order: 3-0 after 4-5"},
		{"\x02\x01\x00\x01\x00\x01\x01", "\x04\x01\x00\x01\x00\x01\x01", "malformed entries"},
		{"\x81c\x02\x07\x01\x06", "\x81c\x02\x07\x01\x05", "malformed entries"},
		{"\x81c\x02\x07\x01\x06\x01", "\x81c\x02\x07\x01\x80\x01", "malformed entries"},
		{"\x02\x03\x00\x01", "\x03\x03\x00\x01", "stream declares 3 entries up to 3-0, found 2 up to 3-0"},
		{"\x02\x03\x00\x01", "\x02\x02\x00\x01", "stream declares 2 entries up to 2-0, found 2 up to 3-0"},
		{"\x01\x01g", "\x02\x01g\x01\x01\x01\x00\x00\x01g", `duplicate group "g"`},
		{"\x01\x01c", "\x02\x01c" + streamTime + "\x00\x01c", `duplicate consumer "c"`},
		{streamTime + "\x01" + streamIDText(1, 1), streamTime + "\x00", `group "g" has pending entries without a consumer`},
		{streamTime + "\x01" + streamIDText(1, 1), streamTime + "\x01" + streamIDText(1, 2), `consumer "c" claims entry 1-2, which is not pending or belongs to another consumer`},
		{streamTime + "\x01" + streamIDText(1, 1), streamTime + "\x02" + streamIDText(1, 1) + streamIDText(1, 1), `consumer "c" claims entry 1-1, which is not pending`},
		{"\x01" + streamIDText(1, 1) + streamTime + "\x01", "\x02" + strings.Repeat(streamIDText(1, 1)+streamTime+"\x01", 2), `group "g" has duplicate pending entry 1-1`},
	} {
		if !strings.Contains(good.data, test.old) {
			t.Errorf("%q is not in the stream", test.old)
		}
		got := loadText(good.kind, strings.Replace(good.data, test.old, test.new, 1))
		if failed := strings.HasPrefix(got, "error: "); failed != (test.want != "") || !strings.Contains(got, test.want) {
			t.Errorf("%q instead of %q: got %s, want %s", test.new, test.old, got, test.want)
		}
	}
	for n := range len(good.data) {
		if got := loadText(good.kind, good.data[:n]); !strings.HasPrefix(got, "error: ") {
			t.Errorf("cut off after %d bytes: got %s", n, got)
		}
	}
}

// Blocks of a server with larger ones are divided.
func TestLoadLongBlock(t *testing.T) {
	value := make([]byte, 3000)
	b := newStreamBlock(streamID{1, 1}, [][]byte{[]byte("a"), value}, nil)
	for i := range uint64(250) {
		b.add(streamID{1, i + 1}, [][]byte{[]byte("a"), value})
	}
	w := rdbenc.Writer{Buf: []byte{1}}
	w.String(appendStreamKey(nil, b.first))
	w.Buf = rdbenc.AppendString(w.Buf, b.listpack())
	w.Length(250)
	writeStreamID(&w, streamID{2, 0})
	r := newRDBReader(strings.NewReader(string(w.Buf)+"\x00"), maxStringBytes)
	v, err := r.value(rdbStream)
	if err != nil {
		t.Fatal(err)
	}
	if s := v.(*stream); s.n != 250 || s.added != 250 || s.blocks.Len() != 250 || s.last != (streamID{2, 0}) || !s.delete(streamID{1, 250}) {
		t.Errorf("%d entries of %d, in %d blocks, last %s", s.n, s.added, s.blocks.Len(), s.last)
	}
}
