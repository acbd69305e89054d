package resp

import (
	"net"
	"slices"
	"sync"

	"github.com/tidwall/redcon"

	"holdfast/fsm"
	"holdfast/resp/internal/proto"
)

const outputChunk = 64 << 10 // bytes of collected replies at which they are flushed to the client

// output collects replies in the client's RESP version, and writes them. One goroutine uses it at a time.
//
// It also ensures that the socket has one writer at a time: the pushQueue's goroutine once there is a queue, else an
// agent's keepalive while that runs, else flush.
type output struct {
	env     *environment
	sock    *socket
	profile *profile
	ahead   *readAhead

	buf       []byte // replies that have been neither written nor queued yet
	version   int    // the client's RESP version, 2 or 3; setVersion keeps the queue's copy equal
	mode      replyMode
	queue     *pushQueue // takes all output once the connection can get push messages; nil before startQueue, then constant
	keepalive *keepalive // sends keepalives while a request runs; nil unless an agent has asked for them
}

// send appends a reply to buf, unless CLIENT REPLY has turned replies off.
func (o *output) send(reply fsm.Reply) {
	if reply.IsError() {
		o.env.stats.countError(reply, 1)
	}
	if !o.mode.wanted() {
		return
	}
	if len(reply) > outputChunk {
		if err := o.flush(); err != nil {
			return
		}
		if reply[0] == '$' && o.queue == nil { // write a long bulk string directly: a copy would double the memory that a slow reader holds
			o.buf = reply
			o.flush()
			o.buf = nil
			return
		}
	}
	out, ok := proto.AppendReply(o.buf, reply, o.version)
	if !ok {
		o.env.log.Error("malformed reply", "command", o.profile.lastName(), "bytes", len(reply))
		out = redcon.AppendError(o.buf, "ERR internal error: malformed reply")
	}
	o.buf = out
	if len(o.buf) >= outputChunk {
		o.flush()
	}
}

// push sends a push message, which answers no command, even if CLIENT REPLY has turned replies off.
func (o *output) push(message fsm.Reply) {
	o.buf, _ = proto.AppendReply(o.buf, message, o.version)
	o.flush()
}

// flush writes or queues the replies so far. After an error the connection is closed.
func (o *output) flush() error {
	o.keepalive.stop()
	if err := o.write(o.buf); err != nil {
		o.buf = nil
		return err
	}
	if cap(o.buf) > 2*outputChunk {
		o.buf = nil
	}
	o.buf = o.buf[:0]
	return nil
}

// write passes encoded replies to the queue or the socket, and blocks while the client is too far behind in reading.
func (o *output) write(replies []byte) error {
	if o.queue != nil {
		if o.queue.isLong() {
			o.ahead.during(o.queue.awaitShort)
		}
		o.queue.send(replies)
		return nil
	}
	for chunk := range slices.Chunk(replies, outputChunk) {
		if err := o.sock.send(chunk); err != nil {
			return err
		}
		o.ahead.sent(len(chunk))
	}
	if o.sock.killed.Load() {
		return net.ErrClosed
	}
	return nil
}

// drainReplies waits until the kernel has all replies that were flushed.
func (o *output) drainReplies() {
	if o.queue != nil {
		o.ahead.during(o.queue.drainReplies)
	} else if drained := o.sock.sender.Drained(); drained != nil {
		o.ahead.during(func() { <-drained })
	}
}

// drain waits until the kernel has all flushed replies, and also all queued push messages.
func (o *output) drain() {
	if o.queue != nil {
		o.ahead.during(o.queue.drain)
		return
	}
	o.drainReplies()
}

func (o *output) setVersion(version int) {
	o.version = version
	if o.queue != nil {
		o.queue.setVersion(version)
	}
}

// startKeepalive sends keepalives to an agent until the next flush, if the agent has asked for them.
func (o *output) startKeepalive() {
	if o.queue == nil {
		o.keepalive.start()
	}
}

// startQueue creates the connection's pushQueue, whose goroutine does all writing until close. It may be called only
// once.
func (o *output) startQueue() *pushQueue {
	o.keepalive.stop()
	// Wait for the replies already passed to the socket before creating the queue, because drainReplies then waits only
	// for the queue.
	o.drainReplies()
	o.queue = &pushQueue{env: o.env, sock: o.sock, version: o.version}
	o.queue.changed = sync.NewCond(&o.queue.mu)
	o.env.wg.Go(o.queue.run)
	return o.queue
}

func (o *output) close() {
	if o.queue != nil {
		o.queue.close()
	}
}

// endHold ends one pushQueue.hold, which delays push messages until the replies to the running commands. Ending the
// last hold queues the collected replies and then the delayed messages in one piece, so that a caching client that has
// read the reply to its write has also received the invalidation of that key.
func (o *output) endHold() {
	if last := o.queueHeld(); last {
		o.flush()
	}
}

// queueHeld ends one pushQueue.hold like endHold, but never waits for the client. It reports whether that was the last
// hold.
func (o *output) queueHeld() bool {
	last := o.queue.endHold(o.buf)
	if last {
		o.buf = o.buf[:0]
	}
	return last
}

// replyMode is the mode that CLIENT REPLY has set.
type replyMode uint8

const (
	replyOn replyMode = iota
	replyOff
	replySkip // the next command gets no reply
)

// wanted reports whether the command that has just run gets a reply. It resets replySkip to replyOn.
func (m *replyMode) wanted() bool {
	if *m == replySkip {
		*m = replyOn
		return false
	}
	return *m == replyOn
}
