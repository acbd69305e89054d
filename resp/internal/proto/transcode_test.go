package proto

import (
	"bytes"
	"strings"
	"testing"

	"github.com/tidwall/redcon"
)

func TestTranscode(t *testing.T) {
	for _, test := range []struct{ reply, resp2, resp3 string }{
		{"+OK\r\n", "+OK\r\n", "+OK\r\n"},
		{"-ERR x\r\n", "-ERR x\r\n", "-ERR x\r\n"},
		{":-5\r\n", ":-5\r\n", ":-5\r\n"},
		{"$-1\r\n", "$-1\r\n", "_\r\n"},
		{"*-1\r\n", "*-1\r\n", "_\r\n"},
		{"_\r\n", "$-1\r\n", "_\r\n"},
		{"$0\r\n\r\n", "$0\r\n\r\n", "$0\r\n\r\n"},
		{"$2\r\n\r\n\r\n", "$2\r\n\r\n\r\n", "$2\r\n\r\n\r\n"},
		{",1.5\r\n", "$3\r\n1.5\r\n", ",1.5\r\n"},
		{",inf\r\n", "$3\r\ninf\r\n", ",inf\r\n"},
		{"#t\r\n", ":1\r\n", "#t\r\n"},
		{"#f\r\n", ":0\r\n", "#f\r\n"},
		{"(12345678901234567890\r\n", "$20\r\n12345678901234567890\r\n", "(12345678901234567890\r\n"},
		{"=5\r\ntxt:a\r\n", "$1\r\na\r\n", "=5\r\ntxt:a\r\n"},
		{"*0\r\n", "*0\r\n", "*0\r\n"},
		{"*2\r\n$-1\r\n*-1\r\n", "*2\r\n$-1\r\n*-1\r\n", "*2\r\n_\r\n_\r\n"},
		{"%1\r\n$1\r\na\r\n%0\r\n", "*2\r\n$1\r\na\r\n*0\r\n", "%1\r\n$1\r\na\r\n%0\r\n"},
		{"~2\r\n:1\r\n,2\r\n", "*2\r\n:1\r\n$1\r\n2\r\n", "~2\r\n:1\r\n,2\r\n"},
		{"^2\r\n+a\r\n,1\r\n+b\r\n*-1\r\n", "*4\r\n+a\r\n$1\r\n1\r\n+b\r\n*-1\r\n", "*2\r\n*2\r\n+a\r\n,1\r\n*2\r\n+b\r\n_\r\n"},
		{"^0\r\n", "*0\r\n", "*0\r\n"},
		{"&2\r\n+a\r\n,1\r\n+b\r\n*-1\r\n", "*2\r\n*2\r\n+a\r\n$1\r\n1\r\n*2\r\n+b\r\n*-1\r\n", "%2\r\n+a\r\n,1\r\n+b\r\n_\r\n"},
		{">1\r\n+x\r\n", "*1\r\n+x\r\n", ">1\r\n+x\r\n"},
	} {
		for version, want := range map[int]string{2: test.resp2, 3: test.resp3} {
			got, ok := AppendReply([]byte("before "), []byte(test.reply), version)
			if !ok || string(got) != "before "+want {
				t.Errorf("RESP%d of %q: got %q, %v, want %q", version, test.reply, got, ok, want)
			}
		}
	}
}

func TestTranscodeMalformed(t *testing.T) {
	for _, reply := range []string{"", "*1\r\n", "*2\r\n:1\r\n", "*1\r\n$5\r\nab\r\n", "*1\r\n$-2\r\n", "*999999999999\r\n",
		"*-2\r\n", "%1\r\n:1\r\n", "^1\r\n:1\r\n", "=3\r\nabc\r\n", "#x\r\n", "?\r\n", "*0\r\n*0\r\n", "*1\n", "*\r\n",
		strings.Repeat("*1\r\n", 1000) + ":1\r\n"} {
		for _, version := range []int{2, 3} {
			if got, ok := AppendReply([]byte("x"), []byte(reply), version); ok || string(got) != "x" {
				t.Errorf("RESP%d of %.50q: got %.50q, %v", version, reply, got, ok)
			}
		}
	}
}

// FuzzTranscode checks accepted replies. redcon can read the result in RESP2 to its end, and
// the result in RESP3 does not change when it is transcoded again.
func FuzzTranscode(f *testing.F) {
	f.Add([]byte("%1\r\n$1\r\na\r\n~2\r\n#t\r\n,1.5\r\n"))
	f.Add([]byte("*3\r\n$-1\r\n*-1\r\n=5\r\ntxt:a\r\n"))
	f.Fuzz(func(t *testing.T, reply []byte) {
		if len(reply) == 0 || strings.IndexByte("$+-:", reply[0]) >= 0 {
			return // not checked, only copied
		}
		resp2, ok2 := AppendReply(nil, reply, 2)
		resp3, ok3 := AppendReply(nil, reply, 3)
		if ok2 != ok3 {
			t.Fatalf("RESP2 %v, RESP3 %v", ok2, ok3)
		}
		if !ok2 {
			return
		}
		if again, ok := AppendReply(nil, resp3, 3); !ok || !bytes.Equal(again, resp3) {
			t.Fatalf("%q became %q", resp3, again)
		}
		if bytes.ContainsAny(resp2, "+-:") {
			return // redcon checks the numbers in these, and AppendReply does not
		}
		if n, _ := redcon.ReadNextRESP(resp2); n != len(resp2) {
			t.Fatalf("redcon reads %d bytes of %q", n, resp2)
		}
	})
}
