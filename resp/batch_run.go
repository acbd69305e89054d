package resp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/internal/routes"
)

// replyMemories pools the memory for replies among all connections, so that an idle connection holds none.
var replyMemories = sync.Pool{New: func() any { return new(fsm.ReplyMemory) }}

// runBatch starts the current command batch, and returns when it and all in-flight batches have been answered, in
// order.
func (c *conn) runBatch() {
	c.startBatch()
	c.drainInflight()
}

// runInParts runs and answers the unanswered commands of a batch synchronously. CLIENT PAUSE, admission and long
// replies may split the commands into parts, which run one after the other.
func (c *conn) runInParts(b *batch) {
	endTracking := c.track(b.rows, b.calls)
	defer endTracking()
	memory := replyMemories.Get().(*fsm.ReplyMemory)
	defer replyMemories.Put(memory)
	memory.Reset()
	for i := range b.calls {
		b.calls[i].Memory = memory
	}
	if slices.ContainsFunc(b.rows, (*row).isAudited) {
		c.beginAudited()
		defer c.endAudited()
	}
	group := b.requests()
	for b.replied < len(b.rows) && !c.isClosing() { // once the connection is closing, nobody would see further replies
		part, ok := c.waitForPause(b.rows[b.replied:], group[b.replied:])
		if !ok {
			c.closeAfterReply()
			break
		}
		if c.answerLocalTouches(b, part) {
			continue
		}
		part = part[:min(len(part), c.throttle.maxCommands(b))]
		release := c.subs.holdMessages()
		start := time.Now()
		replies, err := c.callWithPermit(b, part)
		if b.jobs {
			c.auditing.beforeJobs = slices.Clone(replies)
			b.awaitJobs(c.ctx, replies, c.writeRequest)
		}
		c.awaitInvalidations(part...)
		c.answerBatch(b, len(part), replies, err, time.Since(start))
		release()
	}
}

// callWithPermit obtains a permit from admission control, and then calls callStore within the commands' commit timeout.
func (c *conn) callWithPermit(b *batch, part []fsm.Request) ([]fsm.Reply, error) {
	permit, err := c.takePermit(len(part), min(b.slow, len(part)), b.bytes*len(part)/len(b.rows), hasWrite(part))
	if err != nil {
		return nil, err
	}
	defer permit.release()
	done := c.throttle.noteSends(&part[0], b.slow)
	defer done()
	kind := forReply
	if hasWrite(part) && !b.publishes() {
		kind = forWrite
	}
	defer c.waits.end(kind)
	return c.callStore(c.waits.begin(kind), b, part)
}

// waitForPause waits until CLIENT PAUSE lets the first request of group run, and returns the prefix of group that may
// run now. Without a pause that is the whole group. During one, reads and writes do not run together, because the pause
// may be for writes only. ok is false if the connection is closed meanwhile.
func (c *conn) waitForPause(rows []*row, group []fsm.Request) (part []fsm.Request, ok bool) {
	if !c.server.pause.on.Load() {
		return group, true
	}
	write := c.server.pause.countsAsWrite(rows[0], group[0].Calls[0].Args)
	n := 1
	for n < len(group) && c.server.pause.countsAsWrite(rows[n], group[n].Calls[0].Args) == write {
		n++
	}
	if c.out.flush() != nil { // send the earlier replies first, because the wait may be long
		return nil, false
	}
	ok = c.server.pause.wait(c.ctx, write)
	return group[:n], ok && !c.isReset()
}

