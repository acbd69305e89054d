package migrate

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
	"holdfast/internal/errcode"
	"holdfast/resp"
)

// upstream is one user's view of the keyspace during a migration. It sends commands on keys to the authoritative side,
// and commands about the cluster itself always to the cluster.
type upstream struct {
	resp.Upstream
	relay *Relay
}

// Wrap returns a resp.Upstream that routes a user's commands through the Relay, given that user's Upstream for the
// cluster. Wrapping the same Upstream twice gives values that compare equal.
func (r *Relay) Wrap(cluster resp.Upstream) resp.Upstream { return upstream{cluster, r} }

// Unwrap returns the user's Upstream for the cluster, through which package resp limits the changed keys that the nodes
// report.
func (u upstream) Unwrap() resp.Upstream { return u.Upstream }

// RelaysToSource reports whether commands on keys go to the source, so that no node can record them in its audit trail.
func (u upstream) RelaysToSource() bool { return !u.relay.isSwitched() }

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

// Setting returns a setting of the cluster, but hides the TOUCH policies that let an agent answer a TTL refresh
// locally. Such an answer needs a grant, which the source does not issue, and only the Relay knows which side is
// authoritative.
func (u upstream) Setting(name string) (string, bool) {
	if name == fsm.LocalTouchSetting {
		return "", false
	}
	return u.Upstream.Setting(name)
}

func (u upstream) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	return u.route(ctx, group, u.write, func(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
		return u.Upstream.Write(ctx, group, limit)
	})
}

// runner runs the first requests of a group, at least one, at either the source or the cluster, and returns their
// replies.
type runner func(context.Context, []fsm.Request) ([]fsm.Reply, error)

// route runs a prefix of the group's requests on the authoritative side, at least one request. It tries atSource, which
// returns errSwitched if the cluster is authoritative, and then atCluster. If the cluster refuses the request with
// fsm.ErrStale, route waits for the end of any hold (the migration's pause of commands) and starts over.
func (u upstream) route(ctx context.Context, group []fsm.Request, atSource, atCluster runner) ([]fsm.Reply, error) {
	for {
		replies, err := atSource(ctx, group)
		if !errors.Is(err, errSwitched) {
			for i := range replies {
				group[i].Fate.Set(fsm.FateAnswered)
			}
			return replies, err
		}
		replies, outcomes, err := u.runAtCluster(ctx, group, atCluster)
		first := slices.Index(outcomes, fsm.FateStale)
		switch {
		case err != nil || first < 0 || group[first].Stage.Number != 0:
			return replies, err
		case !mayRepeat(group[first:], outcomes[first:]):
			return replies, nil
		case first > 0:
			return replies[:first], nil
		case group[0].Watch != 0: // the cluster has refused an EXEC after WATCH as stale: abort it, as if a watched key had changed
			return one(fsm.NilArray, nil)
		}
		if err := u.relay.awaitClusterHold(ctx); err != nil {
			return nil, err
		}
	}
}

// runAtCluster runs a prefix of the group's requests at the cluster, and returns the reply and the outcome of each.
func (u upstream) runAtCluster(ctx context.Context, group []fsm.Request, run runner) ([]fsm.Reply, fsm.Fates, error) {
	asking, outcomes := slices.Clone(group), make(fsm.Fates, len(group))
	for i := range asking {
		asking[i].Fate = &outcomes[i]
	}
	replies, err := u.withScripts(ctx, inCluster, asking, run)
	for i, reply := range replies {
		outcomes[i] = outcomes[i].Or(reply)
		group[i].Fate.Set(outcomes[i])
	}
	return replies, outcomes[:len(replies)], err
}

// mayRepeat reports whether the requests may be sent again: each was either refused by the cluster with fsm.ErrStale,
// or is a SCRIPT command, which is harmless to repeat. Some requests of a group can have run while others were refused,
// because the migration's hold (its pause of commands) can end between two parts of a resent group.
func mayRepeat(group []fsm.Request, outcomes fsm.Fates) bool {
	for i, outcome := range outcomes {
		if outcome != fsm.FateStale && !isCommand(group[i], "SCRIPT") {
			return false
		}
	}
	return true
}

func (u upstream) write(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	first := group[0] // WATCH, UNWATCH and a watched EXEC are always alone in their group
	switch {
	case first.Stage.Number != 0 && !u.relay.isSwitched():
		return nil, fsm.NewError("ERR", "the transaction is too large for an agent that passes commands on to another server")
	case first.Watch != 0:
		return one(u.relay.exec(ctx, u, first))
	case isCommand(first, "WATCH"):
		if denial := u.denial(ctx, first); denial != nil {
			return one(denial, nil)
		}
		return one(u.relay.watch(ctx, watchNumber(first), first.Calls[0]))
	case isCommand(first, "UNWATCH"):
		return one(u.relay.unwatch(ctx, watchNumber(first)))
	case u.relay.isSwitched():
		return nil, errSwitched
	}
	for i, request := range group {
		denial := u.denial(ctx, request)
		switch {
		case denial != nil && i == 0:
			if errcode.InReply(denial, "NOPERM") {
				resp.ReportDeniedCall(ctx, u.Upstream, request.Calls[0], false)
			}
			return rejected(group[:1], denial), nil
		case denial != nil:
			return u.relay.run(ctx, u, group[:i])
		}
	}
	return u.relay.run(ctx, u, group)
}

