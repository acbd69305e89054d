package bus

import (
	"bufio"
	"errors"
	"fmt"
	"net"

	"holdfast/cluster/internal/base"
	"holdfast/fsm/wire"
)

// ReadFunc decodes a request, and returns the function that responds to it. That function is not called if a field is malformed.
// The goroutine that reads the link calls a ReadFunc, so it must not block.
type ReadFunc func(fields *wire.Decoder) RespondFunc

// RespondFunc carries out an RPC.
type RespondFunc func() (answer []byte, err error)

// AsyncFunc decodes a request, and has respond called once, from any goroutine. It must not block.
type AsyncFunc func(fields *wire.Decoder, respond func(answer []byte, err error))

// Mode says where a RespondFunc runs, and how long its request may be.
type Mode uint8

// A mode is one of the first three, with or without Large.
const (
	Inline Mode = 1 << iota // it never blocks, so the goroutine that reads the link runs it
	Waits                   // it waits for a timer, the log or other nodes, so it gets a goroutine
	Queued                  // it waits behind the earlier ones of its kind and link: see inbox
	Large                   // the request has what clients send, and may exceed a megabyte
)

// handler has either read or async, or neither for a kind that nobody has registered.
type handler struct {
	mode  Mode
	read  ReadFunc
	async AsyncFunc
}

// Register sets the handler of a kind of RPC. It must precede Start.
func (b *Bus) Register(kind byte, mode Mode, read ReadFunc) {
	b.setHandler(kind, handler{mode: mode, read: read})
}

// RegisterAsync is Register for a large RPC that is answered later, without a goroutine of its own.
func (b *Bus) RegisterAsync(kind byte, async AsyncFunc) {
	b.setHandler(kind, handler{mode: Large, async: async})
}

func (b *Bus) setHandler(kind byte, h handler) {
	if b.handlers[kind].mode != 0 {
		panic(fmt.Sprintf("bus: two handlers for RPC %d", kind))
	}
	b.handlers[kind] = h
}

// CallSelf carries out an RPC of Register at this node.
func (b *Bus) CallSelf(kind byte, payload []byte) ([]byte, error) {
	return b.handlers[kind].read(&wire.Decoder{Buf: payload})()
}

// maxRPCBytes bounds the request of a kind of RPC.
func (b *Bus) maxRPCBytes(kind byte) uint32 {
	if b.handlers[kind].mode&Large != 0 {
		return MaxFrameBytes
	}
	return 1 << 20
}

// serve handles the RPCs of a link until it breaks.
func (b *Bus) serve(from *inboundLink) error {
	reader := bufio.NewReaderSize(from.conn, 64<<10)
	for {
		kind, id, payload, err := ReadFrame(reader, nil, b.maxRPCBytes)
		if err != nil {
			return err
		}
		b.handle(from, kind, id, payload)
	}
}

// handle has another node's RPC answered, and does not block.
func (b *Bus) handle(from *inboundLink, kind byte, id uint64, payload []byte) {
	h := b.handlers[kind]
	fields := wire.Decoder{Buf: payload}
	if h.async != nil {
		h.async(&fields, func(answer []byte, err error) { from.respond(id, answer, err) })
		return
	}
	if h.read == nil {
		from.respond(id, nil, wire.ErrMalformed)
		return
	}
	run := h.read(&fields)
	switch {
	case fields.Err != nil:
		from.respond(id, nil, fields.Err)
	case h.mode&Waits != 0:
		go from.respondWith(id, run)
	case h.mode&Queued != 0:
		err := from.inbox(kind).add(len(payload), func() {
			if !b.IsClosing() {
				from.respondWith(id, run)
			}
		})
		if err != nil {
			b.LimitedLog.Warn("dropping messages of another node", "from", from.peer.NodeID, "kind", kind, "error", err)
			from.respond(id, nil, err)
		}
	default:
		from.respondWith(id, run)
	}
}

// inboundLink is the side that answers.
type inboundLink struct {
	conn    net.Conn
	peer    Hello
	inboxes map[byte]*inbox // by kind; only the goroutine that reads the link uses the map
}

func (a *inboundLink) inbox(kind byte) *inbox {
	if a.inboxes[kind] == nil {
		a.inboxes[kind] = &inbox{}
	}
	return a.inboxes[kind]
}

func (a *inboundLink) respondWith(id uint64, run RespondFunc) {
	answer, err := run()
	a.respond(id, answer, err)
}

func (a *inboundLink) respond(id uint64, payload []byte, err error) {
	kind := ResponseOK
	if err != nil {
		kind = ResponseError
		payload = []byte(err.Error())
		if errors.Is(err, base.ErrNotLeader) {
			payload = []byte(base.ErrNotLeader.Error())
		}
	}
	sendFrame(a.conn, kind, id, payload)
}