// answerBatch sends replies to the next unanswered commands of a batch, and updates the statistics. If err is not nil,
// it answers the next n commands with that error instead. took is the time that the commands took together.
func (c *conn) answerBatch(b *batch, n int, replies []fsm.Reply, err error, took time.Duration) {
	if err == nil && len(replies) == 0 {
		err = errNoReply
	}
	if err != nil {
		replies = slices.Repeat([]fsm.Reply{errorReply(err)}, n)
	}
	c.throttle.noteReplies(replies...)
	if c.env.admission != nil && len(c.out.buf)+int(replyBytes(replies)) >= outputChunk {
		replies = copyReplies(replies)
		release := c.holdReplies(b, replies)
		defer release()
	}
	first := b.replied
	rows, calls := b.rows[first:first+len(replies)], b.calls[first:first+len(replies)]
	took /= time.Duration(len(replies)) // the time of a single command is not known, so each gets an equal share
	for i := 0; i < len(replies); {
		row := rows[i]
		var ran, rejected, failed int64
		for ; i < len(replies) && rows[i] == row; i++ {
			reply := replies[i]
			if len(reply) == 0 {
				reply = errorReply(errNoReply)
			}
			switch {
			case row.isRefused(reply):
				rejected++
			case reply.IsError():
				failed++
				fallthrough
			default:
				ran++
			}
			if row.isAudited() {
				c.auditAnswered(row, calls[i], c.auditing.inBatch(i, reply))
			}
			c.out.send(reply)
			b.replied++
			c.answerEarly(b)
		}
		row.stats.rejected.Add(rejected)
		if ran > 0 {
			row.stats.add(ran, failed, took)
		}
	}
	c.server.stats.commands.Add(int64(len(replies)))
	c.observe(rows, calls, took)
}

// holdReplies accounts for the memory of a batch's replies at an agent. The caller calls release once the replies are
// written to the client, which can take long if the client does not read. Meanwhile the replies and their commands
// count as the client's backlog, and make the next command batches of all clients smaller.
func (c *conn) holdReplies(b *batch, replies []fsm.Reply) (release func()) {
	// Cap the bytes that count against the client's backlog, so that a single huge reply leaves room for the commands
	// behind it.
	unread := min(replyBytes(replies), readBudget)
	held := int(unread) + len(b.rows)*commandCost
	c.env.admission.unread.Add(unread)
	c.account.Charge(held)
	return func() {
		c.env.admission.unread.Add(-unread)
		c.account.Charge(-held)
	}
}

// copyReplies copies replies out of the node's message that they arrived in, which also has other clients' replies.
// Without the copy, a client that does not read would keep that whole message in memory.
func copyReplies(replies []fsm.Reply) []fsm.Reply {
	own := slices.Clone(replies)
	for i, reply := range own {
		if len(reply) < readBudget/2 { // copy only short replies: a long one is much of the node's message, so a copy would save little
			own[i] = bytes.Clone(reply)
		}
	}
	return own
}

// isRefused reports whether a reply says that the command did not run because maxmemory was reached.
func (r *row) isRefused(reply fsm.Reply) bool {
	return r.Flags&fsm.DenyOOM != 0 && bytes.HasPrefix(reply, []byte("-OOM "))
}

// answerEarly sends the replies of commands that ran ahead of the batch (see earlyReply), if those commands preceded
// the batch's next unanswered command in the pipeline.
func (c *conn) answerEarly(b *batch) {
	for len(b.early) > 0 && b.early[0].after == b.replied {
		c.out.send(b.early[0].reply)
		b.early[0] = earlyReply{} // drop the reference to the sent reply, because batch.reset cannot clear an element that is sliced off
		b.early = b.early[1:]
	}
}

var errNoReply = errors.New("internal error: a command got no reply")

// callStore passes group, the next unanswered requests of a batch, to the Store. Unless it fails, it returns the
// replies to a prefix of group, at least one. It returns fewer if they are long, because replies stay in memory until
// they are written, and a thousand GETs of a megabyte each would take a gigabyte.
func (c *conn) callStore(ctx context.Context, b *batch, group []fsm.Request) ([]fsm.Reply, error) {
	calls := b.calls[b.replied:][:len(group)]
	if b.publishes() {
		return c.publish(ctx, calls)
	}
	use, sent := c.server.grants.BeginPipeline((*grantee)(c), group)
	if use.Rewrites() {
		calls = callsOf(sent)
	}
	replies, err := c.readOrWrite(ctx, sent, calls)
	replies, local := use.EndPipeline(replies)
	if local > 0 {
		c.server.stats.countLocalTouches(local)
	}
	answered := len(replies) - local
	c.server.stats.routes.Add(routes.Batch, answered, answered)
	return replies, err
}

