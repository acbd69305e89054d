package agent

import (
	"context"
	"encoding/binary"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const (
	readLanes    = 2
	maxReadBytes = 4 << 20 // of the replies to one message of several clients
)

// Read runs commands at a node. They all see the same state. It states no fates for quick reads, which include no script.
func (u *User) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	scope := fsm.ScopeOf(limit)
	if scope.Transaction || scope.Bytes > maxReadBytes || isSlow(calls) || fsm.HasNoTouch(calls) {
		return u.readAlone(ctx, calls, scope, false)
	}
	calls = u.agent.fittingCalls(calls)
	replies, _, err := u.reads.do(ctx, len(calls), encodeCalls(calls))
	return replies, err
}

// ReadLocal runs commands on the node's own copy, which may be out of date.
func (u *User) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.readAlone(ctx, calls, fsm.ScopeOf(limit), true)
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
func (u *User) readAlone(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope, local bool) ([]fsm.Reply, error) {
	if !scope.Transaction {
		calls = u.agent.fittingCalls(calls)
	}
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	e := wire.Encoder{Buf: encodeCalls(calls)}
	fsm.AppendNoTouch(&e, calls)
	replies, rest, err := u.askForReplies(ctx, "READ", readMessage(local, scope, len(calls), e.Buf))
	fsm.ReadFates(&rest).Tell(calls)
	return replies, err
}

func (u *User) sendReads(ctx context.Context, count int, encoded []byte) ([]fsm.Reply, error) {
	replies, _, err := u.askForReplies(ctx, "READ", readMessage(false, fsm.ReadScope{Bytes: maxReadBytes}, count, encoded))
	return replies, err
}

func readMessage(local bool, scope fsm.ReadScope, count int, encoded []byte) []byte {
	e := wire.Encoder{Buf: make([]byte, 0, 32+len(encoded))}
	e.Bool(local)
	e.Uint(uint64(scope.Limit()))
	e.Uint(uint64(count))
	return append(e.Buf, encoded...)
}

// askForReplies sends a message that changes nothing. It asks until ctx ends, because a node that sees no majority may give up
// sooner than this agent, or than another node. Full disks are the same at every node. rest is what follows the replies.
func (u *User) askForReplies(ctx context.Context, kind string, message []byte) (replies []fsm.Reply, rest wire.Decoder, err error) {
	var answer []byte
	exchange := question(kind, message, &answer)
	_, err = u.retry(ctx, u.take, exchange)
	for hasCode(err, "CLUSTERDOWN") && err != outbox.ErrDiskFull && u.ctx.Err() == nil {
		sleep(ctx, 2*time.Millisecond)
		if ctx.Err() != nil {
			break
		}
		_, err = u.retry(ctx, u.take, exchange)
	}
	if err != nil {
		return nil, rest, err
	}
	rest.Buf = answer
	replies, err = decodeReplies(&rest, 1)
	return replies, rest, err
}

// decodeReplies fails if there are fewer replies than least.
func decodeReplies(d *wire.Decoder, least int) ([]fsm.Reply, error) {
	replies := fsm.ReadReplies(d)
	if d.Err != nil || len(replies) < least {
		return nil, wire.ErrMalformed
	}
	return replies, nil
}
