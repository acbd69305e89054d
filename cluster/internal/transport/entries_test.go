package transport

import (
	"encoding/binary"
	"io"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/cluster/internal/rpc"
	"holdfast/test/kit/fuzztest"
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
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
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

// Requests are checked as on raft's own connections. What is no request ends the connection.
func TestWrongEntries(t *testing.T) { parttest.Run(t, 2, testWrongEntries) }

func testWrongEntries(t *testing.T, rig *parttest.Rig) {
	newTransport(t, rig)
	rig.Start("n2")
	other, address := rig.Others["n2"], rig.Peers.Address("n1")
	request, _ := exampleAppend()
	request.Term = maxNumber + 1
	for name, frame := range map[string][]byte{
		"malformed":    bus.AppendFrame(nil, appendFrame, 0, []byte("x")),
		"another kind": bus.AppendFrame(nil, bus.ResponseOK, 0, appendEntriesRequest(nil, request)),
		"too long":     append(binary.BigEndian.AppendUint32(nil, maxAppendBytes+1), bus.AppendFrame(nil, appendFrame, 0, nil)[4:]...),
	} {
		raw, _, err := other.Bus.Dial(rpc.EntriesConn, address, "", 5*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		conn := newEntryConn(raw)
		conn.ask(request, 5*time.Second)
		if _, err := conn.response(); err == nil || err.Error() != errNumber.Error() {
			t.Errorf("an impossible term: %v", err)
		}
		conn.Write(frame)
		if _, err := conn.receive(bus.ResponseOK); err != io.EOF {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, cluster := range []string{"", "another"} {
		other.Says.ClusterID = cluster
		if _, answer, err := other.Bus.Dial(rpc.EntriesConn, address, "", 5*time.Second); err != nil || answer.Refusal == "" {
			t.Errorf("a node of cluster %q: %+v, %v", cluster, answer, err)
		}
	}
}

func TestEntriesToEarlierVersion(t *testing.T) {
	for version, want := range map[uint64]bool{0: false, bus.Version: true} {
		l := &bus.Link{Peer: bus.Hello{Version: version}}
		if _, dial := entrySenderOf(l).take(); dial != want {
			t.Errorf("a node of version %d is dialled: %v", version, dial)
		}
	}
}
