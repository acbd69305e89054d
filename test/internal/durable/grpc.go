package durable

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"golang.org/x/net/http2/hpack"

	"holdfast/test/kit/wait"
)

// grpcConn makes concurrent unary calls over unencrypted HTTP/2 (RFC 9113), from one goroutine. A general client starts
// goroutines for each call, and would take a good part of the processors from the server.
type grpcConn struct {
	net.Conn
	in  *bufio.Reader
	out []byte

	encoder *hpack.Encoder
	encoded bytes.Buffer
	decoder *hpack.Decoder

	nextStream   uint32
	calls        map[uint32]*call // in flight, by stream
	sending      []*call          // those with unsent bytes
	window       int              // how many bytes the server accepts on the connection
	streamWindow int              // and on a new stream
	received     int              // bytes that the server has not been allowed to send again
}

// call is a call in flight. Its message and its reply begin with a flag for compression and a length.
type call struct {
	requests []*request // that it serves
	stream   uint32
	unsent   []byte
	credit   int // added to streamWindow, it gives how many bytes the server accepts on the stream
	reply    []byte
}

// The types of frames, their flags, and the protocol's defaults.
const (
	frameData, frameHeaders, frameReset, frameSettings, framePing, frameGoAway, frameWindow = 0, 1, 3, 4, 6, 7, 8

	flagEndStream, flagAck, flagEndHeaders = 1, 1, 4

	settingStreamWindow = 4
	defaultWindow       = 65535
	maxFrame            = 16384
	frameHeader         = 9
	messagePrefix       = 5
)

func dialGRPC(addr string) (*grpcConn, error) {
	opened, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &grpcConn{
		Conn: opened, in: bufio.NewReaderSize(opened, readBuffer), decoder: hpack.NewDecoder(4096, nil),
		nextStream: 1, calls: map[uint32]*call{}, window: defaultWindow, streamWindow: defaultWindow,
	}
	c.encoder = hpack.NewEncoder(&c.encoded)
	c.out = []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	c.appendFrame(frameSettings, 0, 0, binary.BigEndian.AppendUint32([]byte{0, settingStreamWindow}, math.MaxInt32))
	c.allow(math.MaxInt32 - defaultWindow)
	return c, nil
}

func (c *grpcConn) appendFrame(kind, flags byte, stream uint32, payload []byte) {
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(len(payload))<<8|uint32(kind))
	c.out = binary.BigEndian.AppendUint32(append(c.out, flags), stream)
	c.out = append(c.out, payload...)
}

// allow lets the server send so many more bytes.
func (c *grpcConn) allow(bytes int) {
	c.appendFrame(frameWindow, 0, 0, binary.BigEndian.AppendUint32(nil, uint32(bytes)))
}

// begin queues a call, which next sends.
func (c *grpcConn) begin(method string, message []byte, requests []*request) {
	c.encoded.Reset()
	for _, h := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":path", method}, {":authority", "localhost"},
		{"content-type", "application/grpc"}, {"te", "trailers"},
	} {
		c.encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
	}
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	k := &call{requests: requests, stream: c.nextStream, unsent: append(prefix, message...)}
	c.nextStream += 2
	c.appendFrame(frameHeaders, flagEndHeaders, k.stream, c.encoded.Bytes())
	c.calls[k.stream] = k
	c.sending = append(c.sending, k)
}

// flush writes the queued frames, and as much of the messages as the server accepts.
func (c *grpcConn) flush() error {
	for len(c.sending) > 0 {
		k := c.sending[0]
		size := min(len(k.unsent), maxFrame, c.window, c.streamWindow+k.credit)
		if size <= 0 {
			break
		}
		var flags byte
		if size == len(k.unsent) {
			flags = flagEndStream
			c.sending = c.sending[1:]
		}
		c.appendFrame(frameData, flags, k.stream, k.unsent[:size])
		k.unsent = k.unsent[size:]
		k.credit -= size
		c.window -= size
	}
	if len(c.out) == 0 {
		return nil
	}
	_, err := c.Write(c.out)
	c.out = c.out[:0]
	return err
}

// next waits for a call to succeed, and returns all that have so far.
func (c *grpcConn) next() (ended []*call, err error) {
	for len(ended) == 0 || c.in.Buffered() > 0 {
		if c.in.Buffered() == 0 {
			err = c.flush()
			if err != nil {
				return nil, err
			}
		}
		k, err := c.readFrame()
		if err != nil {
			return nil, err
		}
		if k != nil {
			ended = append(ended, k)
		}
	}
	return ended, nil
}

// readFrame handles a frame, and returns the call that it ends, if any. gRPC's server neither pads frames nor, for such
// short headers, continues them.
func (c *grpcConn) readFrame() (*call, error) {
	header, err := c.in.Peek(frameHeader)
	if err != nil {
		return nil, err
	}
	frame, err := c.in.Peek(frameHeader + int(binary.BigEndian.Uint32(header)>>8))
	if err != nil {
		return nil, err
	}
	c.in.Discard(len(frame))
	kind, flags, stream, payload := frame[3], frame[4], binary.BigEndian.Uint32(frame[5:]), frame[frameHeader:]
	k := c.calls[stream]
	switch {
	case kind == frameData && k != nil:
		k.reply = append(k.reply, payload...)
		c.received += len(payload)
		if c.received > 1<<20 {
			c.allow(c.received)
			c.received = 0
		}
	case kind == frameHeaders && k != nil:
		fields, err := c.decoder.DecodeFull(payload)
		if err != nil || flags&flagEndStream == 0 {
			return nil, err
		}
		if !slices.Contains(fields, hpack.HeaderField{Name: "grpc-status", Value: "0"}) || len(k.reply) < messagePrefix {
			return nil, fmt.Errorf("a call failed: %v", fields)
		}
		delete(c.calls, stream)
		return k, nil
	case kind == frameSettings && flags&flagAck == 0:
		for ; len(payload) >= 6; payload = payload[6:] {
			if binary.BigEndian.Uint16(payload) == settingStreamWindow {
				c.streamWindow = int(binary.BigEndian.Uint32(payload[2:]))
			}
		}
		c.appendFrame(frameSettings, flagAck, 0, nil)
	case kind == framePing && flags&flagAck == 0:
		c.appendFrame(framePing, flagAck, 0, payload)
	case kind == frameWindow && len(payload) == 4 && stream == 0:
		c.window += int(binary.BigEndian.Uint32(payload))
	case kind == frameWindow && len(payload) == 4 && k != nil:
		k.credit += int(binary.BigEndian.Uint32(payload))
	case kind == frameGoAway, kind == frameReset && k != nil:
		return nil, fmt.Errorf("the server ended a call or the connection: %q", payload)
	}
	return nil, nil
}

// message returns the reply to a call that has succeeded.
func (k *call) message() []byte { return k.reply[messagePrefix:] }

// invoke makes a call while no other is in flight.
func (c *grpcConn) invoke(method string, message []byte) ([]byte, error) {
	c.SetDeadline(time.Now().Add(wait.Timeout))
	c.begin(method, message, nil)
	ended, err := c.next()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return ended[0].message(), nil
}
