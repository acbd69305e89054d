package forkguard

import (
	"bytes"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/loghistory"
	"holdfast/cluster/storage"
	"holdfast/fsm/wire"
)

// historyPrefix begins a log history in the field Leader of a Raft request. No address begins like it.
//
// A majority that has restarted from old copies of its directories can elect a leader that lacks committed entries.
// Raft would follow that leader, and overwrite the last copy of those entries. A leader therefore sends the history of
// its log with each request until the follower has accepted it in that term, and the follower compares it with its own:
// see Guard.
//
// Raft reads the field Leader only if the request's header names no sender. Carrying the history there costs an
// election no round trip, and earlier releases ignore it.
const historyPrefix = "\x00"

// HistoryField returns the field in which an AppendEntries request carries the leader's log history.
func HistoryField(r *raft.AppendEntriesRequest) *[]byte {
	//lint:ignore SA1019 the field is free because raft has replaced it by RPCHeader.Addr, which cannot carry a history
	return &r.Leader
}

// EncodeHistory returns the log history that this node sends as the leader of a term. complete is false until the
// leader has written the first entry of the term, because the history includes that entry's timestamp: see
// loghistory.Epoch.
func EncodeHistory(disk *storage.Storage, term uint64) (encoded []byte, complete bool) {
	h, _ := disk.History()
	if h.Current().Term < term {
		h = h.Begin(loghistory.Epoch{Term: term, First: h.Last + 1})
	}
	e := wire.Encoder{Buf: []byte(historyPrefix)}
	h.Encode(&e)
	return e.Buf, h.Current().Stamp != 0
}

// DecodeHistory returns the log history in the field Leader of a Raft request, or false if the field holds no valid
// history.
func DecodeHistory(field []byte) (loghistory.History, bool) {
	if !HasHistory(field) {
		return loghistory.History{}, false
	}
	d := wire.Decoder{Buf: field[len(historyPrefix):]}
	h := loghistory.Decode(&d)
	return h, d.Err == nil
}

// HasHistory reports whether the field Leader of a Raft request holds a log history instead of an address.
func HasHistory(field []byte) bool { return bytes.HasPrefix(field, []byte(historyPrefix)) }
