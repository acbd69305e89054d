package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/resp"
)

// upstream is the keyspace as one user sees it: the source's until the switch, and then the cluster's. Commands about the
// cluster always go there.
type upstream struct {
	resp.Upstream
	relay *Relay
}

// Wrap puts the relay in front of a user's view of the cluster. Equal arguments give equal results.
func (r *Relay) Wrap(cluster resp.Upstream) resp.Upstream { return upstream{cluster, r} }

func (u upstream) Login(ctx context.Context, name, password string) (resp.Upstream, error) {
	other, err := u.Upstream.Login(ctx, name, password)
	if err == nil {
		u.relay.countLogin(other, 1)
	}
	return u.relay.Wrap(other), err
}

func (u upstream) Leave() {
	u.relay.countLogin(u.Upstream, -1)
	u.Upstream.Leave()
}

func (u upstream) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	replies, err := u.write(ctx, group)
	if errors.Is(err, errSwitched) {
		return u.Upstream.Write(ctx, group, limit)
	}
	return replies, err
}

func (u upstream) write(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	first := group[0] // WATCH, UNWATCH and EXEC come alone
	switch {
	case first.Stage.Number != 0 && !u.relay.switched.Load():
		return nil, fsm.NewError("ERR", "the transaction is too large for an agent that passes commands on to another server")
	case first.Watch != 0:
		return one(u.relay.exec(ctx, first))
	case isCommand(first, "WATCH"):
		if denial := u.denial(ctx, first); denial != nil {
			return one(denial, nil)
		}
		return one(u.relay.watch(ctx, watchNumber(first), first.Calls[0]))
	case isCommand(first, "UNWATCH"):
		return one(u.relay.unwatch(ctx, watchNumber(first)))
	case u.relay.switched.Load():
		return nil, errSwitched
	}
	for i, request := range group {
		if denial := u.denial(ctx, request); denial != nil && i == 0 {
			return rejected(group[:1], denial), nil
		} else if denial != nil {
			group = group[:i]
			break
		}
	}
	replies, err := u.relay.run(ctx, group)
	for i, reply := range replies {
		if isCommand(group[i], "SCRIPT") && strings.EqualFold(string(group[i].Calls[0].Args[1]), "LOAD") && !reply.IsError() {
			load := []fsm.Request{{Calls: []fsm.Call{{Args: respconn.Args("SCRIPT", "LOAD", string(group[i].Calls[0].Args[2]))}}}}
			u.relay.running.Go(func() { u.Upstream.Write(u.relay.ctx, load, 0) }) // if that fails, the client gets NOSCRIPT later
		}
	}
	return replies, err
}

func one(reply fsm.Reply, err error) ([]fsm.Reply, error) {
	if err != nil {
		return nil, err
	}
	return []fsm.Reply{reply}, nil
}

func isCommand(r fsm.Request, name string) bool {
	return !r.Multi && strings.EqualFold(string(r.Calls[0].Args[0]), name)
}

func watchNumber(r fsm.Request) uint64 {
	number, _ := strconv.ParseUint(string(r.Calls[0].Args[1]), 10, 64)
	return number
}

var errLoginRevoked = fsm.NewError("NOAUTH", "the cluster refuses this connection's user or password")

// denial checks a request as a node would. resp has checked the commands of a transaction when it queued them.
func (u upstream) denial(ctx context.Context, request fsm.Request) fsm.Reply {
	switch {
	case u.relay.switched.Load():
		return nil
	case !u.LoggedIn():
		return fsm.ErrorReply(errLoginRevoked)
	case request.Multi:
		return nil
	}
	args := request.Calls[0].Args
	cmd, err := fsm.Lookup(args)
	if err != nil {
		return fsm.ErrorReply(err)
	}
	if cmd.Name == "WATCH" { // it has the client's number, and no row with keys
		args = append(respconn.Args("EXISTS"), args[2:]...)
		cmd, _ = fsm.Lookup(args)
	}
	check := func() *fsm.Denial {
		if user := u.Users().Get(u.UserName()); user != nil {
			return user.Check(cmd, args)
		}
		return &fsm.Denial{Reason: "command", Object: cmd.FullName()}
	}
	denial := check()
	if denial != nil && u.LearnRights(ctx) == nil {
		denial = check()
	}
	if denial == nil {
		return nil
	}
	return fsm.ErrorReply(denial)
}