func one(reply fsm.Reply, err error) ([]fsm.Reply, error) {
	if err != nil {
		return nil, err
	}
	return []fsm.Reply{reply}, nil
}

func isCommand(r fsm.Request, name string) bool {
	return !r.Multi && len(r.Calls) > 0 && strings.EqualFold(string(r.Calls[0].Args[0]), name)
}

func watchNumber(r fsm.Request) uint64 {
	number, _ := strconv.ParseUint(string(r.Calls[0].Args[1]), 10, 64)
	return number
}

var errLoginRevoked = fsm.NewError("NOAUTH", "the cluster refuses this connection's user or password")

// denial applies the ACL check that a node would apply, for a request that goes to the source. It returns the error
// reply, or nil if the request is allowed. It skips the commands of a transaction, which package resp checked when it
// queued them.
func (u upstream) denial(ctx context.Context, request fsm.Request) fsm.Reply {
	switch {
	case u.relay.isSwitched():
		return nil
	case !u.LoggedIn():
		return fsm.ErrorReply(errLoginRevoked)
	case u.listsHiddenKeys(request):
		return fsm.ErrorReply(errUnfiltered)
	case request.Multi:
		return nil
	}
	args := request.Calls[0].Args
	cmd, err := fsm.Lookup(args)
	if err != nil {
		return fsm.ErrorReply(err)
	}
	if cmd.Name == "WATCH" {
		// Check the keys as if for EXISTS, because the internal WATCH begins with a watch id and its command table
		// entry declares no keys.
		args = append(respconn.Args("EXISTS"), args[2:]...)
		cmd, _ = fsm.Lookup(args)
	}
	check := func() *fsm.Denial {
		if user := u.Users().Get(u.UserName()); user != nil {
			return user.CheckIn(fsm.Place{DB: int(request.Calls[0].DB), Databases: fsm.MaxDatabases}, cmd, args)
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

var errUnfiltered = fsm.NewError("NOPERM", "a confined user cannot list keys while the source of the migration is authoritative")

// listsHiddenKeys reports whether a request has a SCAN or KEYS of a confined user, which the source would not filter.
func (u upstream) listsHiddenKeys(request fsm.Request) bool {
	user := u.Users().Get(u.UserName())
	return user != nil && user.Confined() && slices.ContainsFunc(request.Calls, func(call fsm.Call) bool {
		cmd, err := fsm.Lookup(call.Args)
		return err == nil && cmd.ListsKeys()
	})
}

func requestsOf(calls []fsm.Call) []fsm.Request {
	group := make([]fsm.Request, len(calls))
	for i := range calls {
		group[i].Calls = calls[i : i+1]
		group[i].Fate = calls[i].Fate
	}
	return group
}

func (u upstream) Read(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.read(ctx, calls, limit, u.Upstream.Read)
}

func (u upstream) ReadLocal(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error) {
	return u.read(ctx, calls, limit, u.Upstream.ReadLocal)
}

// reader is the cluster's Upstream.Read or Upstream.ReadLocal method.
type reader func(ctx context.Context, calls []fsm.Call, limit int) ([]fsm.Reply, error)

func (u upstream) read(ctx context.Context, calls []fsm.Call, limit int, read reader) ([]fsm.Reply, error) {
	if string(calls[0].Args[0]) == "XAWAIT" { // copy the call, because awaitEntries modifies its arguments
		calls = []fsm.Call{calls[0]}
		calls[0].Args = slices.Clone(calls[0].Args)
	}
	atSource := func(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
		return u.readSource(ctx, group, fsm.ScopeOf(limit))
	}
	atCluster := func(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
		reads := make([]fsm.Call, len(group))
		for i := range group {
			reads[i] = group[i].AsRead()
		}
		return read(ctx, reads, limit)
	}
	return u.route(ctx, requestsOf(calls), atSource, atCluster)
}

func callsOf(group []fsm.Request) (calls []fsm.Call) {
	for _, request := range group {
		calls = append(calls, request.Calls...)
	}
	return calls
}

func (u upstream) readSource(ctx context.Context, group []fsm.Request, scope fsm.ReadScope) ([]fsm.Reply, error) {
	switch first := group[0].Calls[0]; {
	case u.relay.isSwitched():
		return nil, errSwitched
	case string(first.Args[0]) == "XAWAIT":
		return one(u.awaitEntries(ctx, first))
	case !scope.Transaction:
		return u.write(ctx, group)
	}
	replies, err := u.write(ctx, []fsm.Request{{Calls: callsOf(group), Multi: true}}) // MULTI makes all reads see one state
	switch {
	case err != nil:
		return nil, err
	case replies[0].IsError():
		return nil, fsm.NewError(respconn.Refusal(replies[0]))
	}
	return respconn.Elements(replies[0]), nil
}

func (u upstream) Publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	replies, err := u.relay.run(ctx, u, requestsOf(calls))
	if errors.Is(err, errSwitched) {
		return u.Upstream.Publish(ctx, calls)
	}
	return replies, err
}
