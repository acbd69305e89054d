package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/tools"
	"holdfast/internal/ctxtime"
	"holdfast/internal/drill"
)

const (
	warmUp         = 2 * time.Second  // how long the load runs before the first fault, so that there are writes to lose
	brokenFor      = 5 * time.Second  // how long a node stays broken after --break has taken effect
	effectTimeout  = 30 * time.Second // how long to wait for --break to take effect after it has returned
	silentAfter    = 2 * time.Second  // a server that does not reply for this long counts as broken
	faultsApart    = 20 * time.Second // time from a node's recovery to the next fault
	askAgainAfter  = 2 * time.Second  // wait before retrying if the cluster is not ready for a fault
	commandTimeout = 5 * time.Minute  // timeout for a shell command, and for a node's recovery, which may include a reboot
)

// faultInjector injects the faults that --break or --handover asks for into a deployed store, one at a time.
type faultInjector struct {
	breaks, repairs string          // shell commands of --break and --mend; "" means a leadership transfer instead
	operator        *tools.Operator // runs holdfast may-stop and leadership transfers; nil for Redis, which has neither
	store           *store
}

// newFaultInjector returns the injector for --break or --handover, or nil if neither flag is given.
func (c *Command) newFaultInjector(s *store, cluster cli.Cluster) (*faultInjector, error) {
	b := &faultInjector{breaks: c.Break, repairs: c.Mend, store: s}
	switch {
	case c.Break == "" && !c.Handover:
		return nil, nil
	case s.kind == redisKind && c.Handover:
		return nil, errors.New("--handover needs a Holdfast cluster: give --break and --mend instead")
	case s.kind == redisKind:
		fmt.Println("drill: this server is not Holdfast, so --break runs without a may-stop check")
		return b, nil
	}
	if len(s.nodes) == 0 {
		return nil, errors.New("an agent cannot answer may-stop, so the drill injects no fault through one: name the nodes too, or run a second drill at them")
	}
	cluster.Nodes = s.nodes
	b.operator = &tools.Operator{Cluster: cluster}
	if _, err := b.operator.Members(context.Background()); err != nil {
		return nil, fmt.Errorf("the drill injects no fault without a may-stop check, which failed: %w", err)
	}
	return b, nil
}

// repeat injects faults until the time end, or until ctx is canceled. It returns an error if a fault or its repair
// fails, or if the cluster was never healthy enough for a fault.
func (b *faultInjector) repeat(ctx context.Context, run *drill.Run, end time.Time) error {
	var refusal error
	made := 0
	for wait := warmUp; ctxtime.Sleep(ctx, wait); {
		victim, err := b.choose(ctx, run)
		switch {
		case ctx.Err() != nil, run.Load.Findings().Bad(): // inject no further fault into a store that has violated a guarantee
			return nil
		case err != nil:
			if refusal == nil {
				run.Say("waiting: %v", err)
			}
			refusal, wait = err, askAgainAfter
		default:
			if err := b.inject(ctx, run, victim); err != nil {
				return err
			}
			made++
			refusal, wait = nil, faultsApart
		}
		if time.Until(end) < wait {
			break
		}
	}
	if made == 0 && refusal != nil {
		return fmt.Errorf("the drill has injected no fault: %w", refusal)
	}
	return nil
}

// choose returns the node to break, which is the leader. It returns an error unless all members are up and holdfast
// may-stop confirms that the leader can safely be stopped. For Redis, it returns the first address without any check.
func (b *faultInjector) choose(ctx context.Context, run *drill.Run) (tools.Member, error) {
	if b.operator == nil {
		addr := b.store.servers[0].addr
		return tools.Member{ID: addr, Address: addr}, nil
	}
	members, err := b.operator.Members(ctx)
	i := slices.IndexFunc(members, func(m tools.Member) bool { return m.Leader })
	if i < 0 {
		return tools.Member{}, cmp.Or(err, errors.New("no node leads"))
	}
	// Run checkAllUp first: it may be slow, and the answer of MayStop must still be fresh when the node is broken.
	missing := b.store.checkAllUp(run.Serving())
	_, err = b.operator.MayStop(ctx, members[i].ID)
	return members[i], cmp.Or(err, missing)
}

func (b *faultInjector) inject(ctx context.Context, run *drill.Run, victim tools.Member) error {
	defer ctxtime.Sleep(ctx, warmUp) // keep the load running, so that the last fault's effects are fully measured
	if b.breaks == "" {
		_, err := b.operator.Handover(context.WithoutCancel(ctx), "")
		return err
	}
	failed := b.breakNode(ctx, run, victim)
	if failed == nil {
		ctxtime.Sleep(ctx, brokenFor)
	}
	err := shell("--mend", b.repairs, victim) // also after a failed --break, which may have had a partial effect
	if err == nil {
		err = b.store.awaitAllUp(ctx, run, commandTimeout)
	}
	if err != nil {
		err = fmt.Errorf("%s may still be broken: %w", drill.Printable(victim.ID), err)
	}
	return errors.Join(failed, err)
}

// breakNode runs --break and waits until it has taken effect: the cluster has a new leader, the Redis process was
// replaced, or the server has stopped answering. Without the wait, --mend could overtake an asynchronous request to
// power off, and the node would stay down.
func (b *faultInjector) breakNode(ctx context.Context, run *drill.Run, victim tools.Member) error {
	observer, section := b.store.at(run.Serving()), "raft"
	if b.store.kind == redisKind {
		observer, section = b.store.servers[0], "server"
	}
	leadership := func() [3]string { // identifies the current leader or Redis process; empty if the server does not answer
		info := observer.info(section)
		return [3]string{info["raft_leader_id"], info["raft_term"], info["run_id"]}
	}
	before := leadership()
	if err := shell("--break", b.breaks, victim); err != nil {
		return err
	}
	observer.dialer.Timeout = silentAfter
	return await(ctx, run, effectTimeout, func() error {
		if leadership() == before {
			return fmt.Errorf("--break has had no effect on %s so far, and may still take it down", drill.Printable(victim.ID))
		}
		return nil
	})
}
