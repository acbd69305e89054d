package agents

import (
	"maps"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// expiry decides at the leader which registrations of agents and tickets have expired.
//
// Unlike nodes, agents are not members and come and go, so their registrations must expire. If a log entry were needed
// to keep one, an idle fleet would cause hundreds of fsyncs a second. Only the beginning and the end of a registration
// are therefore in the log. In between, the leader counts in memory for how long it has not heard of it, through either
// a write or the Renew RPC. These rules keep a live agent registered:
//
//  1. A node tells an agent that it is renewed only after the leader has answered. A leader of release 0.4.0 or earlier
//     counts only writes, so under it the agent is told to write.
//  2. The counts begin again at each change of leader, so a new leader gives every agent a full agentLifetime. That is
//     why they need not be replicated.
//  3. The leader counts its own sweeps rather than the time. A leader that was frozen has heard nobody, and would
//     otherwise remove the whole fleet when it resumes.
//
// TestFleetChurn and TestIdleFleet in package cluster guard this. See docs/internals/replication.md#registrations.
type expiry struct {
	mu     sync.Mutex
	sweeps int                  // number of sweeps so far
	seen   map[uint64]sightings // by incarnation
}

// sightings holds the numbers of the sweeps at which the leader has last noticed a registration.
type sightings struct {
	heard      int // the last sweep before a write or a renewal
	registered int // the last sweep that found the registration in the state
}

const (
	agentLifetime = time.Minute // how long the registration of an agent or a ticket lasts without a write or a renewal
	sweepInterval = time.Second // how often the leader looks for expired registrations
)

// heard records a sign of life of the agent or ticket with this incarnation.
func (x *expiry) heard(incarnation uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if s, known := x.seen[incarnation]; known { // otherwise the next sweep finds the registration, and starts counting
		s.heard = x.sweeps
		x.seen[incarnation] = s
	}
}

// reset gives every registration a full agentLifetime. It is called at a change of leader and while full disks
// prevent writes, because a node sees no writes of agents while it proposes nothing.
func (x *expiry) reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.seen = nil
}

// registration names one of the registrations that a sweep examines.
type registration struct {
	name        string
	incarnation uint64
}

// sweep counts one sweepInterval, and returns the names of the expired ones among all registrations.
func (x *expiry) sweep(all []registration) (expired []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sweeps++
	if x.seen == nil {
		x.seen = make(map[uint64]sightings, len(all))
	}
	for _, r := range all {
		s, known := x.seen[r.incarnation]
		if !known {
			s.heard = x.sweeps - 1
		}
		s.registered = x.sweeps
		x.seen[r.incarnation] = s
		if x.sweeps-s.heard > int(agentLifetime/sweepInterval) {
			expired = append(expired, r.name)
		}
	}
	if len(x.seen) > len(all) {
		maps.DeleteFunc(x.seen, func(_ uint64, s sightings) bool { return s.registered != x.sweeps })
	}
	return expired
}

// removeExpired runs at the leader once per sweepInterval, and removes all expired registrations together.
func (a *Service) removeExpired() {
	if a.Dir.Health.IsFull() || a.Proposer.Refusal() != nil {
		a.expiry.reset()
		return
	}
	for incarnation := range a.Machine.Waiters() { // an agent with blocked clients is alive, or package blocking would have cancelled them
		a.expiry.heard(incarnation)
	}
	all := make([]registration, 0, a.Machine.Registrations())
	a.Machine.EachAgent(func(name string, incarnation uint64) { all = append(all, registration{name, incarnation}) })
	a.Proposer.DepartAll(a.expiry.sweep(all)) // on failure, the next sweep tries again
}

// maxIdleReplyBytes is how much memory an idle agent's retained replies may take. Only the agent's next write releases
// them, so beyond this limit the agent has to renew its registration with a write.
const maxIdleReplyBytes = 256

// RenewAgent extends the named agent's registration, and the named ticket of an ACL user, without a log entry. It returns
// their numbers. A 0 means that the agent has to write, or to call RenewTicket, if it wants to keep the one concerned:
// this node does not know it, or only the log can renew it.
func (a *Service) RenewAgent(name, ticketName, user string) (incarnation, ticket uint64, err error) {
	own, _ := a.Machine.Registered(fsm.AgentPrefix + name)
	ofTicket, _ := a.Machine.Registered(ticketsOf(user) + ticketName)
	renewed, err := a.renew(own.Incarnation, ofTicket.Incarnation)
	switch {
	case !renewed:
		return 0, 0, err
	case a.Machine.RetainedBytes(own.Incarnation) > maxIdleReplyBytes:
		return 0, ofTicket.Incarnation, nil
	}
	return own.Incarnation, ofTicket.Incarnation, nil
}

// renew tells the leader that the agents or tickets with these incarnations are alive. It returns false without an
// error if the leader's release counts only writes.
func (a *Service) renew(incarnations ...uint64) (renewed bool, err error) {
	if a.Leader.Supports() < fsm.VersionFleets {
		return false, nil
	}
	var e wire.Encoder
	for _, incarnation := range incarnations {
		e.Uint(incarnation)
	}
	// Give up before the agent does, because it would close its connection.
	if _, err := a.Leader.Call(rpc.Renew, e.Buf, a.CommitTimeout/2); err != nil {
		return false, outbox.ErrNoLeader
	}
	return true, nil
}

func (a *Service) handleRenew(fields *wire.Decoder) bus.RespondFunc {
	var incarnations []uint64
	for fields.Left() > 0 && fields.Err == nil {
		incarnations = append(incarnations, fields.Uint())
	}
	return func() ([]byte, error) {
		if !a.Leader.IsSelf() {
			return nil, base.ErrNotLeader
		}
		for _, incarnation := range incarnations {
			a.expiry.heard(incarnation)
		}
		return nil, nil
	}
}
