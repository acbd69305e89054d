package fsm

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"

	"holdfast/fsm/wire"
)

// Counting is the part of a Request that lets its scripts learn how many subscribers their PUBLISH reaches.
//
// Subscriptions are not replicated state, so that number has to come with the request. Most scripts ignore it, and nobody
// knows a script's channels in advance, so the sender counts only on demand:
//
//  1. If a script uses the result of a PUBLISH for which its request has no count, it runs to its end with 0, to reveal its
//     other channels. It is then rolled back, and deferred with an Uncounted reply.
//  2. Only the rest of the request's own group is deferred with it, so that other clients do not pay for it.
//  3. The sender asks all nodes for their subscribers, and sends the group again with the counts.
//
// A transaction that watches keys or is staged cannot be repeated, so it fails instead. Without Counting.Offered, as from
// an agent of an earlier release, PUBLISH returns 0. TestScriptsCountReceivers in test/sim compares the counts with those
// of a plain PUBLISH.
type Counting struct {
	Offered   bool   // the sender counts on demand; it needs VersionReceivers
	Followers uint32 // how many later requests belong to the same group; the outbox sets it
	Counts    string // the encoded Receivers for this request and its followers, or ""
}

// Channel is a pub/sub channel, or a shard channel.
type Channel struct {
	Name  string
	Shard bool
}

// Receivers has the number of clients that a message to each of some channels reaches.
type Receivers map[Channel]int64

const (
	// MaxCountsBytes limits an encoded Receivers.
	MaxCountsBytes = 1 << 20

	// maxUncountedBytes limits the channels for which one attempt asks.
	maxUncountedBytes = 64 << 10
)

// Bytes returns the most that a channel takes in an encoded Receivers.
func (c Channel) Bytes() int { return len(c.Name) + 16 }

func (c Channel) compare(other Channel) int {
	return cmp.Or(cmp.Compare(c.Name, other.Name), cmp.Compare(strconv.FormatBool(c.Shard), strconv.FormatBool(other.Shard)))
}

// Encode returns the counts in the order of their channels:
//
//	( name | shard u8 | count )...
func (r Receivers) Encode() []byte {
	var e wire.Encoder
	for _, c := range slices.SortedFunc(maps.Keys(r), Channel.compare) {
		e.String(c.Name)
		e.Bool(c.Shard)
		e.Uint(uint64(r[c]))
	}
	return e.Buf
}

// DecodeReceivers is the inverse of Receivers.Encode. The result is empty if the data is malformed or too long.
func DecodeReceivers(data []byte) Receivers {
	r := Receivers{}
	for d := (wire.Decoder{Buf: data}); d.Left() > 0; {
		c := Channel{d.String(), d.Bool()}
		r[c] = int64(d.Uint())
		if d.Err != nil || len(data) > MaxCountsBytes {
			return Receivers{}
		}
	}
	return r
}

// Uncounted is the error of a group that has not run, because a script of its first request needs the receivers of some
// channels. The sender should repeat the group with those in Counting.Counts.
type Uncounted struct{ Channels Receivers }

func (*Uncounted) Error() string { return "a script needs the number of a channel's subscribers" }

// uncountedMark begins the reply to a request that is deferred for lack of counts, and the encoded channels follow it. No RESP
// reply begins like that, and no client gets this one.
const uncountedMark = "?"

// UncountedBy returns the error for the reply to a request with FateDeferred, or nil if the request was deferred for another
// reason.
func UncountedBy(deferral Reply) *Uncounted {
	channels, isUncounted := bytes.CutPrefix(deferral, []byte(uncountedMark))
	if !isUncounted {
		return nil
	}
	return &Uncounted{DecodeReceivers(channels)}
}

var (
	errUncounted   = &Error{"TRYAGAIN", "the receivers of PUBLISH have not been counted", FateDeferred}
	errUncountable = limitError("ERR", "a script cannot use the result of PUBLISH in a transaction that watches keys or is replicated in parts")
)

// counting is the state of Counting within one section of an entry.
type counting struct {
	offered, repeatable bool // these describe the current request

	missing      Receivers // the channels whose counts the current request lacks; nil if there is none
	missingBytes int
	undone       bool // the current request has been rolled back for them

	counted  requestRange // the requests for which counts hold
	encoded  string
	counts   Receivers // decoded on the first use
	deferred requestRange
}

// requestRange is a request and its followers.
type requestRange struct{ first, end uint64 }

func (r requestRange) has(seq uint64) bool { return r.first <= seq && seq < r.end }

func (r *numberedRequest) andFollowers() requestRange {
	return requestRange{r.seq, r.seq + 1 + uint64(r.request.Counting.Followers)}
}

// begin prepares for a request that is about to run.
func (c *counting) begin(r *numberedRequest) {
	offer := &r.request.Counting
	c.offered = offer.Offered
	switch {
	case !c.offered:
		return
	case offer.Counts != "":
		c.counted, c.encoded, c.counts = r.andFollowers(), offer.Counts, nil
	case !c.counted.has(r.seq):
		c.encoded, c.counts = "", nil
	}
	c.repeatable = r.request.Watch == 0 && r.request.Stage.Number == 0
}

// end returns the reply that defers a request which was rolled back for lack of counts, and otherwise nil.
func (c *counting) end(r *numberedRequest) (deferral Reply) {
	if c.undone {
		c.deferred = r.andFollowers()
		deferral = append(Reply(uncountedMark), c.missing.Encode()...)
	}
	c.offered, c.missing, c.missingBytes, c.undone = false, nil, 0, false
	return deferral
}

// receivers returns the result of the running script's PUBLISH to a channel.
func (tx *Tx) receivers(name []byte, shard bool) int64 {
	c := &tx.counting
	if !c.offered || tx.script == nil || tx.script.vm.DiscardsResults() {
		return 0
	}
	if !c.repeatable {
		panic(refusal{errUncountable})
	}
	if c.counts == nil {
		tx.charge(elementWork * len(c.encoded) / 4)
		c.counts = DecodeReceivers([]byte(c.encoded))
	}
	channel := Channel{string(name), shard}
	count, isCounted := c.counts[channel]
	if !isCounted {
		c.noteMissing(channel)
	}
	return count
}

func (c *counting) noteMissing(channel Channel) {
	if c.missing == nil {
		c.missing = Receivers{}
	}
	if _, isNoted := c.missing[channel]; !isNoted && c.missingBytes+channel.Bytes() <= maxUncountedBytes {
		c.missing[channel] = 0
		c.missingBytes += channel.Bytes()
	}
}

// checkCounted refuses the current command, by a panic that rolls it back, if its script has used a count that was missing.
func (tx *Tx) checkCounted() {
	if c := &tx.counting; c.missing != nil {
		c.undone = true
		panic(refusal{errUncounted})
	}
}
