package fsm

import (
	"bytes"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"
)

// redis-server 8.6.2 and 8.8.0 have written these files. Stream s has two pending entries, and stream i has two entries
// of XADD IDMP. In the second file, XNACK has released an entry of s, and there are arrays with all kinds of elements.
func TestDumpsOfRedis8(t *testing.T) {
	for _, test := range []struct{ file, keys, pending string }{
		{"redis-8.6.rdb", "i stream, s stream", "*4 :2 $3 1-1 $3 2-2 *1 *2 $1 c $1 2 "},
		{"redis-8.8.rdb", "ar sparse array, ar2 sparse array, i stream, s stream", "*4 :2 $3 1-1 $3 2-2 *2 *2 $0  $1 1 *2 $1 c $1 1 "},
	} {
		data, err := os.ReadFile("testdata/" + test.file)
		if err != nil {
			t.Fatal(err)
		}
		m := newTimedMachine()
		var keys []string
		for key, err := range ReadDump(bytes.NewReader(data)) {
			if err != nil {
				t.Fatalf("%s: %v", test.file, err)
			}
			if keys = append(keys, string(key.Key)+" "+key.Type); !key.Foreign() {
				m.apply(Call{Args: [][]byte{[]byte("RESTORE"), key.Key, []byte("0"), key.Dump()}})
			}
		}
		slices.Sort(keys)
		if got := strings.Join(keys, ", "); got != test.keys {
			t.Errorf("%s: got %s, want %s", test.file, got, test.keys)
		}
		for line, want := range map[string]string{"XPENDING s g": test.pending, "XLEN i": ":2 "} {
			if got := strings.ReplaceAll(m.write(line), "\r\n", " "); got != want {
				t.Errorf("%s: %s: got %q, want %q", test.file, line, got, want)
			}
		}
		for length := range len(data) {
			if readRDB(bytes.NewReader(data[:length]), rdbVisitor{key: func(rdbKey) error { return nil }}) == nil {
				t.Errorf("%s: no error after %d bytes", test.file, length)
			}
		}
	}
}

