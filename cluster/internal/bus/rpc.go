package bus

import (
	"bufio"
	"errors"
	"fmt"
	"net"

	"holdfast/cluster/internal/base"
	"holdfast/fsm/wire"
)

// ReadFunc decodes an RPC request, and returns the function that carries it out. That function is not called if a field
// is malformed. A ReadFunc runs on the goroutine that reads the link, so it must not block.
type ReadFunc func(fields *wire.Decoder) RespondFunc

// RespondFunc carries out a decoded RPC, and returns the payload of the response or an error.
type RespondFunc func() (answer []byte, err error)

// AsyncFunc decodes an RPC request, and arranges for respond to be called once, from any goroutine. It must not block.
type AsyncFunc func(fields *wire.Decoder, respond func(answer []byte, err error))

// Mode says on which goroutine an RPC's RespondFunc runs, and how large its request may be.
type Mode uint8

// A Mode is one of Inline, Waits and Queued, optionally combined with Large.
const (
	Inline Mode = 1 << iota // the handler never blocks, so it runs on the goroutine that reads the link
	Waits                   // the handler waits for a timer, the log or other nodes, so it gets its own goroutine
	Queued                  // the handler runs after the earlier RPCs of the same kind and link: see inbox
	Large                   // the request carries client data, and may exceed a megabyte
)

// handler is the registration for one kind of RPC. Either read or async is set, or neither if the kind is not
// registered.
type handler struct {
	mode  Mode
	read  ReadFunc
	async AsyncFunc
}

// Register sets the handler for a kind of RPC. It must be called before Start, and panics if the kind already has a
// handler.
func (b *Bus) Register(kind byte, mode Mode, read ReadFunc) {
	b.setHandler(kind, handler{mode: mode, read: read})
}

// RegisterAsync is like Register for an RPC that is answered through a callback instead of by a goroutine of its own.
// Its mode is Inline, optionally combined with Large.
func (b *Bus) RegisterAsync(kind byte, mode Mode, async AsyncFunc) {
	b.setHandler(kind, handler{mode: mode, async: async})
}

func (b *Bus) setHandler(kind byte, h handler) {
	if b.handlers[kind].mode != 0 {
		panic(fmt.Sprintf("bus: two handlers for RPC %d", kind))
	}
	b.handlers[kind] = h
}

// CallSelf runs this node's own handler for an RPC on the calling goroutine. The handler must have been set with
// Register, not RegisterAsync.
func (b *Bus) CallSelf(kind byte, payload []byte) ([]byte, error) {
	return b.handlers[kind].read(&wire.Decoder{Buf: payload})()
}

// maxRPCBytes returns the maximum payload size of a request of this kind of RPC.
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

// handle dispatches an RPC from another node according to its handler's Mode. It does not block.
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

// inboundLink is the server side of an RPC connection that another node has dialled.
type inboundLink struct {
	conn    net.Conn
	peer    Hello
	inboxes map[byte]*inbox // queues by kind of RPC; only the goroutine that reads the link uses the map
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
