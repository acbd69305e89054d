package transport

import (
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/forkguard"
	"holdfast/fsm/wire"
)

// appendEntriesRequest appends the encoding of an AppendEntries request to buf, as the payload of an appendFrame or an
// offerFrame.
func appendEntriesRequest(buf []byte, r *raft.AppendEntriesRequest) []byte {
	e := wire.Encoder{Buf: buf}
	encodeHeader(&e, r.RPCHeader)
	e.Uint(r.Term)
	e.Uint(r.PrevLogEntry)
	e.Uint(r.PrevLogTerm)
	e.Uint(r.LeaderCommitIndex)
	e.Uint(uint64(len(r.Entries)))
	for _, entry := range r.Entries {
		e.Uint(entry.Index)
		e.Uint(entry.Term)
		e.Byte(byte(entry.Type))
		e.Bytes(entry.Data)
		e.Bytes(entry.Extensions)
		e.Uint(uint64(entry.AppendedAt.Unix()))
		e.Uint(uint64(entry.AppendedAt.Nanosecond()))
	}
	if field := *forkguard.HistoryField(r); forkguard.HasHistory(field) { // the log history goes last, where earlier releases ignore it
		e.Bytes(field)
	}
	return e.Buf
}

// decodeEntriesRequest decodes what appendEntriesRequest has written. The result shares no memory with payload.
func decodeEntriesRequest(payload []byte) (*raft.AppendEntriesRequest, error) {
	d := wire.Decoder{Buf: payload}
	r := &raft.AppendEntriesRequest{
		RPCHeader: decodeHeader(&d), Term: d.Uint(), PrevLogEntry: d.Uint(), PrevLogTerm: d.Uint(), LeaderCommitIndex: d.Uint(),
	}
	for left := d.Count(); left > 0 && d.Err == nil; left-- {
		r.Entries = append(r.Entries, &raft.Log{
			Index: d.Uint(), Term: d.Uint(), Type: raft.LogType(d.Byte()), Data: copyBytes(&d), Extensions: copyBytes(&d),
			AppendedAt: time.Unix(int64(d.Uint()), int64(d.Uint())).UTC(),
		})
	}
	if d.Left() > 0 {
		*forkguard.HistoryField(r) = copyBytes(&d)
	}
	return r, d.Err
}

// appendEntriesResponse appends the encoding of an AppendEntries response to buf.
func appendEntriesResponse(buf []byte, r *raft.AppendEntriesResponse) []byte {
	e := wire.Encoder{Buf: buf}
	encodeHeader(&e, r.RPCHeader)
	e.Uint(r.Term)
	e.Uint(r.LastLog)
	e.Bool(r.Success)
	e.Bool(r.NoRetryBackoff)
	return e.Buf
}

func decodeEntriesResponse(payload []byte) (raft.AppendEntriesResponse, error) {
	d := wire.Decoder{Buf: payload}
	r := raft.AppendEntriesResponse{RPCHeader: decodeHeader(&d), Term: d.Uint(), LastLog: d.Uint(), Success: d.Bool(), NoRetryBackoff: d.Bool()}
	return r, d.Err
}

func encodeHeader(e *wire.Encoder, h raft.RPCHeader) {
	e.Uint(uint64(h.ProtocolVersion))
	e.Bytes(h.ID)
	e.Bytes(h.Addr)
}

func decodeHeader(d *wire.Decoder) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersion(d.Uint()), ID: copyBytes(d), Addr: copyBytes(d)}
}

func copyBytes(d *wire.Decoder) []byte { return append([]byte(nil), d.Bytes()...) }
