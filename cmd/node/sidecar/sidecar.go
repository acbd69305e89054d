// Package sidecar joins the two halves of an agent, which do not import each other: package resp serves its clients, and package
// agent talks to the nodes.
package sidecar

import (
	"context"
	"log/slog"
	"sync/atomic"

	"holdfast/cluster/agent"
	"holdfast/fsm"
	"holdfast/resp"
)

// Link connects the two halves of an agent. It implements agent.Listener, and forwards the nodes' Pub/Sub messages and
// subscription events to the resp.Server that serves the agent's clients.
type Link struct {
	Relay  Relay // the migration proxy, or nil without --migrate-from; must be set before NewServer
	server atomic.Pointer[resp.Server]
}

// Relay is the proxy between an agent's clients and the cluster during a migration from Redis.
type Relay interface {
	// Wrap returns the keyspace that an ACL user's clients see during the migration, given that user's view of the
	// cluster. Calls with the same argument return values that compare equal.
	Wrap(cluster resp.Upstream) resp.Upstream

	// Hides reports whether a message from the cluster, for a subscription of the given kind, must be withheld from
	// clients.
	Hides(kind uint64, message fsm.Reply) bool
}

// NewServer returns the server for the clients of an agent that has l as its listener.
func (l *Link) NewServer(config resp.Config, nodes *agent.Agent, log *slog.Logger) *resp.Server {
	server := resp.NewAgent(config, l.keyspace(nodes.User), log)
	l.server.Store(server)
	return server
}

// Server returns the server that NewServer has created, or nil before that call.
func (l *Link) Server() *resp.Server { return l.server.Load() }

// RefusedClients is the function for agent.Config.Refused: see resp.Server.RefusedClients.
func (l *Link) RefusedClients() int {
	if server := l.Server(); server != nil {
		return server.RefusedClients()
	}
	return 0
}

func (l *Link) keyspace(user *agent.User) resp.Upstream {
	if l.Relay != nil {
		return l.Relay.Wrap(Upstream(user))
	}
	return Upstream(user)
}

// Message implements agent.Listener. It delivers a node's message to the user's subscribed clients, unless the Relay
// hides it.
func (l *Link) Message(to *agent.User, s agent.Subscription, message fsm.Reply) {
	if l.Relay == nil || !l.Relay.Hides(s.Kind, message) {
		l.Server().Deliver(l.keyspace(to), s.Kind, s.Name, message)
	}
}

// Ended implements agent.Listener. It disconnects the ACL user's clients that depend on subscription s, because a
// message was lost or the user may no longer receive it. Clients that are blocked in XREAD are woken instead.
func (l *Link) Ended(to *agent.User, s agent.Subscription) {
	l.Server().CutOffFrom(l.keyspace(to), s.Kind, s.Name)
}

// Missed implements agent.Listener. It disconnects all subscribed clients of the user, because messages to them were
// lost.
func (l *Link) Missed(to *agent.User) { l.Server().CutOff(l.keyspace(to)) }

// Refused disconnects the clients that depend on a user's login, because the nodes have stopped accepting it.
func (l *Link) Refused(user *agent.User) {
	if server := l.Server(); server != nil { // the nodes may refuse the agent's own user before there is a server
		server.CloseRefused(l.keyspace(user))
	}
}

// Upstream adapts an agent.User, which is one ACL user's access to the cluster, to the interface resp.Upstream.
func Upstream(user *agent.User) resp.Upstream { return upstream{user} }

type upstream struct{ *agent.User }

func (u upstream) Login(ctx context.Context, name, password string) (resp.Upstream, error) {
	other, err := u.User.Login(ctx, name, password)
	return upstream{other}, err
}

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	return u.User.Subscribe(ctx, agent.Subscription{Kind: kind, Name: name}, clients)
}
