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

// Link is the agent.Listener of an agent, and passes messages on to its server.
type Link struct {
	Relay  Relay // nil without --migrate-from; set before NewServer
	server atomic.Pointer[resp.Server]
}

// Relay stands between an agent's clients and the cluster during a migration from Redis.
type Relay interface {
	// Wrap returns the keyspace that the clients of a user see. Equal arguments give equal results.
	Wrap(cluster resp.Upstream) resp.Upstream

	// Hides reports whether clients must not get a message of the cluster.
	Hides(kind uint64, message fsm.Reply) bool
}

// NewServer returns the server for the clients of an agent that has l as its listener.
func (l *Link) NewServer(config resp.Config, nodes *agent.Agent, log *slog.Logger) *resp.Server {
	server := resp.NewAgent(config, l.keyspace(nodes.User), log)
	l.server.Store(server)
	return server
}

// Server returns what NewServer has returned.
func (l *Link) Server() *resp.Server { return l.server.Load() }

func (l *Link) keyspace(user *agent.User) resp.Upstream {
	if l.Relay != nil {
		return l.Relay.Wrap(Upstream(user))
	}
	return Upstream(user)
}

// Message is part of agent.Listener.
func (l *Link) Message(to *agent.User, s agent.Subscription, message fsm.Reply) {
	if l.Relay == nil || !l.Relay.Hides(s.Kind, message) {
		l.Server().Deliver(l.keyspace(to), s.Kind, s.Name, message)
	}
}

// Ended is part of agent.Listener.
func (l *Link) Ended(to *agent.User, s agent.Subscription) {
	l.Server().CutOffFrom(l.keyspace(to), s.Kind, s.Name)
}

// Missed is part of agent.Listener.
func (l *Link) Missed(to *agent.User) { l.Server().CutOff(l.keyspace(to)) }

// Upstream returns a user in the form that package resp needs.
func Upstream(user *agent.User) resp.Upstream { return upstream{user} }

type upstream struct{ *agent.User }

func (u upstream) Login(ctx context.Context, name, password string) (resp.Upstream, error) {
	other, err := u.User.Login(ctx, name, password)
	return upstream{other}, err
}

func (u upstream) Subscribe(ctx context.Context, kind uint64, name string, clients int) error {
	return u.User.Subscribe(ctx, agent.Subscription{Kind: kind, Name: name}, clients)
}
