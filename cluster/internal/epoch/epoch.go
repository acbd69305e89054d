// Package epoch tells whether two Raft logs share a history.
//
// Raft identifies an entry by its index and term, because a term has one leader. That stops being true when a majority
// returns to old copies of its disks: it holds the same terms again, and commits other entries under the same numbers.
// Each leader begins its term with a no-op entry that has the time in nanoseconds, so the list of these entries tells the
// histories apart, also after the log has been compacted. Kafka's leader epochs and Couchbase's failover log do the same.
package epoch

import (
	"slices"
	"sort"

	"holdfast/fsm/wire"
)

// Epoch is the run of entries that one leader has written. The zero value stands for an unknown one.
type Epoch struct {
	Term  uint64
	First uint64 // the index of the leader's no-op
	Stamp int64  // the time of that entry in Unix nanoseconds; 0 until it has been written
}

// Position identifies an entry, and with it all that precede it.
type Position struct {
	Index uint64
	Epoch Epoch // may have only a Term, if the log has lost the epoch's first entry
}

// History describes a log, including what snapshots have replaced. It knows nothing about the entries before its first
// epoch, and where it knows nothing it finds no conflict. Its methods never change Epochs, so copies may share them.
type History struct {
	Epochs []Epoch // oldest first, without gaps, at most Max
	Last   uint64  // the index of the last entry
}

// Max is how many epochs a History remembers.
const Max = 1024

// upTo returns the epochs that begin at an index or before it.
func (h History) upTo(index uint64) []Epoch {
	return h.Epochs[:sort.Search(len(h.Epochs), func(i int) bool { return h.Epochs[i].First > index })]
}

// At returns the position of an entry. Beyond Last, it assumes that the last epoch goes on.
func (h History) At(index uint64) Position {
	p := Position{Index: index}
	if before := h.upTo(index); len(before) > 0 {
		p.Epoch = before[len(before)-1]
	}
	return p
}

// Contradicts reports whether the log has another entry at a position, or will have if its last epoch goes on.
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

// Lacks reports whether the log is known not to contain a position.
func (h History) Lacks(p Position) bool { return p.Index > h.Last || h.Contradicts(p) }

// Rival returns an epoch for whose term the other history has a different one. Raft would mistake the entries of one for
// those of the other.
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

// Current returns the last epoch.
func (h History) Current() Epoch { return h.At(^uint64(0)).Epoch }

// Begin returns the history with a further epoch.
func (h History) Begin(e Epoch) History {
	return History{newest(slices.Concat(h.Epochs, []Epoch{e})), e.First}
}

// EndAt returns the history of the log if it ends at an index, within the epoch that it has there.
func (h History) EndAt(last uint64) History { return History{h.upTo(last), last} }

// Inherit returns the history with the epochs that are older than its own, from a log that has the same entries up to an index.
func (h History) Inherit(from History, shared uint64) History {
	if len(h.Epochs) > 0 {
		shared = min(shared, h.Epochs[0].First-1)
	}
	if older := from.upTo(shared); len(older) > 0 && len(h.Epochs) < Max {
		h.Epochs = newest(slices.Concat(older, h.Epochs))
	}
	return h
}

func newest(epochs []Epoch) []Epoch { return epochs[max(0, len(epochs)-Max):] }

// Encode appends a history:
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
		if e.Term <= before.Term || e.First <= before.First || e.First > h.Last || len(h.Epochs) == Max {
			d.Fail()
		}
		h.Epochs = append(h.Epochs, e)
	}
	if d.Err != nil {
		return History{}
	}
	return h
}

// Encode appends a position.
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
