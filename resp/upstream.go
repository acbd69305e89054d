package resp

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// NewAgent returns the server of an agent. It has no keys, and asks the nodes through upstream. cfg must be
// valid.
func NewAgent(cfg Config, upstream Upstream, log *slog.Logger) *Server {
	s := newServer(cfg, upstream, nil, newAgentTable(), log)
	s.wg.Go(s.reportClients)
	return s
}

// ranByNode lists the commands about a node or the cluster. A container stands for all its subcommands. An
// agent has a node run them. All others are about the connection or this process; INFO is about both.
var ranByNode = map[string]bool{
	"acl": true, "cluster": true, "config": true, "debug": true, "failover": true, "memory": true, "module": true, "policy": true,
	"pubsub": true, "sentinel": true, "session": true,
	"bgsave": true, "info": true, "lastsave": true, "lolwut": true, "role": true, "save": true, "time": true, "wait": true,
}

func (r *row) isRanByNode() bool {
	container, _, _ := strings.Cut(r.full, "|")
	return r.run != nil && ranByNode[container]
}

func newAgentTable() *table {
	t := newTable()
	t.all(func(r *row) {
		if r.isRanByNode() && r.full != "info" {
			r.run = callNode
		}
	})
	t.byFullName([]byte("config|resetstat")).run = resetStatAtAgent
	return t
}

// resetStatAtAgent resets the counters of both the node and the agent, since the agent's INFO has some of each.
func resetStatAtAgent(c *conn, args [][]byte) (fsm.Reply, error) {
	reply, err := callNode(c, args)
	if err != nil || reply.IsError() {
		return reply, err
	}
	return configResetStat(c, args)
}

// callNode has a node run a command.
func callNode(c *conn, args [][]byte) (fsm.Reply, error) {
	return c.store.(Upstream).Call(c.ctx, fsm.Call{DB: c.db, Args: args})
}

// nodesTimeout is how long the first commands of a connection to an agent wait for a node. Later ones wait as long, too, by
// default: see the flag --commit-timeout.
const nodesTimeout = 10 * time.Second

// awaitNodes is confirm at an agent. It waits until a node has said what the agent's own user may do. All commands that have
// arrived together share the time.
func (c *conn) awaitNodes(upstream Upstream) error {
	ctx, cancel := context.WithDeadline(c.ctx, time.UnixMilli(c.lastActive.Load()).Add(nodesTimeout))
	defer cancel()
	if _, err := upstream.LearnUsers(ctx); err != nil {
		return err
	}
	err := c.restart()
	c.provisional = false
	return err
}

// loginUpstream is authenticate at an agent: the nodes check the password, and the connection goes on with
// the rights of this user. needed says that a user without a password is an error.
func (c *conn) loginUpstream(upstream Upstream, name, password string, needed bool) error {
	store, err := upstream.Login(c.ctx, name, password)
	if err != nil {
		return err
	}
	if needed && c.server.user(name).NoPass {
		store.Leave()
		return errNoPassword
	}
	if slices.Contains(c.logins, store) {
		store.Leave()
	} else {
		c.logins = append(c.logins, store) // what it has begun before may go on: subscriptions, for example
	}
	if err := c.setAuthenticated(true); err != nil {
		return err
	}
	c.store, c.provisional, c.password = store, false, ""
	c.setUser(c.server.user(name))
	return nil
}

// learnRights asks for the present rights of the connection's user at an agent, which only hears of them when it connects.
func (c *conn) learnRights() bool {
	upstream, ok := c.store.(Upstream)
	return ok && upstream.LearnRights(c.ctx) == nil && c.refreshUser()
}

// isRefusedUpstream reports whether the nodes no longer let in the user that the connection has logged in as. The client has
// to connect again, and may have a new password for it. Otherwise it would get errors as long as the connection lasts.
func (c *conn) isRefusedUpstream() bool {
	return len(c.logins) > 0 && c.store != c.server.store && !c.store.(Upstream).LoggedIn()
}

// leaveUpstream says that the connection ends.
func (c *conn) leaveUpstream() {
	for _, store := range c.logins {
		store.Leave()
	}
}

// firstName returns the user of connections that have not sent AUTH.
func (s *Server) firstName() string {
	if upstream, ok := s.store.(Upstream); ok {
		return upstream.UserName()
	}
	return "default"
}

// subscribeUpstream tells the nodes about a new subscription. So a client gets every message that is sent after its
// subscription is confirmed.
func (c *conn) subscribeUpstream(s *subscriber, kind subscriptionKind, name string) error {
	upstream, ok := s.store.(Upstream)
	if _, already := s.names[kind][name]; !ok || already {
		return nil
	}
	err := upstream.Subscribe(c.ctx, uint64(kind), name, 1)
	if err != nil {
		upstream.Subscribe(c.ctx, uint64(kind), name, -1)
	}
	return err
}

// Deliver passes on a message of a node to those clients of an agent that have subscribed to a name with the rights of
// a user.
func (s *Server) Deliver(to Upstream, kind uint64, name string, message fsm.Reply) {
	if subscriptionKind(kind) == toChanges {
		if name != "" {
			s.entryWaiters.changed([]string{name}, false)
			return
		}
		s.changedUpstream(message)
		return
	}
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for sub := range s.hub.byName(subscriptionKind(kind))[name] {
		if sub.store == Store(to) {
			sub.push(message)
		}
	}
}

// CutOff ends the connections of a user that have subscriptions, because messages were lost.
func (s *Server) CutOff(user Upstream) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for c, sub := range s.hub.byConn {
		if sub.store == Store(user) {
			go c.kill()
		}
	}
}
