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
	if reads := u.readsAlone(group); len(reads) > 0 {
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
		if r.Read && isSlow(r.Calls) {
			break // all nodes would have to run it
		}
		r.Read = false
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

// readsAlone returns the reads at the beginning of a group if they have to run without the writes behind
// them, because one of them is slow.
func (u *User) readsAlone(group []fsm.Request) (calls []fsm.Call) {
	slow := false
	for _, r := range group {
		if !r.Read {
			break
		}
		slow = slow || isSlow(r.Calls)
		calls = append(calls, r.Calls[0])
	}
	if !slow && len(calls) < len(group) {
		return nil
	}
	return calls
}
