package agent

import (
	"context"
	"encoding/binary"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

const (
	readLanes    = 2
	maxReadBytes = 4 << 20 // of the replies to one message of several clients
)

// Read runs commands at a node. They all see the same state. It states no fates for quick reads, which include no script.
func (u *User) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	replies, _, err := u.ReadIndexed(ctx, calls, limit)
	return replies, err
}

// ReadIndexed is Read, and also returns the index of the state that the commands have seen, or 0 if that is unknown.
func (u *User) ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error) {
	scope := fsm.ScopeOf(limit)
	if scope.Transaction || scope.Bytes > maxReadBytes || isSlow(calls) || fsm.HasNoTouch(calls) {
		got, err := u.readAlone(ctx, calls, scope, false)
		return got.replies, got.index, err
	}
	calls = u.agent.fittingCalls(calls)
	got, _, err := u.reads.do(ctx, len(calls), encodeCalls(calls))
	return got.replies, got.index, err
}

// ReadLocal runs commands on the node's own copy, which may be out of date.
func (u *User) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	got, err := u.readAlone(ctx, calls, fsm.ScopeOf(limit), true)
	return got.replies, err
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
func (u *User) readAlone(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope, local bool) (outcome, error) {
	if !scope.Transaction {
		calls = u.agent.fittingCalls(calls)
	}
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	e := wire.Encoder{Buf: encodeCalls(calls)}
	fsm.AppendNoTouch(&e, calls)
	got, fates, err := u.askForReplies(ctx, "READ", readMessage(local, scope, len(calls), e.Buf))
	fates.Tell(calls)
	return got, err
}

func (u *User) sendReads(ctx context.Context, count int, encoded []byte) (outcome, error) {
	got, _, err := u.askForReplies(ctx, "READ", readMessage(false, fsm.ReadScope{Bytes: maxReadBytes}, count, encoded))
	return got, err
}

func readMessage(local bool, scope fsm.ReadScope, count int, encoded []byte) []byte {
	e := wire.Encoder{Buf: make([]byte, 0, 32+len(encoded))}
	e.Bool(local)
	e.Uint(uint64(scope.Limit()))
	e.Uint(uint64(count))
	return append(e.Buf, encoded...)
}

// askForReplies sends a message that changes nothing. It asks until ctx ends, because a node that sees no majority may give up
// sooner than this agent, or than another node. Full disks are the same at every node. The answer is replies | [fates | index].
func (u *User) askForReplies(ctx context.Context, kind string, message []byte) (got outcome, fates fsm.Fates, err error) {
	var answer []byte
	exchange := question(kind, message, &answer)
	_, err = u.retry(ctx, u.take, exchange)
	for errcode.Has(err, "CLUSTERDOWN") && !base.IsUnstorable(err) && u.ctx.Err() == nil {
		ctxtime.Sleep(ctx, 2*time.Millisecond)
		if ctx.Err() != nil {
			break
		}
		_, err = u.retry(ctx, u.take, exchange)
	}
	if err != nil {
		return got, nil, err
	}
	d := wire.Decoder{Buf: answer}
	got.replies, err = decodeReplies(&d, 1)
	fates = fsm.ReadFates(&d)
	if d.Left() > 0 {
		got.index = d.Uint()
	}
	return got, fates, err
}

// decodeReplies fails if there are fewer replies than least.
func decodeReplies(d *wire.Decoder, least int) ([]fsm.Reply, error) {
	replies := fsm.ReadReplies(d)
	if d.Err != nil || len(replies) < least {
		return nil, wire.ErrMalformed
	}
	return replies, nil
}
