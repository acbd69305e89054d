package bus

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
)

// A link is a connection on which one node sends RPC requests and the other responds. Any number may be
// outstanding, and responses come in any order:
//
//	frame: length u32 | kind u8 | id u64 | payload
//
// A response has the id of its request. Its kind is ResponseOK, or ResponseError with the error's text.
// Two nodes keep two links, one for the requests of each.
const (
	// The kinds of responses have fixed numbers. Requests may use the same ones: no frame can be both.
	ResponseOK    byte = 21
	ResponseError byte = 22

	FrameHeader   = 4 + 1 + 8
	MaxFrameBytes = 1 << 30
)

// sendFrame does not wait: see queuedConn. If it fails, the goroutine that reads from the connection
// notices.
func sendFrame(conn net.Conn, kind byte, id uint64, payload []byte) {
	buf, _ := frameBuffers.Get().(*[]byte)
	if buf == nil {
		buf = new([]byte)
	}
	frame := AppendFrame(slices.Grow((*buf)[:0], FrameHeader+len(payload)), kind, id, payload)
	conn.Write(frame)
	if cap(frame) <= MaxSpareBytes {
		*buf = frame
		frameBuffers.Put(buf)
	}
}

// Large messages are most of what a busy node allocates. So their memory is used again.
var frameBuffers sync.Pool // of *[]byte

// MaxSpareBytes is the largest buffer that is kept for the next message.
const MaxSpareBytes = 2 << 20

// AppendFrame appends a frame to buf.
func AppendFrame(buf []byte, kind byte, id uint64, payload []byte) []byte {
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(payload)))
	buf = append(buf, kind)
	buf = binary.BigEndian.AppendUint64(buf, id)
	return append(buf, payload...)
}

// readPayload reads size bytes. It takes memory for a large payload only as its bytes arrive,
// because the size may have come from anybody.
func readPayload(r io.Reader, memory []byte, size int) (payload []byte, err error) {
	const part = 1 << 20
	payload = memory[:0]
	for len(payload) < size && err == nil {
		from, n := len(payload), min(part, size-len(payload))
		payload = slices.Grow(payload, n)[:from+n]
		_, err = io.ReadFull(r, payload[from:])
	}
	return payload, err
}

func maxResponseBytes(byte) uint32 { return MaxFrameBytes }

// ReadFrame puts the payload into memory if it fits there.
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
