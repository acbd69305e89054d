package bus

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"holdfast/fsm/wire"
)

// These constants define the framing of a link, a connection on which one node sends RPC requests and the other
// responds. Any number of requests may be in flight, and responses come in any order:
//
//	frame: length u32 | kind u8 | id u64 | payload
//
// A response has the id of its request. Its kind is ResponseOK, or ResponseError with the error's text as its payload.
// Each pair of nodes keeps two links, one for the requests of each.
const (
	// ResponseOK and ResponseError are the frame kinds of responses. RPC kinds may use the same numbers, because
	// requests and responses travel in opposite directions.
	ResponseOK    byte = 21
	ResponseError byte = 22

	FrameHeader   = 4 + 1 + 8
	MaxFrameBytes = 1 << 30
)

// sendFrame writes one frame to a link's connection without blocking: see queuedConn. It returns no error, because the
// goroutine that reads from the connection notices a failure.
func sendFrame(conn net.Conn, kind byte, id uint64, payload []byte) {
	frame := TakeEncoder()
	frame.Buf = AppendFrame(slices.Grow(frame.Buf, FrameHeader+len(payload)), kind, id, payload)
	conn.Write(frame.Buf)
	ReturnEncoder(frame)
}

// encoders pools the buffers of outgoing messages, because large messages are most of what a busy node allocates.
var encoders = sync.Pool{New: func() any { return new(wire.Encoder) }}

// TakeEncoder returns an empty encoder for a payload. Sending copies a payload, so the caller passes the encoder to
// ReturnEncoder afterwards.
func TakeEncoder() *wire.Encoder { return encoders.Get().(*wire.Encoder) }

// ReturnEncoder keeps the buffer of an encoder for a later message. Nothing may use it any more.
func ReturnEncoder(e *wire.Encoder) {
	if cap(e.Buf) <= MaxSpareBytes {
		e.Buf = e.Buf[:0]
		encoders.Put(e)
	}
}

// MaxSpareBytes is the capacity of the largest buffer that is kept for reuse by a later message.
const MaxSpareBytes = 2 << 20

// AppendFrame appends one frame to buf: length u32 | kind u8 | id u64 | payload.
func AppendFrame(buf []byte, kind byte, id uint64, payload []byte) []byte {
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(payload)))
	buf = append(buf, kind)
	buf = binary.BigEndian.AppendUint64(buf, id)
	return append(buf, payload...)
}

// readPayload reads size bytes, into the given buffer if that is large enough. It allocates for a large payload only as
// the bytes arrive, because size comes from the network and is not trusted. The buffer grows in few steps, since all
// later frames of the link wait while it is copied.
func readPayload(r io.Reader, memory []byte, size int) (payload []byte, err error) {
	const firstPart = 1 << 20
	payload = memory[:0]
	for len(payload) < size && err == nil {
		from, n := len(payload), min(max(firstPart, 3*len(payload)), size-len(payload))
		payload = slices.Grow(payload, n)[:from+n]
		_, err = io.ReadFull(r, payload[from:])
	}
	return payload, err
}

func maxResponseBytes(byte) uint32 { return MaxFrameBytes }

// ReadFrame reads one frame, and stores the payload in the given buffer if it fits. The callback returns the maximum
// payload size for a kind of frame; a longer payload is an error.
func ReadFrame(r *bufio.Reader, memory []byte, most func(kind byte) uint32) (kind byte, id uint64, payload []byte, err error) {
	var header [FrameHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, 0, nil, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > most(header[4]) {
		return 0, 0, nil, fmt.Errorf("frame of kind %d with %d bytes", header[4], size)
	}
	payload, err = readPayload(r, memory, int(size))
	return header[4], binary.BigEndian.Uint64(header[5:]), payload, err
}
