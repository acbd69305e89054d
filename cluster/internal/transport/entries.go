package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/fork"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// entrySender sends raft's AppendEntries to one node, on a connection of its own. Raft's transport would encode them by
// reflection, and copy each entry several times. It is still used for heartbeats and long requests, for nodes of older
// versions, and whenever this connection is not open. So nothing ever waits for a handshake here.
//
// The frames are those of a link, and are answered in their order. The sender belongs to the link to the node, and ends with it.
type entrySender struct {
	mu     sync.Mutex
	idle   *entryConn
	exists bool // a connection is idle, in use, or about to be opened
	closed bool
}

// entrySenderOf returns the sender of a link. It is closed from the start if the node accepts no such connection.
func entrySenderOf(l *bus.Link) *entrySender {
	return bus.Slot(&l.Slots, func(s *entrySender) { s.closed = l.Peer.Supports() < fsm.VersionFullBus })
}

const (
	askAppend byte = 1 // the only RPC on such a connection
	tellOffer byte = 2 // has the same payload, and gets no answer: see package offer

	maxAppendBytes = 2 << 20 // of its payload
)

// appendEntries sends a request with the entrySender of a node. sent is false if raft's transport has to do it.
func (t *Transport) appendEntries(to *bus.Process, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (sent bool, err error) {
	if !fitsEntryConn(request) {
		return false, nil
	}
	l, conn := t.takeEntryConn(to.NodeID)
	if conn == nil {
		return false, nil
	}
	err = conn.ask(request, t.DeliveryTimeout())
	if err == nil {
		*response, err = conn.response()
	}
	if err != nil {
		conn.Close()
		conn = nil
	}
	entrySenderOf(l).put(conn)
	return true, err
}

// offerCommit sends a commit offer behind a request, if one may be made. It goes only to the member's verified process, and only
// once that has accepted this term's history.
func (t *Transport) offerCommit(conn *entryConn, to *bus.Process, sent *raft.AppendEntriesRequest) {
	if conn.boot != to.Boot || followedTerm(to).Load() != sent.Term {
		return
	}
	offer := t.Offers.Behind(sent, &to.Hello)
	if offer == nil {
		return
	}
	if err := conn.write(tellOffer, offer, t.DeliveryTimeout()); err != nil {
		conn.Close() // the next read or write reports it
	}
}

// takeEntryConn returns the connection to a node, which has to go back to the link's entrySender. If there is none, it returns nil
// and opens one in the background.
func (t *Transport) takeEntryConn(id string) (*bus.Link, *entryConn) {
	l := t.Peers.Link(id)
	if l == nil {
		return nil, nil
	}
	conn, dial := entrySenderOf(l).take()
	if dial {
		go func() { entrySenderOf(l).put(t.dialEntries(l)) }()
	}
	return l, conn
}

func fitsEntryConn(request *raft.AppendEntriesRequest) bool {
	const numbers = 128 // more than those of a request or of an entry take
	bytes := numbers + len(request.ID) + len(request.Addr) + len(*fork.OfferField(request))
	for _, entry := range request.Entries {
		bytes += numbers + len(entry.Data) + len(entry.Extensions)
	}
	return bytes <= maxAppendBytes && request.PrevLogEntry > 0 // that of a heartbeat is 0
}

// dialEntries returns nil if it fails.
func (t *Transport) dialEntries(l *bus.Link) *entryConn {
	if !ctxtime.Sleep(t.Ctx, handshakeDelay) {
		return nil
	}
	conn, theirs, err := t.Bus.Dial(rpc.EntriesConn, l.Address(), l.Peer.NodeID, t.Scaled(bus.DialTimeout))
	if err == nil && theirs.Boot != l.Peer.Boot { // only the link's process is known to be the member
		conn.Close()
		return nil
	}
	if err != nil {
		ctxtime.Sleep(t.Ctx, bus.MaxRedialWait) // until then, nobody else dials
		return nil
	}
	entries := newEntryConn(&requestConn{Conn: conn})
	entries.boot = theirs.Boot
	return entries
}

// take returns the connection if it is idle, or whether the caller has to open one. In both cases put must follow.
func (s *entrySender) take() (conn *entryConn, dial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conn, dial = s.idle, !s.exists && !s.closed
	s.idle, s.exists = nil, true
	return conn, dial
}

// put takes the connection back, or nil if there is none any more.
func (s *entrySender) put(conn *entryConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed && conn != nil {
		conn.Close()
		conn = nil
	}
	s.idle, s.exists = conn, conn != nil
}

// close closes an idle connection. If the connection is in use, put closes it.
func (s *entrySender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		s.idle.Close()
	}
	s.idle, s.closed = nil, true
}

