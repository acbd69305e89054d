package fork

import (
	"bytes"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/epoch"
	"holdfast/cluster/storage"
	"holdfast/fsm/wire"
)

// A majority that has returned to old copies of its directories can elect a leader that lacks committed entries. Raft
// would follow that leader, and overwrite the last copy of them. So a leader sends the history of its log with each request
// until the follower has accepted one in that term, and the follower compares it with its own: see package epoch.
//
// The history travels in the requests' field Leader, which raft reads only if the header names no sender. So it
// costs an election no round trip, and earlier releases ignore it. No address begins like it.
const offerPrefix = "\x00"

// OfferField returns the field in which a request for entries carries the history.
func OfferField(r *raft.AppendEntriesRequest) *[]byte {
	//lint:ignore SA1019 the field is free because raft has replaced it by RPCHeader.Addr, which cannot carry a history
	return &r.Leader
}

// Offer returns the history that a leader sends in a term. It is complete once the leader has written its first entry.
func Offer(disk *storage.Storage, term uint64) (encoded []byte, complete bool) {
	h, _ := disk.History()
	if h.Current().Term < term {
		h = h.Begin(epoch.Epoch{Term: term, First: h.Last + 1})
	}
	e := wire.Encoder{Buf: []byte(offerPrefix)}
	h.Encode(&e)
	return e.Buf, h.Current().Stamp != 0
}

// Offered returns the history in a request's field Leader, if there is one.
func Offered(field []byte) (epoch.History, bool) {
	if !IsOffer(field) {
		return epoch.History{}, false
	}
	d := wire.Decoder{Buf: field[len(offerPrefix):]}
	h := epoch.Decode(&d)
	return h, d.Err == nil
}

// IsOffer reports whether a field Leader has a history in the place of an address.
func IsOffer(field []byte) bool { return bytes.HasPrefix(field, []byte(offerPrefix)) }
