package agents

import (
	"context"
	"hash/fnv"
	"io"
	"strings"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm/wire"
)

// Agents have incarnations like nodes, and send requests under their own ids (package agent). So the next
// node can go on where one has died. They are not members: they come and go, and what is kept of them in
// the keyspace goes when they have not written for agentLifetime.
const agentLifetime = time.Minute

var (
	// ErrForgotten: the requests did not run, because the keyspace does not know the agent.
	ErrForgotten = outbox.NewError("FORGOTTEN", "this agent is no longer registered with the cluster; the command did not run")

	errTooManyAgents = outbox.NewError("CLUSTERDOWN", "this user has too many agents; the command did not run")
)

// RegisterAgent enters the incarnation of a user's agent in the log. If the agent has one already, it keeps it: it may
// have asked several nodes, because the first did not answer in time.
func (a *Service) RegisterAgent(ctx context.Context, name, user string) (incarnation uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.CommitTimeout)
	defer cancel()
	nonce := agentNonce(user)
	for {
		if _, known := a.Machine.Registered(base.AgentPrefix + name); !known && !a.Machine.MayRegister(nonce) {
			return 0, errTooManyAgents
		}
		_, changed := a.Leader.Current()
		incarnation, err = a.Writer.RegisterAs(base.AgentPrefix+name, nonce)
		if err == nil {
			return incarnation, nil
		}
		if a.Leader.WaitChange(ctx, changed, route.Retry) != nil {
			return 0, outbox.ErrNoLeader
		}
	}
}

// agentNonce returns the nonce of all agents of a user. No two agents have the same name, so it need not tell them apart. The
// keyspace gives the agents of a user a share of its places and its memory.
func agentNonce(user string) uint64 {
	h := fnv.New64a()
	io.WriteString(h, user)
	return h.Sum64()
}

// Count returns how many agents are registered with the cluster.
func (a *Service) Count() (agents int) {
	for name := range a.Machine.RegisteredNodes() {
		if strings.HasPrefix(name, base.AgentPrefix) && !strings.HasPrefix(name, base.AgentPrefix+ticketPrefix) {
			agents++
		}
	}
	return agents
}

// CheckAgent checks that an incarnation belongs to the agent with a name.
func (a *Service) CheckAgent(ctx context.Context, name string, incarnation uint64) error {
	if a.Machine.Index() < incarnation && a.awaitRegistration(ctx, incarnation) != nil {
		return outbox.ErrNoLeader
	}
	if a.Machine.RegisteredAs(incarnation) != base.AgentPrefix+name {
		return ErrForgotten
	}
	return nil
}

// awaitRegistration waits until this node has applied the entry of a registration, which usually is about to come. If the log was
// restored or rolled back, it never comes, and the leader's index shows that.
func (a *Service) awaitRegistration(ctx context.Context, index uint64) error {
	soon, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if a.Replica.Wait(soon, index, 0) == nil {
		return nil
	}
	return a.Index.CatchUp(ctx)
}

// ForgetAgent removes an agent's incarnation.
func (a *Service) ForgetAgent(ctx context.Context, name string) error {
	var e wire.Encoder
	e.String(base.AgentPrefix + name)
	return a.Leader.Tell(ctx, rpc.ForgetAgent, e.Buf)
}

func (a *Service) handleForgetAgent(fields *wire.Decoder) bus.RespondFunc {
	name := fields.String()
	return func() ([]byte, error) {
		if !strings.HasPrefix(name, base.AgentPrefix) {
			return nil, wire.ErrMalformed
		}
		err := a.removeAgent(name)
		if err != nil && !base.IsUnstorable(err) {
			err = base.ErrNotLeader // route.Leader.Tell asks again
		}
		return nil, err
	}
}

// removeAgent is ForgetAgent at the leader. It catches up first, because a new leader may not have applied the registration.
func (a *Service) removeAgent(name string) error {
	ctx, cancel := context.WithTimeout(a.Ctx, a.CommitTimeout)
	defer cancel()
	if err := a.Index.CatchUp(ctx); err != nil {
		return err
	}
	if _, known := a.Machine.Registered(name); !known {
		return nil
	}
	return a.Proposer.Depart(name)
}
