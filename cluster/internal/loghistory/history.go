// Package loghistory tells whether two Raft logs share a history, or have forked.
//
// Raft identifies an entry by its index and term, because a term has one leader. That stops being true when a majority
// restarts from old copies of its disks: it goes through the same terms again, and commits different entries under the
// same numbers. Each leader begins its term with a no-op entry that carries a timestamp in nanoseconds, so the list of
// these entries (the epochs) tells the histories apart, even after the log has been compacted. Kafka's leader epochs
// and Couchbase's failover log work alike. Package forkguard describes how a node uses the histories.
package loghistory

import (
	"slices"
	"sort"

	"holdfast/fsm/wire"
)

// Epoch identifies the run of log entries that one leader has written in one term. The zero value stands for an unknown
// epoch.
type Epoch struct {
	Term  uint64
	First uint64 // log index of the no-op entry with which the leader began its term
	Stamp int64  // timestamp of the leader's no-op entry in Unix nanoseconds; 0 until the entry is written
}

// Position identifies a log entry by its index and epoch, and thereby also all entries that precede it.
type Position struct {
	Index uint64
	Epoch Epoch // the entry's epoch; only its Term may be known if the log has lost the epoch's first entry
}

// History describes a log by its epochs, including the part that snapshots have replaced. It knows nothing about the
// entries before its first epoch, and reports no conflict there. Its methods never modify the slice Epochs, so copies
// of a History may share it.
type History struct {
	Epochs []Epoch // the latest epochs, at most MaxEpochs, oldest first and without gaps
	Last   uint64  // index of the log's last entry
}

// MaxEpochs is how many epochs a History remembers; it drops the oldest beyond that.
const MaxEpochs = 1024

// upTo returns the epochs that begin at or before a log index.
func (h History) upTo(index uint64) []Epoch {
	return h.Epochs[:sort.Search(len(h.Epochs), func(i int) bool { return h.Epochs[i].First > index })]
}

// At returns the position of the entry at a log index. For an index beyond Last, it assumes that the last epoch
// continues.
func (h History) At(index uint64) Position {
	p := Position{Index: index}
	if before := h.upTo(index); len(before) > 0 {
		p.Epoch = before[len(before)-1]
	}
	return p
}

// Contradicts reports whether the log has a different entry at the index of p, or will have one if its last epoch
// continues that far. It compares only what both sides know, so an unknown epoch contradicts nothing.
func (h History) Contradicts(p Position) bool {
	mine := h.At(p.Index).Epoch
	switch {
	case mine.Term == 0 || p.Epoch.Term == 0:
		return false
	case p.Epoch.First == 0:
		return mine.Term != p.Epoch.Term
	case mine.Stamp == 0:
		return mine.Term != p.Epoch.Term || mine.First != p.Epoch.First
	}
	return mine != p.Epoch
}

// Lacks reports whether the log is known not to contain the entry at p: it is too short, or has a different entry
// there.
func (h History) Lacks(p Position) bool { return p.Index > h.Last || h.Contradicts(p) }

// Rival returns an epoch of h for whose term the other history has a different epoch. Raft compares only
// indexes and terms, so it would take the entries of the two epochs for the same.
func (h History) Rival(other History) (Epoch, bool) {
	theirs := other.Epochs
	for _, e := range h.Epochs {
		for len(theirs) > 0 && theirs[0].Term < e.Term {
			theirs = theirs[1:]
		}
		if len(theirs) > 0 && theirs[0].Term == e.Term && theirs[0].Stamp != 0 && theirs[0] != e {
			return e, true
		}
	}
	return Epoch{}, false
}

// Current returns the last epoch, or the zero value if none is known.
func (h History) Current() Epoch { return h.At(^uint64(0)).Epoch }

// Begin returns the history extended by a new epoch, with that epoch's first entry as the last one of the log.
func (h History) Begin(e Epoch) History {
	return History{newest(slices.Concat(h.Epochs, []Epoch{e})), e.First}
}

// EndAt returns the history that the same log would have if it ended at the given index. Epochs that begin later are
// dropped; if the index is beyond the log's end, the last epoch is extended.
func (h History) EndAt(last uint64) History { return History{h.upTo(last), last} }

// Inherit returns h preceded by the epochs of another history that are older than h's own. The logs of the two
// histories must have the same entries up to the given index.
func (h History) Inherit(from History, shared uint64) History {
	if len(h.Epochs) > 0 {
		shared = min(shared, h.Epochs[0].First-1)
	}
	if older := from.upTo(shared); len(older) > 0 && len(h.Epochs) < MaxEpochs {
		h.Epochs = newest(slices.Concat(older, h.Epochs))
	}
	return h
}

func newest(epochs []Epoch) []Epoch { return epochs[max(0, len(epochs)-MaxEpochs):] }

// Encode appends the history to e:
//
//	last uvarint | epochs uvarint | { term uvarint | first uvarint | stamp uvarint }
func (h History) Encode(e *wire.Encoder) {
	e.Uint(h.Last)
	e.Uint(uint64(len(h.Epochs)))
	for _, epoch := range h.Epochs {
		epoch.encode(e)
	}
}

// Decode reads what History.Encode has written. It fails the decoder unless terms and indexes ascend.
func Decode(d *wire.Decoder) History {
	h := History{Last: d.Uint()}
	for left := d.Count(); left > 0 && d.Err == nil; left-- {
		before, e := h.Current(), decodeEpoch(d)
		if e.Term <= before.Term || e.First <= before.First || e.First > h.Last || len(h.Epochs) == MaxEpochs {
			d.Fail()
		}
		h.Epochs = append(h.Epochs, e)
	}
	if d.Err != nil {
		return History{}
	}
	return h
}

// Encode appends the position to e: its index, and the term, first index and timestamp of its epoch.
func (p Position) Encode(e *wire.Encoder) {
	e.Uint(p.Index)
	p.Epoch.encode(e)
}

// DecodePosition reads what Position.Encode has written.
func DecodePosition(d *wire.Decoder) Position { return Position{d.Uint(), decodeEpoch(d)} }

func (e Epoch) encode(to *wire.Encoder) {
	to.Uint(e.Term)
	to.Uint(e.First)
	to.Uint(uint64(e.Stamp))
}

func decodeEpoch(d *wire.Decoder) Epoch { return Epoch{d.Uint(), d.Uint(), int64(d.Uint())} }
