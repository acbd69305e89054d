package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func exampleAppend() (*raft.AppendEntriesRequest, raft.AppendEntriesResponse) {
	header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("n1"), Addr: []byte("a:1")}
	entry := &raft.Log{Index: 5, Term: 6, Type: raft.LogBarrier, Data: []byte("data"), Extensions: []byte("more"), AppendedAt: time.Unix(7, 8).UTC()}
	return &raft.AppendEntriesRequest{RPCHeader: header, Term: 1, PrevLogEntry: 2, PrevLogTerm: 3, LeaderCommitIndex: 4, Entries: []*raft.Log{entry, {}}},
		raft.AppendEntriesResponse{RPCHeader: header, Term: 9, LastLog: 10, Success: true, NoRetryBackoff: true}
}

// Every field arrives. This fails if a later version of raft has a new one.
func TestEntriesCodec(t *testing.T) {
	request, response := exampleAppend()
	for _, message := range []any{*request, request.RPCHeader, *request.Entries[0], response} {
		for field, value := range reflect.ValueOf(message).Fields() {
			if value.IsZero() && field.Name != "Leader" { // raft reads that only if there is no Addr
				t.Errorf("the example has no %s in %T", field.Name, message)
			}
		}
	}
	payload := appendEntriesRequest(nil, request)
	for length := range payload {
		if _, err := decodeEntriesRequest(payload[:length]); err == nil {
			t.Errorf("%d of %d bytes are a request", length, len(payload))
		}
	}
	got, err := decodeEntriesRequest(payload)
	clear(payload) // the next request is read into the same memory
	if err != nil || !reflect.DeepEqual(got, request) {
		t.Errorf("%+v, %v, want %+v", got, err, request)
	}
	for _, response.Success = range []bool{true, false} {
		if got, err := decodeEntriesResponse(appendEntriesResponse(nil, &response)); err != nil || !reflect.DeepEqual(got, response) {
			t.Errorf("%+v, %v, want %+v", got, err, response)
		}
	}
}

func FuzzEntries(f *testing.F) {
	request, response := exampleAppend()
	f.Add(appendEntriesRequest(nil, request))
	f.Add(appendEntriesResponse(nil, &response))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzzBytes {
			return
		}
		bounded(t, data, func() {
			decodeEntriesResponse(data)
			r, err := decodeEntriesRequest(data)
			if err != nil {
				return
			}
			if again, err := decodeEntriesRequest(appendEntriesRequest(nil, r)); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v became %+v, %v", r, again, err)
			}
		})
	})
}

// What is sent is never too long for the other node. It would be sent again for ever.
func TestLongestEntries(t *testing.T) {
	const most = math.MaxUint64
	entry := &raft.Log{Index: most, Term: most, Data: make([]byte, maxAppendBytes)}
	request := &raft.AppendEntriesRequest{Term: most, PrevLogEntry: most, PrevLogTerm: most, LeaderCommitIndex: most, Entries: []*raft.Log{entry}}
	for !fitsEntryConn(request) {
		entry.Data = entry.Data[1:]
	}
	if length := len(appendEntriesRequest(nil, request)); length > maxAppendBytes {
		t.Errorf("%d bytes", length)
	}
}

// tappedConn reports on which kind of connection the word "tapped" is written.
type tappedConn struct {
	net.Conn
	kind byte
	seen *atomic.Pointer[tappedConn]
}

func (c *tappedConn) Write(b []byte) (int, error) {
	if c.kind == 0 {
		c.kind = b[len(preamble)]
	}
	if bytes.Contains(b, []byte("tapped")) {
		c.seen.Store(c)
	}
	return c.Conn.Write(b)
}

// With two nodes, each write needs the connection between them.
func TestWayOfEntries(t *testing.T) { synctest.Test(t, testWayOfEntries) }

func testWayOfEntries(t *testing.T) {
	var seen atomic.Pointer[tappedConn]
	c := newCluster(t, 2, func(config *Config) {
		dial := config.Dial
		config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
			conn, err := dial(address, timeout)
			return &tappedConn{Conn: conn, seen: &seen}, err
		}
	})
	goesOn := func(kind byte, length int) {
		t.Helper()
		c.eventually(func() error {
			if c.write(c.leader(), "SET tapped "+strings.Repeat("v", length)); seen.Load().kind != kind {
				return errors.New("the entry went on another kind of connection")
			}
			return nil
		})
	}
	goesOn(entriesConn, 1)
	seen.Load().Close()
	goesOn(entriesConn, maxAppendBytes/2)
	goesOn(raftConn, maxAppendBytes)
	follower := 1 - c.leader()
	c.stop(follower)
	c.start(follower)
	goesOn(entriesConn, 1)
	c.same()
}

// Requests are checked as on raft's own connections. What is no request ends the connection.
func TestWrongEntries(t *testing.T) { synctest.Test(t, testWrongEntries) }

func testWrongEntries(t *testing.T) {
	c := newCluster(t, 2, nil)
	request, _ := exampleAppend()
	request.Term = maxNumber + 1
	for name, frame := range map[string][]byte{
		"malformed":    appendFrame(nil, askAppend, 0, []byte("x")),
		"another kind": appendFrame(nil, responseOK, 0, appendEntriesRequest(nil, request)),
		"too long":     append(binary.BigEndian.AppendUint32(nil, maxAppendBytes+1), appendFrame(nil, askAppend, 0, nil)[4:]...),
	} {
		raw, _, err := c.nodes[1].dial(entriesConn, c.bus[0], "", 5*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		conn := newEntryConn(raw)
		if _, err := conn.call(request, 5*time.Second); err == nil || err.Error() != errNumber.Error() {
			t.Errorf("an impossible term: %v", err)
		}
		conn.Write(frame)
		if err := conn.receive(responseOK); err != io.EOF {
			t.Errorf("%s: %v", name, err)
		}
	}
	c.write(0, "SET k v")

	for _, cluster := range []string{"", "another"} {
		conn := c.connect(0)
		writeHello(conn, entriesConn, hello{NodeID: "stranger", ClusterID: cluster})
		if answer, err := readHello(conn); err != nil || answer.Refusal == "" {
			t.Errorf("a node of cluster %q: %+v, %v", cluster, answer, err)
		}
	}
}

// After the crash of a leader, a node says how long its log is only when it has read all entries of that process.
func TestEntriesOfCrashedLeader(t *testing.T) { synctest.Test(t, testEntriesOfCrashedLeader) }

func testEntriesOfCrashedLeader(t *testing.T) {
	c := newCluster(t, 2, nil)
	n := c.nodes[0]
	said := c.nodes[1].hello("")
	c.stop(1)
	const boot = 7
	said.Boot, said.LastIndex = boot, said.LastIndex+10
	conn := c.connect(0)
	writeHello(conn, entriesConn, said)
	if answer, err := readHello(conn); err != nil || answer.Refusal != "" {
		t.Fatal(answer.Refusal, err)
	}
	ended := func() error {
		select {
		case <-n.bus.raftEnded(boot):
			return nil
		default:
			return errors.New("entries may still come")
		}
	}
	if ended() == nil {
		t.Error("the open connection does not count")
	}
	conn.Close()
	c.eventually(ended)
}

func TestEntriesToEarlierVersion(t *testing.T) {
	for version, want := range map[uint64]bool{0: false, busVersion: true} {
		conn, _ := net.Pipe()
		l := newLink(&busConn{queue: newQueuedConn(conn)}, hello{Version: version})
		if _, dial := l.entries.take(); dial != want {
			t.Errorf("a node of version %d is dialled: %v", version, dial)
		}
	}
}
