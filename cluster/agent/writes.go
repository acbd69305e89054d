package agent

import (
	"context"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// Write replicates a group of requests. Reads between the writes are in the log here, and not beside it as at
// a node: if the node dies after it has applied the group, nobody else could run them at their place. The log
// keeps their replies.
func (u *User) Write(ctx context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	logsNoTouch := u.agent.limits.Load().version >= fsm.VersionNoTouch
	if reads := readsAlone(group, logsNoTouch); len(reads) > 0 {
		return u.Read(ctx, reads, maxReadBytes)
	}
	group = group[:u.agent.fitting(len(group), func(i int) []fsm.Call { return group[i].Calls })]
	if touched, _ := u.Setting(fsm.TouchSetting); touched != "" {
		replies, together, err := u.tryTouches(ctx, group, fsm.Prefixes(touched))
		if err != nil || len(replies) > 0 {
			return replies, err
		}
		group = group[:together]
	}
	logged := make([]fsm.Request, 0, len(group))
	for _, r := range group {
		if r.Read && !mayLog(r.Calls, logsNoTouch) {
			break
		}
		r.Read = false
		r.NoTouch = logsNoTouch && fsm.HasNoTouch(r.Calls)
		logged = append(logged, r)
	}
	replies, err := u.outbox.Write(ctx, logged, 0)
	if hasCode(err, "CLUSTERDOWN", "UNCERTAIN") {
		u.writes.doubted.Store(true)
		notify(u.wakeKeeper)
	}
	if err == outbox.ErrNoLeader {
		err = u.agent.nodes.whyLate()
	}
	return replies, err
}

func (u *User) writeCommand(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	replies, err := u.outbox.Write(ctx, []fsm.Request{{Calls: []fsm.Call{call}}}, 0)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

// mayLog reports whether reads may enter the log. All nodes would have to run a slow one, and a log that does not hold NO-TOUCH
// would count a use.
func mayLog(reads []fsm.Call, logsNoTouch bool) bool {
	return !isSlow(reads) && (logsNoTouch || !fsm.HasNoTouch(reads))
}

// readsAlone returns the reads at the beginning of a group if they have to run without the writes behind
// them, because one of them must stay out of the log.
func readsAlone(group []fsm.Request, logsNoTouch bool) (calls []fsm.Call) {
	loggable := true
	for _, r := range group {
		if !r.Read {
			break
		}
		loggable = loggable && mayLog(r.Calls, logsNoTouch)
		calls = append(calls, r.AsRead())
	}
	if loggable && len(calls) < len(group) {
		return nil
	}
	return calls
}
