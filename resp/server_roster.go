package resp

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
)

// roster has the connections of a server, and keeps their number within the limits. It is safe for concurrent use.
//
// A connection that has not authenticated does not take the place of a client: Config.MaxClients does not count it. It is closed after
// Config.AuthTimeout, whatever it does, and earlier if there are more than maxUnauthenticated or a new connection needs its descriptor.
type roster struct {
	env *environment

	mu              sync.Mutex
	conns           map[int64]*conn          // by id
	unauthenticated map[*socket]pendingLogin // of those conns that have not authenticated
	byAge           list.List                // the keys of unauthenticated, the oldest first
}

// pendingLogin is the state of a connection that has not authenticated.
type pendingLogin struct {
	place *list.Element // in byAge
	timer *time.Timer   // closes the connection
}

const maxUnauthenticated = 1000

var errMaxClients = fsm.NewError("ERR", "max number of clients reached")

func newRoster(env *environment) *roster {
	return &roster{env: env, conns: map[int64]*conn{}, unauthenticated: map[*socket]pendingLogin{}}
}

// add takes a new connection, or returns errMaxClients.
func (r *roster) add(c *conn) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.login.authenticated && r.isFull() {
		r.env.stats.rejected.Add(1)
		return errMaxClients
	}
	if most := r.env.cfg.MaxConnections; most > 0 && len(r.conns) >= most {
		r.closeOldestUnauthenticated() // there is one, because maxclients is lower
	}
	r.conns[c.id] = c
	if !c.login.authenticated {
		r.addUnauthenticated(c.socket)
	}
	return nil
}

func (r *roster) remove(sock *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, sock.id)
	r.removeUnauthenticated(sock)
}

// setAuthenticated notes that a connection has logged in or out, or returns errMaxClients.
func (r *roster) setAuthenticated(sock *socket, yes bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !yes:
		r.addUnauthenticated(sock)
	case r.isFull():
		r.env.stats.rejected.Add(1)
		return errMaxClients
	default:
		r.removeUnauthenticated(sock)
	}
	return nil
}

// all lists the connections in the order of their ids.
func (r *roster) all() []*conn {
	r.mu.Lock()
	conns := make([]*conn, 0, len(r.conns))
	for _, c := range r.conns {
		conns = append(conns, c)
	}
	r.mu.Unlock()
	slices.SortFunc(conns, func(a, b *conn) int { return int(a.id - b.id) })
	return conns
}

// open lists the connections, except those that have had their last reply.
func (r *roster) open() []*conn {
	return slices.DeleteFunc(r.all(), func(c *conn) bool { return c.lingering.Load() })
}

// wakeAll ends each connection's wait for input.
func (r *roster) wakeAll() {
	for _, c := range r.all() {
		c.wake()
	}
}

func (r *roster) closeUnauthenticated() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unauthenticated) > 0 {
		r.closeOldestUnauthenticated()
	}
}

// isNearlyFull keeps the last tenth of maxclients for clients that have no other node, and for the agents that are here.
func (r *roster) isNearlyFull() bool {
	most := r.env.settings.Load().maxClients
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns)-len(r.unauthenticated) >= most-most/10
}

// isFull reports whether there are as many clients as there may be. It needs r.mu, like the methods below.
func (r *roster) isFull() bool {
	return len(r.conns)-len(r.unauthenticated) >= r.env.settings.Load().maxClients
}

func (r *roster) addUnauthenticated(sock *socket) {
	r.unauthenticated[sock] = pendingLogin{r.byAge.PushBack(sock), time.AfterFunc(r.env.cfg.AuthTimeout, sock.kill)}
	if len(r.unauthenticated) > maxUnauthenticated {
		r.closeOldestUnauthenticated()
	}
}

func (r *roster) removeUnauthenticated(sock *socket) {
	if pending, ok := r.unauthenticated[sock]; ok {
		r.byAge.Remove(pending.place)
		pending.timer.Stop()
		delete(r.unauthenticated, sock)
	}
}

func (r *roster) closeOldestUnauthenticated() {
	oldest := r.byAge.Front()
	if oldest == nil {
		return
	}
	sock := oldest.Value.(*socket)
	r.removeUnauthenticated(sock)
	delete(r.conns, sock.id)
	r.env.stats.rejected.Add(1)
	sock.kill()
}