// acceptEntries passes requests on to raft until the connection breaks.
func (t *Transport) acceptEntries(accepted *bus.Conn, theirs bus.Hello, refused error) error {
	conn := t.streams.countRaft(accepted, theirs.Boot)
	defer conn.Close()
	if refused == nil {
		refused = t.streams.refuseRaft(theirs)
	}
	if err := t.Bus.AnswerHello(conn, theirs, refused); err != nil {
		return err
	}
	conn.SetWriteDeadline(time.Time{})
	return newEntryConn(conn).serve(t.Ctx, t.filter.direct)
}

// entryConn is either end of the connection.
type entryConn struct {
	net.Conn
	reader  *bufio.Reader
	in, out []byte // memory for a payload that is read, and for a frame that is written
	boot    uint64 // of the process that was dialled
	broken  bool   // see pipeline
}

func newEntryConn(conn net.Conn) *entryConn {
	return &entryConn{Conn: conn, reader: bufio.NewReader(conn)}
}

// ask sends a request. It and all earlier ones have to be answered within the timeout.
func (c *entryConn) ask(request *raft.AppendEntriesRequest, timeout time.Duration) error {
	return c.write(askAppend, request, timeout)
}

func (c *entryConn) write(kind byte, request *raft.AppendEntriesRequest, timeout time.Duration) error {
	c.SetDeadline(time.Now().Add(timeout))
	return c.send(appendEntriesRequest(c.header(kind), request))
}

// response reads the answer to the oldest request. It may run beside ask.
func (c *entryConn) response() (none raft.AppendEntriesResponse, err error) {
	if _, err := c.receive(bus.ResponseOK); err != nil {
		return none, err
	}
	return decodeEntriesResponse(c.in)
}

func (c *entryConn) serve(ctx context.Context, to chan<- raft.RPC) error {
	responses := make(chan raft.RPCResponse, 1)
	for {
		kind, err := c.receive(askAppend, tellOffer)
		if err != nil {
			return err
		}
		request, err := decodeEntriesRequest(c.in)
		if err != nil {
			return err
		}
		select {
		case to <- raft.RPC{Command: request, RespChan: responses}:
		case <-ctx.Done():
			return nil
		}
		select {
		case response := <-responses:
			if kind == tellOffer {
				continue
			}
			if err := c.answer(response); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *entryConn) answer(r raft.RPCResponse) error {
	if r.Error != nil {
		return c.send(append(c.header(bus.ResponseError), r.Error.Error()...))
	}
	return c.send(appendEntriesResponse(c.header(bus.ResponseOK), r.Response.(*raft.AppendEntriesResponse)))
}

// header begins a frame. send fills in its length.
func (c *entryConn) header(kind byte) []byte { return bus.AppendFrame(c.out[:0], kind, 0, nil) }

func (c *entryConn) send(frame []byte) error {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-bus.FrameHeader))
	c.out = frame
	_, err := c.Write(frame)
	return err
}

// receive reads the payload of a frame of a wanted kind into c.in.
func (c *entryConn) receive(wanted ...byte) (kind byte, err error) {
	kind, _, c.in, err = bus.ReadFrame(c.reader, c.in, func(byte) uint32 { return maxAppendBytes })
	switch {
	case err != nil || slices.Contains(wanted, kind):
		return kind, err
	case kind == bus.ResponseError:
		return kind, &bus.Refusal{Text: string(c.in)}
	}
	return kind, errors.New("unexpected kind of frame")
}