func requestsOf(calls []fsm.Call) []fsm.Request {
	group := make([]fsm.Request, len(calls))
	for i := range calls {
		group[i].Calls = calls[i : i+1]
	}
	return group
}

func (u upstream) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.read(ctx, calls, limit, u.Upstream.Read)
}

func (u upstream) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.read(ctx, calls, limit, u.Upstream.ReadLocal)
}

func (u upstream) read(ctx context.Context, calls []fsm.Call, limit int, atCluster func(context.Context, []fsm.Call, int) ([]fsm.Reply, error)) (replies []fsm.Reply, err error) {
	switch {
	case u.relay.switched.Load():
		err = errSwitched
	case string(calls[0].Args[0]) == "XAWAIT":
		calls = []fsm.Call{{DB: calls[0].DB, Args: slices.Clone(calls[0].Args)}}
		replies, err = one(u.awaitEntries(ctx, calls[0]))
	case limit == math.MaxInt: // a transaction, which needs all replies from one state
		if replies, err = u.write(ctx, []fsm.Request{{Calls: calls, Multi: true}}); err == nil && replies[0].IsError() {
			err = fsm.NewError(respconn.Refusal(replies[0]))
		} else if err == nil {
			replies = respconn.Elements(replies[0])
		}
	default:
		replies, err = u.write(ctx, requestsOf(calls))
	}
	if errors.Is(err, errSwitched) {
		return atCluster(ctx, calls, limit)
	}
	return replies, err
}

// blockInterval is how often a blocked client asks the source. It cannot block there, where no hold would stop it.
const blockInterval = 50 * time.Millisecond

// poll repeats a blocking command, which does not block in a transaction, until it has a result or its time is over.
func (u upstream) poll(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	wait, _ := fsm.WaitingTime(call.Args) // the source names the error
	for since := time.Now(); ; sleep(ctx, blockInterval) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		replies, err := u.write(ctx, requestsOf([]fsm.Call{call}))
		switch {
		case err != nil:
			return nil, err
		case !respconn.IsNull(replies[0]):
			return replies[0], nil
		case wait > 0 && time.Since(since).Milliseconds() >= int64(wait):
			return nil, resp.ErrTimeIsUp
		}
	}
}

func (u upstream) Await(ctx context.Context, number uint64, call fsm.Call) (fsm.Reply, error) {
	reply, err := u.poll(ctx, call)
	if errors.Is(err, errSwitched) {
		return u.Upstream.Await(ctx, number, call)
	}
	return reply, err
}

// awaitEntries runs an XREAD with BLOCK. It replaces each id $ in the call, so that no entry between two polls, or between the last one
// and the switch, is missed.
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
		last, err := u.relay.run(ctx, requestsOf([]fsm.Call{{DB: call.DB, Args: respconn.Args("XREVRANGE", string(key), "+", "-", "COUNT", "1")}}))
		if err != nil {
			return nil, err
		} else if last[0].IsError() {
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
	streams := respconn.Elements(reply) // of RESP2; for resp, an array means that there are no entries
	reply = fmt.Appendf(nil, "&%d\r\n", len(streams))
	for _, stream := range streams {
		reply = append(reply, stream[bytes.IndexByte(stream, '\n')+1:]...)
	}
	return reply, nil
}

func (u upstream) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	replies, err := u.relay.run(ctx, requestsOf(calls))
	if errors.Is(err, errSwitched) {
		return u.Upstream.Publish(ctx, calls)
	}
	return replies, err
}
