package fsm

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
)

// streamID identifies an entry of a stream. The ids of a stream ascend.
type streamID struct {
	ms  uint64 // usually the Unix time in milliseconds at which the entry was added
	seq uint64 // distinguishes entries of the same millisecond
}

var lastStreamID = streamID{math.MaxUint64, math.MaxUint64}

func (a streamID) compare(b streamID) int {
	if a.ms != b.ms {
		return cmp.Compare(a.ms, b.ms)
	}
	return cmp.Compare(a.seq, b.seq)
}

func (a streamID) before(b streamID) bool { return a.compare(b) < 0 }

// next returns the smallest id after this one. There is none after lastStreamID.
func (a streamID) next() (id streamID, ok bool) {
	switch {
	case a.seq < math.MaxUint64:
		return streamID{a.ms, a.seq + 1}, true
	case a.ms < math.MaxUint64:
		return streamID{a.ms + 1, 0}, true
	}
	return a, false
}

// previous returns the greatest id before this one. There is none before 0-0.
func (a streamID) previous() (id streamID, ok bool) {
	switch {
	case a.seq > 0:
		return streamID{a.ms, a.seq - 1}, true
	case a.ms > 0:
		return streamID{a.ms - 1, math.MaxUint64}, true
	}
	return a, false
}

func (a streamID) String() string { return string(a.append(nil)) }

func (a streamID) append(buf []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(buf, a.ms, 10), '-'), a.seq, 10)
}

// streamID appends a stream id to the reply, as the bulk string "ms-seq".
func (b *Builder) streamID(id streamID) {
	var digits [41]byte
	b.Bulk(id.append(digits[:0]))
}

var errStreamID = NewError("ERR", "Invalid stream ID specified as stream command argument")

// streamIDArg parses a stream id of the form "ms-seq" or "ms". In the second form, the parameter seq supplies the
// sequence number.
func streamIDArg(arg []byte, seq uint64) (id streamID, err error) {
	ms, rest, complete := bytes.Cut(arg, []byte("-"))
	first, ok := unsignedArg(ms)
	id = streamID{first, seq}
	if ok && complete {
		id.seq, ok = unsignedArg(rest)
	}
	if !ok {
		return id, errStreamID
	}
	return id, nil
}

// unsignedArg parses a uint64 as C does, which allows leading blanks and a plus sign.
func unsignedArg(arg []byte) (uint64, bool) {
	digits := bytes.TrimPrefix(bytes.TrimLeft(arg, " \t\n\v\f\r"), []byte("+"))
	n, err := strconv.ParseUint(string(digits), 10, 64)
	return n, err == nil
}

// streamEndArg parses the start or the end of a range of stream ids, and returns it as an inclusive bound. "-" and "+"
// are the smallest and the greatest id, and the prefix "(" excludes the id. A missing sequence number is 0 at the start
// of a range, and the maximum at its end.
func streamEndArg(arg []byte, isStart bool) (id streamID, err error) {
	arg, exclusive := bytes.CutPrefix(arg, []byte("("))
	seq, name, step := uint64(math.MaxUint64), "end", streamID.previous
	if isStart {
		seq, name, step = 0, "start", streamID.next
	}
	switch {
	case !exclusive && string(arg) == "-":
		return streamID{}, nil
	case !exclusive && string(arg) == "+":
		return lastStreamID, nil
	}
	id, err = streamIDArg(arg, seq)
	if err != nil || !exclusive {
		return id, err
	}
	id, ok := step(id)
	if !ok {
		return id, NewError("ERR", "invalid "+name+" ID for the interval")
	}
	return id, nil
}

// streamRangeArgs parses both ends of a range of stream ids with streamEndArg.
func streamRangeArgs(start, end []byte) (from, to streamID, err error) {
	from, err = streamEndArg(start, true)
	if err == nil {
		to, err = streamEndArg(end, false)
	}
	return from, to, err
}