// valkey-server 9.1.0 has written the file. In hash h, field b has a deadline and field a has none.
func TestDumpOfValkey9(t *testing.T) {
	data, err := os.ReadFile("testdata/valkey-9.1.rdb")
	if err != nil {
		t.Fatal(err)
	}
	m := newTimedMachine()
	if err := m.Restore(bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	replies, _ := m.Read(1, 1, []Call{commandCall("HPEXPIRETIME", "h", "FIELDS", "2", "a", "b"), commandCall("DBSIZE")})
	if got := string(replies[0]) + string(replies[1]); got != "*2\r\n:-1\r\n:4102444800000\r\n:4\r\n" {
		t.Errorf("got %q", got)
	}
	for file, want := range map[string]string{
		"VALKEY080\xf3": "slot migration", "VALKEY081\x1c\x01k": "unknown type 28 of Valkey", "VALKEY081\xf2": "inline updates",
		"REDIS0080": "want 1 to 79", "REDIS0018\xf0": "unknown opcode 240", "REDIS0018\x40\x01k": "unknown type 64",
	} {
		if err := New().Restore(strings.NewReader(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
}

// redis-server 8.8.0 and valkey-server 9.1.0 have written these payloads. Entries of earlier versions still refuse them.
func TestRestoreCurrentPayloads(t *testing.T) {
	const (
		deadlines = "HPEXPIRETIME|k|FIELDS|2|a|b"
		stream    = "0110000000000000000100000000000000011d1d0000000a0001010001010181660200010201000100018176020401ff0101010101000001010167010101010000000000000001" +
			"0000000000000001838b38b0a201000001010163838b38b0a2010000838b38b0a2010000010000000000000001000000000000000100406440640000000e00c29dcf1a0489805e"
		library = "f5404123216c7561206e616d653d6c0a72656469732e72656769737465725f66756e6374696f6e282766272c66756e6374696f6e28292072657475726e203120656e6429"
	)
	for _, test := range []struct{ name, payload, ask, want string }{
		{"string of Redis", "0001760e00e35316cd4a0b9ebf", "GET|k", "$1 v"},
		{"string of Valkey", "00017650005e220723876aed3a", "GET|k", "$1 v"},
		{"hash of Redis", "1900d8c32cbb0300001d1d00000006008162020201f400d8c32cbb0300000981610201010001ff0e009ca670864793915f", deadlines, "*2 :-1 :4102444800000"},
		{"hash of Valkey", "16020161c001ffffffffffffffff0162c00200d8c32cbb03000050008b923ce88f643cf4", deadlines, "*2 :-1 :4102444800000"},
		{"stream of Redis", "1b" + stream, "XPENDING|k|g", "*4 :1 $3 1-1"},
		{"library of Redis", library + "0e009d6b9d9a96e599f3", "FCALL|f|0", ":1"},
		{"library of Valkey", library + "5000201a8c745b84ea76", "FCALL|f|0", ":1"},
	} {
		payload, err := hex.DecodeString(test.payload)
		if err != nil {
			t.Fatal(err)
		}
		restore := Request{Calls: []Call{commandCall("RESTORE", "k", "0", string(payload))}}
		if strings.HasPrefix(test.name, "library") {
			restore.Calls[0] = commandCall("FUNCTION", "RESTORE", string(payload))
		} else if CheckRequest(restore, Version2) == nil {
			t.Errorf("%s may enter the log of version 2", test.name)
		}
		for v, want := range map[Version]Reply{Version2: ErrorReply(errPayload), Version3: OK} {
			m := newVersioned(v)
			if got := m.Apply(2, entryOf(v, m.now, 2, restore))[0].Reply; !bytes.Equal(got, want) {
				t.Errorf("%s at version %d: got %q, want %q", test.name, v, got, want)
			}
			if got := m.do(test.ask); strings.HasPrefix(got, test.want) != (v == Version3) {
				t.Errorf("%s at version %d: %s gives %q", test.name, v, test.ask, got)
			}
		}
	}
}

// What a module has attached to a key is left out. The key keeps its deadline.
func TestKeyMetaIsSkipped(t *testing.T) {
	const meta = "\xf3\x02" + "name\x02\x07\x00" + "more\x05\x01x\x00"
	file := "REDIS0013\xfc\x09\x00\x00\x00\x00\x00\x00\x00" + meta + "\x00\x01k\x01v\xff" + strings.Repeat("\x00", 8)
	var got rdbKey
	err := readRDB(strings.NewReader(file), rdbVisitor{key: func(k rdbKey) error { got = k; return nil }})
	if err != nil || string(got.key) != "k" || got.deadline != 9 {
		t.Errorf("got key %q with deadline %d, %v", got.key, got.deadline, err)
	}
}

// The file is made up after the layouts of Redis 8.12, which is not among the servers that the tests can install.
func TestTypesOfRedis812(t *testing.T) {
	const deadline = "\x00\xd8\xc3\x2c\xbb\x03\x00\x00"
	const idAndValues = "\x0f\x0f\x00\x00\x00\x03\x00\x05\x01\x81x\x02\x81y\x02\xff"
	file := "REDIS0017" + "\xf2\x05\x02\x01a\x02bb" + "\x1e\x02h1" + idAndValues + "\x20\x02h2\x05\x01x\x01y" +
		"\x22\x02s1" + deadline + "\x01-" + "\x23\x02s2" + deadline + "\x02\x01\x01a\x00\x01b" +
		"\xf1\x00\x01b\x01v" + "\x00\x01k\x01v" + "\xff" + strings.Repeat("\x00", 8)
	m := newTimedMachine()
	var keys []string
	for key, err := range ReadDump(strings.NewReader(file)) {
		if err != nil {
			t.Fatal(err)
		}
		if keys = append(keys, string(key.Key)+" "+key.Type); !key.Foreign() {
			m.apply(Call{Args: [][]byte{[]byte("RESTORE"), key.Key, []byte("0"), key.Dump()}})
		}
	}
	const want = "h1 hash, h2 hash, s1 set whose members expire, s2 set whose members expire, b key that BLESS protects from eviction, k string"
	if got := strings.Join(keys, ", "); got != want {
		t.Errorf("got %s", got)
	}
	for _, key := range []string{"h1", "h2"} {
		if got := m.write("HMGET " + key + " a bb"); got != "*2\r\n$1\r\nx\r\n$1\r\ny\r\n" {
			t.Errorf("%s: got %q", key, got)
		}
	}
	for length := range len(file) {
		if readRDB(strings.NewReader(file[:length]), rdbVisitor{key: func(rdbKey) error { return nil }}) == nil {
			t.Errorf("no error after %d bytes", length)
		}
	}
}

func TestAdaptDump(t *testing.T) {
	const footer = "\x11\x00checksum"
	adapted, err := AdaptDump([]byte("\x02\x01\x01a" + footer))
	if _, unreadable := readDump(adapted, 100, true); err != nil || unreadable != nil {
		t.Errorf("a set of Redis 8.12: %v, %v", err, unreadable)
	}
	for payload, want := range map[string]string{"\x22": "members expire", "\x40": "unknown type 64"} {
		if _, err := AdaptDump([]byte(payload + footer)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", payload, err, want)
		}
	}
}
