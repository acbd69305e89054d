package fsm

import (
	"bytes"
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
