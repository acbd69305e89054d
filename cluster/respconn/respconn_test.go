package respconn

import (
	"bytes"
	"strings"
	"testing"

	"holdfast/fsm"
)

func read(input []byte) (fsm.Reply, error) { return New(bytes.NewBuffer(bytes.Clone(input))).Receive() }

func TestSend(t *testing.T) {
	var sent bytes.Buffer
	c := New(&sent)
	c.Add([]byte("SET"), nil, []byte("a\r\n\xff456789"))
	c.AddWords("PING")
	const want = "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$10\r\na\r\n\xff456789\r\n*1\r\n$4\r\nPING\r\n"
	if err := c.Flush(); err != nil || sent.String() != want {
		t.Errorf("got %q, %v, want %q", &sent, err, want)
	}
}

func TestReceive(t *testing.T) {
	long := strings.Repeat("x", 3*trustedBytes+1)
	for name, test := range map[string]struct{ before, reply string }{
		"after signs of life":          {"\n\n", "+OK\r\n"},
		"a line beyond the buffer":     {"", "-ERR " + long + "\r\n"},
		"a string beyond what is kept": {"", string(fsm.BulkString(long))},
	} {
		if got, err := read([]byte(test.before + test.reply + ":1\r\n")); string(got) != test.reply || err != nil {
			t.Errorf("%s: got %.40q, %v", name, got, err)
		}
	}
}

// A reply reads as itself, and its elements are replies that make up the rest of it.
func FuzzReadReply(f *testing.F) {
	for _, seed := range []string{"*3\r\n$1\r\na\r\n*-1\r\n%1\r\n+k\r\n_\r\n:1\r\n", "=5\r\ntxt:a\r\n", "$-1\r\n", "*2\r\n:1\r\n", "$-2\r\n", "HTTP/1.1\r\n", "\n$2000000000\r\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		reply, err := read(input)
		if err != nil {
			return
		}
		var joined []byte
		for _, element := range Elements(reply) {
			if again, err := read(element); err != nil || !bytes.Equal(again, element) {
				t.Fatalf("the element %q reads as %q, %v", element, again, err)
			}
			joined = append(joined, element...)
		}
		again, _ := read(reply)
		if _, rest, _ := bytes.Cut(reply, []byte("\n")); !bytes.Equal(again, reply) || joined != nil && !bytes.Equal(joined, rest) {
			t.Fatalf("%q reads as %q with the elements %q", input, reply, joined)
		}
	})
}
