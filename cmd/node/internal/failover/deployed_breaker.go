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
	warmUp         = 2 * time.Second  // so that there are writes to lose
	brokenFor      = 5 * time.Second  // after --break has returned
	faultsApart    = 20 * time.Second // from a node's return to the next fault
	askAgainAfter  = 2 * time.Second  // a refusal of may-stop
	commandTimeout = 5 * time.Minute  // also for a mended node's return, since its host may have to boot
)

// breaker makes the faults that the command line has asked for, one at a time.
type breaker struct {
	breaks, mends string          // shell commands; "": hand leadership over
	operator      *tools.Operator // nil for Redis, which has no may-stop
	first         server
}

// newBreaker returns nil if no fault is wanted.
func (c *Command) newBreaker(s *store, cluster cli.Cluster) (*breaker, error) {
	b := &breaker{breaks: c.Break, mends: c.Mend, first: s.servers[0]}
	switch {
	case c.Break == "" && !c.Handover:
		return nil, nil
	case s.kind == redisKind && c.Handover:
		return nil, errors.New("--handover needs a Holdfast cluster: give --break and --mend instead")
	case s.kind == redisKind:
		fmt.Println("drill: this is not Holdfast, so nobody is asked whether the server may stop")
		return b, nil
	}
	if len(s.nodes) == 0 {
		return nil, errors.New("an agent cannot answer may-stop, so the drill breaks nothing through one: name the nodes too, or run a second drill at them")
	}
	cluster.Nodes = s.nodes
	b.operator = &tools.Operator{Cluster: cluster}
	if _, err := b.operator.Members(context.Background()); err != nil {
		return nil, fmt.Errorf("the drill breaks nothing unless it can ask may-stop: %w", err)
	}
	return b, nil
}

// repeat makes faults until the end, or until ctx ends. It fails if may-stop has allowed none.
func (b *breaker) repeat(ctx context.Context, run *drill.Run, end time.Time) error {
	var refusal error
	made := 0
	for wait := warmUp; ctxtime.Sleep(ctx, wait); {
		victim, err := b.choose(ctx)
		switch {
		case ctx.Err() != nil, run.Load.Findings().Bad(): // a store that is failing its users gets no further fault
			return nil
		case err != nil:
			if refusal == nil {
				run.Say("waiting: %v", err)
			}
			refusal, wait = err, askAgainAfter
		default:
			if err := b.inflict(ctx, run, victim); err != nil {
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
		return fmt.Errorf("the drill has broken nothing: %w", refusal)
	}
	return nil
}

// choose returns the leader, if it may stop.
func (b *breaker) choose(ctx context.Context) (tools.Member, error) {
	if b.operator == nil {
		return tools.Member{ID: b.first.addr, Address: b.first.addr}, nil
	}
	leader, err := b.find(ctx, func(m tools.Member) bool { return m.Leader }, "no node leads")
	if err == nil {
		_, err = b.operator.MayStop(ctx, leader.ID)
	}
	return leader, err
}

func (b *breaker) find(ctx context.Context, matches func(tools.Member) bool, otherwise string) (tools.Member, error) {
	members, err := b.operator.Members(ctx)
	i := slices.IndexFunc(members, matches)
	if i < 0 {
		return tools.Member{}, cmp.Or(err, errors.New(otherwise))
	}
	return members[i], nil
}

func (b *breaker) inflict(ctx context.Context, run *drill.Run, victim tools.Member) error {
	defer ctxtime.Sleep(ctx, warmUp) // so that the last fault is seen to its end
	if b.breaks == "" {
		run.Say("asking %s to hand over", victim.ID)
		_, err := b.operator.Handover(context.WithoutCancel(ctx), "")
		return err
	}
	run.Say("breaking %s", victim.ID)
	failed := shell("--break", b.breaks, victim)
	if failed == nil {
		ctxtime.Sleep(ctx, brokenFor)
	}
	run.Say("mending %s", victim.ID) // also after a failure, which may have done half its work
	err := shell("--mend", b.mends, victim)
	if err == nil {
		err = b.awaitReturn(ctx, victim)
	}
	if err != nil {
		err = fmt.Errorf("%s may still be broken: %w", drill.Printable(victim.ID), err)
	}
	return errors.Join(failed, err)
}

// awaitReturn checks that --mend has worked. After an interrupt it waits only for replyTimeout.
func (b *breaker) awaitReturn(interrupt context.Context, victim tools.Member) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	defer context.AfterFunc(interrupt, func() { time.AfterFunc(replyTimeout, cancel) })()
	for {
		err := b.checkReturn(ctx, victim)
		if err == nil || !ctxtime.Sleep(ctx, drill.Settle) {
			return err
		}
	}
}

func (b *breaker) checkReturn(ctx context.Context, victim tools.Member) error {
	const absent = "it has not come back"
	if b.operator != nil {
		_, err := b.find(ctx, func(m tools.Member) bool { return m.ID == victim.ID && m.Up }, absent)
		return err
	}
	if b.first.info("persistence")["loading"] != "0" {
		return errors.New(absent)
	}
	return nil
}
