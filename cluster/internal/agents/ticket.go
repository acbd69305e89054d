package agents

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// ticketsOf returns the prefix of the names under which an ACL user's tickets are registered; a ticket's name follows
// it. A ticket lets an agent open further connections for a user that has logged in, at any node and without
// sending the password. It is stored as a registration under a name that only nodes can choose, so it is replicated and
// expires like an agent's.
func ticketsOf(user string) string {
	sum := sha256.Sum256([]byte(user))
	return fsm.TicketPrefix + hex.EncodeToString(sum[:16]) + ":"
}

// RenewTicket issues or extends the named ticket, with which an agent may reconnect as the given ACL user. It returns
// the ticket's number, or 0 if there is no room for a new one.
func (a *Service) RenewTicket(ctx context.Context, name, user string) (ticket uint64, err error) {
	if err := a.Index.CatchUp(ctx); err != nil {
		return 0, err
	}
	known, ok := a.Machine.Registered(ticketsOf(user) + name)
	asAgent := strings.TrimPrefix(ticketsOf(user)+name, fsm.AgentPrefix)
	holder := "ticket:" + user // a user's tickets have a quota of their own, so they cannot use up that of its agents
	switch {
	case !ok && a.hasRoomForTicket(holder):
		return a.RegisterAgent(ctx, asAgent, holder)
	case !ok:
		return 0, nil
	}
	if renewed, err := a.renew(known.Incarnation); renewed || err != nil {
		return known.Incarnation, err
	}
	// The leader counts only writes, so send a no-op under the ticket's registration. The request always has the same
	// id, so it runs once and leaves a single saved reply.
	nothing := fsm.Request{Calls: []fsm.Call{{Args: [][]byte{[]byte("UNWATCH"), []byte("0")}}}}
	group := fsm.AgentGroup{Agent: asAgent, Incarnation: known.Incarnation, Again: true, Requests: []fsm.Request{nothing}, Numbers: []uint64{1}}
	_, err = a.WriteForAgent(ctx, group, 1)
	return known.Incarnation, err
}

// hasRoomForTicket reports whether another ticket fits into the given quota. Below fsm.VersionFleets the state has
// little room, most of which is kept for nodes and agents, because they need a registration to write.
func (a *Service) hasRoomForTicket(holder string) bool {
	if a.Machine.Version() < fsm.VersionFleets {
		return a.Machine.Registrations() < 2048
	}
	return a.Machine.MayRegister(agentNonce(holder))
}

// HasTicket reports whether, in this node's copy of the state, the named ticket of an ACL user has the given number.
func (a *Service) HasTicket(name, user string, ticket uint64) bool {
	return a.Machine.RegisteredAs(ticket) == ticketsOf(user)+name
}

// RevokeTickets revokes the named ticket of an ACL user, or all of that user's tickets if
// name is "". In the latter case it returns when every reachable node has applied the revocation. Every error is
// outbox.ErrUncertain, because the command that asks for this has already had other effects.
func (a *Service) RevokeTickets(ctx context.Context, name, user string) error {
	bounded, cancel := context.WithTimeout(ctx, a.CommitTimeout)
	defer cancel()
	if a.Index.CatchUp(bounded) != nil { // catch up, or this node would miss tickets that it has not applied yet
		return outbox.ErrUncertain
	}
	names := a.appliedTickets(name, user)
	if err := a.forget(bounded, names...); err != nil {
		return outbox.ErrUncertain
	}
	if len(names) == 0 || name != "" { // no need to wait for other nodes: an agent that revokes its own ticket will not use it again
		return nil
	}
	return a.Reader.Settle(ctx)
}

// appliedTickets returns the full names of an ACL user's tickets in this node's copy of the state: the named one,
// or all if name is "".
func (a *Service) appliedTickets(name, user string) (names []string) {
	prefix := ticketsOf(user)
	if name == "" {
		a.Machine.EachAgent(func(registered string, _ uint64) {
			if strings.HasPrefix(registered, prefix) {
				names = append(names, registered)
			}
		})
	} else if _, known := a.Machine.Registered(prefix + name); known {
		names = append(names, prefix+name)
	}
	return names
}
