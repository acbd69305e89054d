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
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
)

// entrySender holds a dedicated connection for raft's AppendEntries requests to one node. It exists because raft's own
// transport encodes by reflection, and copies each entry several times. That transport is still used for heartbeats and
// large requests, for nodes of older versions, and whenever the dedicated connection is not open, so no request waits
// for its handshake.
//
// The connection uses the frames of a bus link, but responses come in request order. An entrySender is attached to the
// link to its node, and is closed with it.
type entrySender struct {
	mu     sync.Mutex
	idle   *entryConn
	exists bool // whether a connection is idle, in use, or being dialled
	closed bool
}

// entrySenderOf returns the entrySender attached to a link. It is closed from the start if the node's release accepts
// no such connection.
func entrySenderOf(l *bus.Link) *entrySender {
	return bus.Slot(&l.Slots, func(s *entrySender) { s.closed = l.Peer.Supports() < fsm.VersionFullBus })
}

const (
	appendFrame byte = 1 // an AppendEntries request; the only frame that gets a response
	offerFrame  byte = 2 // a commit offer (see package offer): the same payload, but no response

	maxAppendBytes = 2 << 20 // maximum payload size of a frame on an entrySender's connection
)

// appendEntries sends a request on the node's entrySender connection, and waits for the response. sent is false if that
// connection is unavailable or unsuitable, and the caller must use raft's own transport.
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

// offerCommit sends a commit offer (see package offer), if one may be made, directly after an AppendEntries request
// that was sent on conn. An offer goes only to the process that is verified to be the member, and only once that
// process has accepted the history of this leader's log in the request's term: see acceptedHistory.
func (t *Transport) offerCommit(conn *entryConn, to *bus.Process, sent *raft.AppendEntriesRequest) {
	if conn.boot != to.Boot || acceptedHistoryOf(to).Load() != sent.Term {
		return
	}
	offer := t.Offers.OfferAfter(sent, &to.Hello)
	if offer == nil {
		return
	}
	if err := conn.write(offerFrame, offer, t.DeliveryTimeout()); err != nil {
		conn.Close() // the next read or write on the connection reports the failure
	}
}

// takeEntryConn borrows the entry connection to the node id, which the caller must return to the link's entrySender
// with put. If none is available it returns a nil connection, and dials one in the background if needed.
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

// fitsEntryConn reports whether a request may use an entrySender's connection, which excludes large requests and
// heartbeats.
func fitsEntryConn(request *raft.AppendEntriesRequest) bool {
	const numbers = 128 // upper bound on the bytes of the numeric fields of a request or an entry
	bytes := numbers + len(request.ID) + len(request.Addr) + len(*forkguard.HistoryField(request))
	for _, entry := range request.Entries {
		bytes += numbers + len(entry.Data) + len(entry.Extensions)
	}
	return bytes <= maxAppendBytes && request.PrevLogEntry > 0 // a heartbeat has PrevLogEntry 0
}

// dialEntries opens an entry connection to the process at the other end of link l, after handshakeDelay. It returns nil
// on failure.
func (t *Transport) dialEntries(l *bus.Link) *entryConn {
	if !ctxtime.Sleep(t.Ctx, handshakeDelay) {
		return nil
	}
	conn, theirs, err := t.Bus.Dial(rpc.EntriesConn, l.Address(), l.Peer.NodeID, t.Scaled(bus.DialTimeout))
	if err == nil && theirs.Boot != l.Peer.Boot { // refuse any process but the one that the bus link has verified to be the member
		conn.Close()
		return nil
	}
	if err != nil {
		ctxtime.Sleep(t.Ctx, bus.MaxRedialWait) // back off; no other dial starts until this function returns
		return nil
	}
	entries := newEntryConn(&requestConn{Conn: conn})
	entries.boot = theirs.Boot
	return entries
}

// take removes and returns the idle connection, if there is one. dial reports that no connection exists and the caller
// must open one. A caller that gets a connection or dial must call put afterwards.
func (s *entrySender) take() (conn *entryConn, dial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conn, dial = s.idle, !s.exists && !s.closed
	s.idle, s.exists = nil, true
	return conn, dial
}

// put returns a connection to the entrySender. nil means that the connection has broken, or could not be opened.
func (s *entrySender) put(conn *entryConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed && conn != nil {
		conn.Close()
		conn = nil
	}
	s.idle, s.exists = conn, conn != nil
}

// close shuts the entrySender down. It closes an idle connection at once; one that is in use is closed by put.
func (s *entrySender) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		s.idle.Close()
	}
	s.idle, s.closed = nil, true
}

// acceptEntries serves an accepted entry connection, passing its AppendEntries requests to raft until it breaks.
func (t *Transport) acceptEntries(accepted *bus.Conn, theirs bus.Hello, refused error) error {
	conn := t.streams.trackRaftConn(accepted, theirs.Boot)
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

// entryConn is either end of the dedicated connection for AppendEntries requests: see entrySender.
type entryConn struct {
	net.Conn
	reader  *bufio.Reader
	in, out []byte // reusable buffers for the payload being read and the frame being written
	boot    uint64 // boot id of the process that was dialled
	broken  bool   // set by a pipeline after a failure, so that the connection is not reused
}

func newEntryConn(conn net.Conn) *entryConn {
	return &entryConn{Conn: conn, reader: bufio.NewReader(conn)}
}

// ask sends an AppendEntries request without waiting for the response. It resets the connection's timeout, which
// applies to this request and all earlier unanswered ones.
func (c *entryConn) ask(request *raft.AppendEntriesRequest, timeout time.Duration) error {
	return c.write(appendFrame, request, timeout)
}

func (c *entryConn) write(kind byte, request *raft.AppendEntriesRequest, timeout time.Duration) error {
	c.SetDeadline(time.Now().Add(timeout))
	return c.send(appendEntriesRequest(c.header(kind), request))
}

// response reads the response to the oldest unanswered request. It may run concurrently with ask.
func (c *entryConn) response() (none raft.AppendEntriesResponse, err error) {
	if _, err := c.receive(bus.ResponseOK); err != nil {
		return none, err
	}
	return decodeEntriesResponse(c.in)
}

func (c *entryConn) serve(ctx context.Context, to chan<- raft.RPC) error {
	responses := make(chan raft.RPCResponse, 1)
	for {
		kind, err := c.receive(appendFrame, offerFrame)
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
			if kind == offerFrame {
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

// header starts a frame of the given kind in the output buffer. send fills in its length.
func (c *entryConn) header(kind byte) []byte { return bus.AppendFrame(c.out[:0], kind, 0, nil) }

func (c *entryConn) send(frame []byte) error {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-bus.FrameHeader))
	c.out = frame
	_, err := c.Write(frame)
	return err
}

// receive reads one frame, stores its payload in c.in, and returns its kind. It fails if the kind is not among wanted.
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
