package migrate

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
	"holdfast/resp"
)

// blockInterval is how often the Relay polls the source for a blocked client. The client must not block at the source
// itself, because its command could not be stopped there when the migration switches to the cluster.
const blockInterval = 50 * time.Millisecond

// poll emulates a blocking command at the source. It repeats the command in a transaction, where it does not block,
// until it has a result or its timeout has elapsed.
func (u upstream) poll(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	wait, _ := fsm.WaitingTime(call.Args) // an invalid timeout is left for the source to report
	graceful, endGrace := ctxtime.WithEOFGrace(ctx)
	defer endGrace()
	for since := time.Now(); ; {
		replies, err := u.write(graceful, requestsOf([]fsm.Call{call}))
		switch {
		case err != nil:
			return nil, err
		case !respconn.IsNull(replies[0]):
			return replies[0], nil
		case wait > 0 && time.Since(since).Milliseconds() >= int64(wait):
			return nil, resp.ErrTimeIsUp
		}
		if !ctxtime.Sleep(ctx, blockInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

func (u upstream) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	atSource := func(ctx context.Context, _ []fsm.Request) ([]fsm.Reply, error) { return one(u.poll(ctx, call)) }
	atCluster := func(ctx context.Context, _ []fsm.Request) ([]fsm.Reply, error) {
		return one(u.Upstream.Await(ctx, number, call))
	}
	replies, err := u.route(ctx, requestsOf([]fsm.Call{call}), atSource, atCluster)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// awaitEntries runs an XREAD with BLOCK by polling the source. It first replaces each special id "$" in call.Args, in
// place, with the stream's last id, so that no entry is missed between two polls, or between the last poll and the
// migration's switch to the cluster.
func (u upstream) awaitEntries(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	xread := func() [][]byte { return append(respconn.Args("XREAD"), call.Args[1:]...) }
	cmd, _ := fsm.Lookup(xread())
	var keys [][]byte
	cmd.KeysIn(call.Args, func(key []byte, _ fsm.KeyRange) { keys = append(keys, key) })
	for i, key := range keys {
		id := &call.Args[len(call.Args)-len(keys)+i]
		if string(*id) != "$" {
			continue
		}
		readLast := fsm.Call{DB: call.DB, Args: respconn.Args("XREVRANGE", string(key), "+", "-", "COUNT", "1")}
		last, err := u.relay.run(ctx, u, requestsOf([]fsm.Call{readLast}))
		if err != nil {
			return nil, err
		}
		if last[0].IsError() {
			return last[0], nil
		}
		*id = []byte("0-0")
		for _, entry := range respconn.Elements(last[0]) {
			if parts := respconn.Elements(entry); len(parts) > 0 {
				*id = []byte(respconn.Text(parts[0]))
			}
		}
	}
	reply, err := u.poll(ctx, fsm.Call{DB: call.DB, Args: xread()})
	if err != nil || reply[0] != '*' {
		return reply, err
	}
	// Convert XREAD's RESP2 array to a map, because package resp takes an array reply to mean "no entries".
	streams := respconn.Elements(reply)
	reply = fmt.Appendf(nil, "&%d\r\n", len(streams))
	for _, stream := range streams {
		reply = append(reply, stream[bytes.IndexByte(stream, '\n')+1:]...)
	}
	return reply, nil
}
