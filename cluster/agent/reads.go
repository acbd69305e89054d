package agent

import (
	"context"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

const maxReadBytes = 4 << 20 // limit on the bytes of the replies to an AGENT READ message that several clients share

// Read runs read-only commands at a node, where they all see the same state. It batches fast reads with those of other
// clients, and reports no outcome (fsm.Fate) for them, which only scripts would need.
func (u *User) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	replies, _, err := u.ReadIndexed(ctx, calls, limit)
	return replies, err
}

// ReadIndexed is Read, and also returns the log index of the state that the commands have seen, or 0 if that is
// unknown.
func (u *User) ReadIndexed(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, uint64, error) {
	scope := fsm.ScopeOf(limit)
	if scope.Transaction || scope.Bytes > maxReadBytes || isSlow(calls) || fsm.HasNoTouch(calls) {
		got, err := u.readAlone(ctx, calls, scope, false)
		return got.replies, got.index, err
	}
	calls = u.agent.fittingCalls(calls)
	got, _, err := u.reads.do(ctx, len(calls), agentproto.ReadPart(calls))
	return got.replies, got.index, err
}

// ReadLocal runs read-only commands on the node's own copy of the keyspace, which may be stale.
func (u *User) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	got, err := u.readAlone(ctx, calls, fsm.ScopeOf(limit), true)
	return got.replies, err
}

// isSlow reports whether any call may take long, so that other clients' reads should not wait in the same message.
func isSlow(calls []fsm.Call) bool {
	if fsm.IsLargeRead(calls) {
		return true
	}
	for _, call := range calls {
		if command, err := fsm.Lookup(call.Args); err != nil || !command.IsBrief(call.Args) {
			return true
		}
	}
	return false
}

// readAlone sends one client's reads in a message of their own. If local is set, the node reads its own copy of the
// keyspace, which may be stale.
func (u *User) readAlone(ctx context.Context, calls []fsm.Call, scope fsm.ReadScope, local bool) (batchResult, error) {
	if !scope.Transaction {
		calls = u.agent.fittingCalls(calls)
	}
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	got, outcomes, err := u.askRead(ctx, agentproto.Read{Local: local, Scope: scope, Calls: calls}.Encode())
	outcomes.Tell(calls)
	if err == errNoAnswer && fsm.IsLargeRead(calls) {
		return got, errLargeRead
	}
	return got, err
}

func (u *User) sendReads(ctx context.Context, count int, encoded []byte) (batchResult, error) {
	got, _, err := u.askRead(ctx, agentproto.Read{Scope: fsm.ReadScope{Bytes: maxReadBytes}}.EncodeParts(count, encoded))
	return got, err
}

func (u *User) askRead(ctx context.Context, message []byte) (batchResult, fsm.Fates, error) {
	answer, err := u.askUntilServed(ctx, agentproto.NameRead, message)
	if err != nil {
		return batchResult{}, nil, err
	}
	got, err := agentproto.DecodeReadAnswer(answer)
	return batchResult{got.Replies, got.Index}, got.Outcomes, err
}

// askUntilServed sends a request that changes nothing. It repeats the request after CLUSTERDOWN until ctx ends, because
// a node without a quorum may give up sooner than this agent or another node would. It does not repeat after an error
// about full disks, which every node would return.
func (u *User) askUntilServed(ctx context.Context, kind string, message []byte) (answer []byte, err error) {
	exchange := exchangeOf(kind, message, &answer)
	_, err = u.retry(ctx, u.take, exchange)
	pause := backoff(2 * time.Millisecond)
	for errcode.Has(err, "CLUSTERDOWN") && !base.IsUnstorable(err) && u.ctx.Err() == nil {
		if n, _ := u.agent.nodes.state(); n != nil {
			pause.wait(ctx, n)
		}
		if ctx.Err() != nil {
			break
		}
		_, err = u.retry(ctx, u.take, exchange)
	}
	return answer, err
}