func callsOf(group []fsm.Request) []fsm.Call {
	calls := make([]fsm.Call, len(group))
	for i, r := range group {
		calls[i] = r.Calls[0]
	}
	return calls
}

// readOrWrite passes a group to the Store: as a write if any request writes, and otherwise as a read. calls has the
// command of each request.
func (c *conn) readOrWrite(ctx context.Context, group []fsm.Request, calls []fsm.Call) ([]fsm.Reply, error) {
	if !hasWrite(group) {
		return c.read(ctx, calls, c.server.cfg.GroupBytes)
	}
	replies, err := c.writeGroup(ctx, group)
	if errcode.Has(err, "CLUSTERDOWN") {
		return c.readRefused(ctx, group, errorReply(err)), nil
	}
	return replies, err
}

// writeGroup calls Store.Write for the connection. If the write fails because the client has closed its sending side,
// the connection is closed after the reply, so that no later command runs behind the failed write.
func (c *conn) writeGroup(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	c.awaitFilter()
	if c.auditing.running && ctx.Err() == nil {
		var cancel context.CancelFunc
		ctx, cancel = withGrace(ctx)
		defer cancel()
	}
	group = c.subs.recordOwnRequests(group)
	replies, err := c.writeCounting(ctx, group)
	if err != nil && context.Cause(ctx) == io.EOF {
		c.closeAfterReply()
	}
	return replies, err
}

// read calls Store.Read, or Store.ReadLocal if the client has sent READONLY.
func (c *conn) read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if !c.readOnly {
		return c.readLatest(ctx, calls, limit)
	}
	c.awaitFilter()
	return c.login.store.ReadLocal(ctx, calls, limit)
}

// readLatest is conn.read for a read that must be linearizable even after READONLY.
func (c *conn) readLatest(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if r := c.subs.unconfirmedRead(); r != nil {
		if store, tellsIndex := c.login.store.(overlapper); tellsIndex {
			return r.readUnconfirmed(ctx, store, calls, limit)
		}
	}
	c.awaitFilter()
	return c.login.store.Read(ctx, calls, limit)
}

// readRefused answers a group that the Store has refused as a whole, for example because the disks are full. The writes
// get the refusal, but the reads are tried on their own. They get only a second, because the group may already have
// waited for a leader.
func (c *conn) readRefused(ctx context.Context, group []fsm.Request, refusal fsm.Reply) (replies []fsm.Reply) {
	var calls []fsm.Call
	for _, r := range group {
		if r.Read {
			calls = append(calls, r.Calls[0])
		}
	}
	var read []fsm.Reply
	if len(calls) > 0 {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		var err error
		read, err = c.read(ctx, calls, c.server.cfg.GroupBytes)
		if err != nil {
			read = slices.Repeat([]fsm.Reply{errorReply(err)}, len(calls))
		}
	}
	for _, r := range group {
		reply := refusal
		if r.Read {
			if len(read) == 0 {
				break // the read stopped early because its replies were too long
			}
			reply, read = read[0], read[1:]
		}
		replies = append(replies, reply)
	}
	return replies
}

// writeRequest writes a single request outside any command batch, and returns its reply.
func (c *conn) writeRequest(request fsm.Request) (fsm.Reply, error) {
	use := c.server.grants.Begin(request)
	replies, err := c.writeGroup(c.waits.begin(forWrite), []fsm.Request{request})
	use.End()
	c.waits.end(forWrite)
	c.awaitInvalidations(request)
	if err != nil {
		return nil, err
	}
	c.server.stats.routes.Add(routes.Batch, 1, 1)
	return replies[0], nil
}
