package agent

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const (
	readLanes    = 2
	maxReadBytes = 4 << 20 // of the replies to one message of several clients
)

// Read runs commands at a node. They all see the same state.
func (u *User) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	if limit > maxReadBytes || isSlow(calls) || fsm.HasNoTouch(calls) {
		return u.readAlone(ctx, calls, limit, false)
	}
	calls = u.agent.fittingCalls(calls)
	replies, _, err := u.reads.do(ctx, len(calls), encodeCalls(calls))
	return replies, err
}

// ReadLocal runs commands on the node's own copy, which may be out of date.
func (u *User) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.readAlone(ctx, calls, limit, true)
}

// isSlow reports whether other reads should not have to wait for these.
func isSlow(calls []fsm.Call) bool {
	for _, call := range calls {
		if command, err := fsm.Lookup(call.Args); err != nil || command.Flags&fsm.Fast == 0 {
			return true
		}
	}
	return false
}

// encodeCalls is fsm.AppendCalls without the count, so that the calls of several clients can be joined.
func encodeCalls(calls []fsm.Call) []byte {
	e := wire.Encoder{Buf: make([]byte, 0, 64*len(calls))}
	fsm.AppendCalls(&e, calls)
	_, header := binary.Uvarint(e.Buf)
	return e.Buf[header:]
}

// readAlone sends reads in a message of their own.
func (u *User) readAlone(ctx context.Context, calls []fsm.Call, limit int, local bool) ([]fsm.Reply, error) {
	if limit < math.MaxInt { // a transaction needs all its replies
		calls = u.agent.fittingCalls(calls)
	}
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	e := wire.Encoder{Buf: encodeCalls(calls)}
	fsm.AppendNoTouch(&e, calls)
	return u.read(ctx, local, limit, len(calls), e.Buf)
}

func (u *User) sendReads(ctx context.Context, count int, encoded []byte) ([]fsm.Reply, error) {
	return u.read(ctx, false, maxReadBytes, count, encoded)
}

func (u *User) read(ctx context.Context, local bool, limit, count int, encoded []byte) ([]fsm.Reply, error) {
	e := wire.Encoder{Buf: make([]byte, 0, 32+len(encoded))}
	e.Bool(local)
	e.Uint(uint64(limit))
	e.Uint(uint64(count))
	return u.askForReplies(ctx, "READ", append(e.Buf, encoded...))
}

// askForReplies sends a message that changes nothing. It asks until ctx ends, because a node that sees no majority may give up
// sooner than this agent, or than another node. Full disks are the same at every node.
func (u *User) askForReplies(ctx context.Context, kind string, message []byte) ([]fsm.Reply, error) {
	var answer []byte
	exchange := question(kind, message, &answer)
	_, err := u.retry(ctx, u.take, exchange)
	for hasCode(err, "CLUSTERDOWN") && err != outbox.ErrDiskFull && u.ctx.Err() == nil {
		sleep(ctx, 2*time.Millisecond)
		if ctx.Err() != nil {
			break
		}
		_, err = u.retry(ctx, u.take, exchange)
	}
	if err != nil {
		return nil, err
	}
	return decodeReplies(answer, 1)
}

// decodeReplies fails if there are fewer replies than least.
func decodeReplies(answer []byte, least int) ([]fsm.Reply, error) {
	d := wire.Decoder{Buf: answer}
	replies := fsm.ReadReplies(&d)
	if d.Err != nil || len(replies) < least {
		return nil, wire.ErrMalformed
	}
	return replies, nil
}
