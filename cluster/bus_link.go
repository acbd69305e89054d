package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// A link is a connection on which one node asks and the other answers. Any number of questions may
// be open at a time, and their answers come in any order:
//
//	frame: length u32 | kind u8 | id u64 | payload
//
// An answer has the id of its question. Its kind is answerOK, or answerError with the error's text.
// Two nodes keep two links, one for the questions of each.
//
// Nodes of two versions talk to each other during an upgrade. So the numbers of the kinds stay as
// they are, and so does the order of the fields. A new kind of question comes after the last one.
const (
	askPropose            byte = iota + 1 // batch -> replies: see appendBatch, appendProposed
	askRead                               // limit, calls -> replies
	askReadIndex                          // -> index, now
	askTerm                               // -> term
	askLogState                           // -> log state: term, last term, last index, applied, campaigning, unfit
	askFinalLog                           // boot of a dead process -> log state, with all that the process has sent
	askSilent                             // leader, term -> log state, if the leader is silent
	askRegistered                         // node id -> incarnation, nonce
	askRegister                           // node id, nonce, incarnation to replace -> nothing
	askJoin                               // hello -> cluster id
	askPromise                            // node id -> whether the promise is given
	askCampaign                           // leader that is gone, term -> whether the node stands for election
	askLead                               // node id -> nothing, once that node has been given leadership
	askForget                             // node id -> nothing, once that node is no member
	askDisk                               // -> full, stalled, microseconds of a typical write, term if the node leads
	askLogAfterProbe                      // -> log state, once a write has reached the disk
	askBroadcast                          // message for the listener -> the listener's answer
	askDigest                             // index of a check entry -> digest
	askVerdict                            // check -> nothing
	askClock                              // -> the node's own clock
	askUsers                              // -> index | lines of ACL LIST as of this index
	askBroadcasts                         // messages for the listener -> the listener's answer to each
	askForgetAgent                        // name of an agent -> nothing
	askNumberedBroadcasts                 // positions and messages for the listener -> the listener's answer to each
	askServed                             // answer to a client that has waited: incarnation, number, reply -> nothing
	askListening                          // -> incarnations whose clients would hear such an answer here
)

const (
	// The kinds of answers have fixed numbers. Questions may use the same ones: no frame can be both.
	answerOK    byte = 21
	answerError byte = 22

	frameHeader   = 4 + 1 + 8
	maxFrameBytes = 1 << 30
)

var errLinkDown = errors.New("the link broke before the answer came")

// link is the side that asks.
type link struct {
	conn net.Conn
	peer hello // what the other side has said of itself

	entries entrySender

	mu      sync.Mutex
	next    uint64
	pending map[uint64]func(answer []byte, err error) // nil once the link is down
}

// newLink takes over a connection on which hellos have been exchanged. The caller has to call run.
func newLink(conn *busConn, peer hello) *link {
	conn.queue.start()
	l := &link{conn: conn, peer: peer, pending: map[uint64]func([]byte, error){}}
	if peer.Version < entriesConnSince {
		l.entries.close()
	}
	return l
}

// ask sends a question. then is called once, with the answer or with the reason why there is none.
// That may be in another goroutine, or before ask returns. then must not block.
func (l *link) ask(kind byte, payload []byte, then func(answer []byte, err error)) {
	l.mu.Lock()
	if l.pending == nil {
		l.mu.Unlock()
		then(nil, errLinkDown)
		return
	}
	l.next++
	id := l.next
	l.pending[id] = then
	l.mu.Unlock()

	sendFrame(l.conn, kind, id, payload) // if this fails, run ends, and then all pending questions fail
}

// call is ask for a goroutine that waits, at most for timeout.
func (l *link) call(kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	type result struct {
		answer []byte
		err    error
	}
	done := make(chan result, 1)
	l.ask(kind, payload, func(answer []byte, err error) { done <- result{answer, err} })
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case r := <-done:
		return r.answer, r.err
	case <-timer.C:
		return nil, fmt.Errorf("no answer from %s within %v", l.peer.NodeID, timeout)
	}
}

