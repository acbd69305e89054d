package durable

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// canned is a connection that records what is sent.
type canned struct {
	net.Conn
	sent bytes.Buffer
}

func (c *canned) Write(b []byte) (int, error) { return c.sent.Write(b) }

func replies(text string) *bufio.Reader { return bufio.NewReader(strings.NewReader(text)) }

func readAndSave() []*request {
	return []*request{{key: "a"}, {key: "b", value: "new", saving: true}}
}

func TestRedisSaveNeedsTwoDisks(t *testing.T) {
	const saved = "$3\r\nold\r\n+OK\r\n"
	for answers, durable := range map[string]bool{
		saved + "*2\r\n:1\r\n:1\r\n":                   true,
		saved + "*2\r\n:1\r\n:2\r\n":                   true,
		saved + "*2\r\n:1\r\n:0\r\n":                   false,
		saved + "*2\r\n:0\r\n:1\r\n":                   false,
		saved + "-ERR unknown command\r\n":             false,
		saved:                                          false,
		"$3\r\nold\r\n-OOM full\r\n*2\r\n:1\r\n:1\r\n": false,
		"-LOADING\r\n+OK\r\n*2\r\n:1\r\n:1\r\n":        false,
	} {
		socket, requests := &canned{}, readAndSave()
		err := complete(&redisConn{Conn: socket, in: replies(answers), waitAOF: true}, requests)
		if (err == nil) != durable || durable && requests[0].found != checksum([]byte("old")) {
			t.Errorf("after %q: got %v and %+v", answers, err, *requests[0])
		}
		if sent := socket.sent.String(); !strings.HasSuffix(sent, "WAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n") {
			t.Fatalf("sent %q, want WAITAOF 1 1 0 last", sent)
		}
	}
}

func TestPostgresExecution(t *testing.T) {
	got := string(appendExecution(nil, "read", "ab"))
	want := "B\x00\x00\x00\x1a\x00read\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x02ab\x00\x01\x00\x01" + "E\x00\x00\x00\x09\x00\x00\x00\x00\x00"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPostgresSaveNeedsItsCommit(t *testing.T) {
	message := func(kind byte, body string) string { return string(appendMessage(nil, kind, body)) }
	read := message('2', "") + message('D', "\x00\x01\x00\x00\x00\x03old") + message('C', "SELECT 1\x00")
	updated, ready := message('C', "UPDATE 1\x00"), message('Z', "I")
	for answers, want := range map[string]string{
		read + updated + ready: "",
		read + updated:         "EOF",
		read + message('C', "UPDATE 0\x00") + ready:                           "UPDATE 0",
		read + updated + message('E', "SERROR\x00Mdisk full\x00\x00") + ready: "answered: disk full",
	} {
		requests := readAndSave()
		err := complete(&postgresConn{Conn: &canned{}, in: replies(answers)}, requests)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || requests[0].found != checksum([]byte("old")) {
			t.Errorf("after %q: got %v and %+v, want %q", answers, err, *requests[0], want)
		}
	}
}

func TestProtocolBufferFields(t *testing.T) {
	const count = "\x20\x01" // field 4 is the number 1
	pair := "\x0a\x01k\x2a\x03old"
	response := []byte(count + "\x12\x08" + pair + "\x12\x00")
	if got := fields(response, rangePairs); len(got) != 2 || string(got[0]) != pair {
		t.Errorf("got the pairs %q", got)
	}
	if got := field(response, rangePairs, pairValue); string(got) != "old" {
		t.Errorf("got the value %q", got)
	}
	if got := field(response[:7], rangePairs, pairValue); got != nil {
		t.Errorf("got %q from a truncated message", got)
	}
	if got := string(operation(readAndSave()[1])); got != "\x0a\x01b\x12\x03new" {
		t.Errorf("got the PutRequest %q", got)
	}
}

// The server is Go's, which ends a connection that exceeds a window.
func TestGRPCCalls(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
		w.(http.Flusher).Flush()
		w.Header().Set(http.TrailerPrefix+"grpc-status", strings.TrimPrefix(r.URL.Path, "/"))
		if int(binary.BigEndian.Uint32(body[1:])) != len(body)-messagePrefix {
			t.Errorf("a message of %d bytes has the prefix %q", len(body), body[:messagePrefix])
		}
	})}
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(listener)
	defer server.Close()
	c, err := dialGRPC(listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, size := range []int{0, 1, maxFrame, 3 << 20} {
		message := bytes.Repeat([]byte("x"), size)
		if got, err := c.invoke("/0", message); err != nil || !bytes.Equal(got, message) {
			t.Fatalf("the echo of %d bytes: got %d and %v", size, len(got), err)
		}
	}
	if _, err := c.invoke("/14", nil); err == nil || !strings.Contains(err.Error(), "14") {
		t.Errorf("got %v, want the status 14", err)
	}
}