// run reads answers until the link breaks. Then all pending questions fail, and run returns the
// reason.
func (l *link) run() error {
	reader := bufio.NewReaderSize(l.conn, 64<<10)
	var err error
	for {
		var kind byte
		var id uint64
		var payload []byte
		if kind, id, payload, err = readFrame(reader, nil, maxAnswerBytes); err != nil {
			break
		}
		l.mu.Lock()
		then := l.pending[id]
		delete(l.pending, id)
		l.mu.Unlock()
		if then == nil {
			continue
		}
		switch {
		case kind == answerOK:
			then(payload, nil)
		case string(payload) == errNotLeader.Error():
			then(nil, errNotLeader)
		case string(payload) == ErrDiskFull.Error():
			then(nil, ErrDiskFull)
		default:
			then(nil, &refusal{text: string(payload)})
		}
	}
	l.close()
	l.mu.Lock()
	pending := l.pending
	l.pending = nil
	l.mu.Unlock()
	for _, then := range pending {
		then(nil, errLinkDown)
	}
	return err
}

func (l *link) close() {
	l.conn.Close()
	l.entries.close()
}

// address returns where the link leads: the address behind the node's name when it was dialled.
func (l *link) address() string { return l.conn.RemoteAddr().String() }

// inboundLink is the side that answers.
type inboundLink struct {
	conn  net.Conn
	peer  hello
	inbox inbox
}

func (a *inboundLink) answer(id uint64, payload []byte, err error) {
	kind := answerOK
	if err != nil {
		kind = answerError
		payload = []byte(err.Error())
		if errors.Is(err, errNotLeader) {
			payload = []byte(errNotLeader.Error())
		}
	}
	sendFrame(a.conn, kind, id, payload)
}

// serve reads questions and hands them to handle until the link breaks. handle must not block. It
// may answer later.
func (a *inboundLink) serve(handle func(kind byte, id uint64, payload []byte)) error {
	reader := bufio.NewReaderSize(a.conn, 64<<10)
	for {
		kind, id, payload, err := readFrame(reader, nil, maxQuestionBytes)
		if err != nil {
			return err
		}
		handle(kind, id, payload)
	}
}

// sendFrame does not wait: see queuedConn. If it fails, the goroutine that reads from the connection
// notices.
func sendFrame(conn net.Conn, kind byte, id uint64, payload []byte) {
	buf, _ := frameBuffers.Get().(*[]byte)
	if buf == nil {
		buf = new([]byte)
	}
	frame := appendFrame(slices.Grow((*buf)[:0], frameHeader+len(payload)), kind, id, payload)
	conn.Write(frame)
	if cap(frame) <= maxSpareBytes {
		*buf = frame
		frameBuffers.Put(buf)
	}
}

// Large messages are most of what a busy node allocates. So their memory is used again.
var frameBuffers sync.Pool // of *[]byte

const maxSpareBytes = 2 << 20

func appendFrame(buf []byte, kind byte, id uint64, payload []byte) []byte {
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

// maxQuestionBytes and maxAnswerBytes bound the payload of each kind of frame.
func maxQuestionBytes(kind byte) uint32 {
	switch kind {
	case askPropose, askRead, askBroadcast, askBroadcasts, askNumberedBroadcasts: // what clients send
		return maxFrameBytes
	}
	return 1 << 20
}

func maxAnswerBytes(byte) uint32 { return maxFrameBytes }

// readFrame puts the payload into memory if it fits there.
func readFrame(r *bufio.Reader, memory []byte, most func(kind byte) uint32) (kind byte, id uint64, payload []byte, err error) {
	var header [frameHeader]byte
	if _, err = io.ReadFull(r, header[:]); err != nil {
		return 0, 0, nil, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > most(header[4]) {
		return 0, 0, nil, fmt.Errorf("frame of kind %d with %d bytes", header[4], size)
	}
	payload, err = readPayload(r, memory, int(size))
	return header[4], binary.BigEndian.Uint64(header[5:]), payload, err
}
