package resp

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// connRegistry has the connections of a server, and keeps their number within the limits. It is safe for concurrent
// use.
//
// A connection that has not authenticated does not count against Config.MaxClients. It is closed after
// Config.AuthTimeout, whatever it does, and earlier if there are more than maxUnauthenticated of them or a new
// connection needs its file descriptor. Connections before or in their TLS handshake are counted separately.
// Otherwise a crowd that waits for the handshake.Limiter would evict the connections that are about to log in.
type connRegistry struct {
	env *environment

	mu              sync.Mutex
	conns           map[int64]*conn          // all connections, by client id
	unauthenticated map[*socket]pendingLogin // the connections that have not authenticated

	// Each socket in unauthenticated is in one of these lists, in the order in which they have joined it.
	handshaking, loggingIn list.List

	refused     int       // connections refused at maxclients, since the last pause of status.RefusingTime
	lastRefused time.Time // when the last of them was refused
}

// pendingLogin is the state of a connection that has not authenticated.
type pendingLogin struct {
	list  *list.List    // connRegistry.handshaking or connRegistry.loggingIn
	place *list.Element // the connection's element in that list
	timer *time.Timer   // closes the connection after Config.AuthTimeout
}

const maxUnauthenticated = 1000

var errMaxClients = fsm.NewError("ERR", "max number of clients reached")

func newConnRegistry(env *environment) *connRegistry {
	return &connRegistry{env: env, conns: map[int64]*conn{}, unauthenticated: map[*socket]pendingLogin{}}
}

// add registers a new connection, or returns errMaxClients.
func (r *connRegistry) add(c *conn) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.login.authenticated && r.isFull() {
		return r.refuse()
	}
	if most := r.env.cfg.MaxConnections; most > 0 && len(r.conns) >= most {
		r.closeOldestUnauthenticated() // there is an unauthenticated connection to close, because maxclients is kept below MaxConnections
	}
	r.conns[c.id] = c
	switch _, mayUseTLS := c.nc.(tlsConn); {
	case c.login.authenticated:
	case mayUseTLS:
		r.addHandshaking(c.socket)
	default:
		r.addUnauthenticated(c.socket)
	}
	return nil
}

func (r *connRegistry) remove(sock *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, sock.id)
	r.removeUnauthenticated(sock)
}

// setAuthenticated notes that a connection has logged in or out. It refuses a login with errMaxClients if maxclients
// connections are already authenticated.
func (r *connRegistry) setAuthenticated(sock *socket, yes bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !yes:
		r.addUnauthenticated(sock)
	case r.isFull():
		return r.refuse()
	default:
		r.removeUnauthenticated(sock)
	}
	return nil
}

// refuse counts and logs a connection that exceeds maxclients, and returns errMaxClients. The caller holds r.mu.
func (r *connRegistry) refuse() error {
	r.refused = r.recentlyRefused() + 1
	r.lastRefused = time.Now()
	r.env.stats.rejected.Add(1)
	r.env.limitedLog.Warn("client refused: max number of clients reached", "limit", r.env.settings.Load().maxClients)
	return errMaxClients
}

// recentlyRefused is Server.RefusedClients for a caller that holds r.mu.
func (r *connRegistry) recentlyRefused() int {
	if time.Since(r.lastRefused) >= status.RefusingTime {
		return 0
	}
	return r.refused
}

// RefusedClients returns how many connections the server has refused since it reached maxclients. The count returns to
// 0 once the server has refused none for status.RefusingTime.
func (s *Server) RefusedClients() int {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	return s.clients.recentlyRefused()
}

// count returns the number of connections.
func (r *connRegistry) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns)
}

// beginHandshake notes that a connection has begun a TLS handshake, and so has not authenticated.
func (r *connRegistry) beginHandshake(sock *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addHandshaking(sock)
}

// endHandshake notes that a connection has completed its TLS handshake or has chosen plaintext, and has yet to
// authenticate.
func (r *connRegistry) endHandshake(sock *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addUnauthenticated(sock)
}

// all lists the connections in the order of their ids.
func (r *connRegistry) all() []*conn {
	r.mu.Lock()
	conns := make([]*conn, 0, len(r.conns))
	for _, c := range r.conns {
		conns = append(conns, c)
	}
	r.mu.Unlock()
	slices.SortFunc(conns, func(a, b *conn) int { return int(a.id - b.id) })
	return conns
}

// open lists the connections, except those that are closing and have already written their last reply.
func (r *connRegistry) open() []*conn {
	return slices.DeleteFunc(r.all(), func(c *conn) bool { return c.lingering.Load() })
}

// wakeAll interrupts each connection's wait for input.
func (r *connRegistry) wakeAll() {
	for _, c := range r.all() {
		c.wake()
	}
}

func (r *connRegistry) closeUnauthenticated() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.unauthenticated) > 0 {
		r.closeOldestUnauthenticated()
	}
}

// isNearlyFull reports whether nine tenths of maxclients are in use. The node then turns away agents that merely want a
// nearer node, and keeps the remaining tenth for clients that have no other node, and for the agents that it already
// serves.
func (r *connRegistry) isNearlyFull() bool {
	most := r.env.settings.Load().maxClients
	return r.authenticated() >= most-most/10
}

// authenticated returns the number of connections that count against maxclients.
func (r *connRegistry) authenticated() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns) - len(r.unauthenticated)
}

// isFull reports whether the number of authenticated connections has reached maxclients. The caller holds r.mu.
func (r *connRegistry) isFull() bool {
	return len(r.conns)-len(r.unauthenticated) >= r.env.settings.Load().maxClients
}

// addUnauthenticated notes that a connection has to log in. The caller holds r.mu.
func (r *connRegistry) addUnauthenticated(sock *socket) {
	r.enlist(sock, &r.loggingIn, maxUnauthenticated)
}

// addHandshaking notes that a connection is in its TLS handshake, or may begin one. The limit leaves room for the
// limiter's whole queue, so that the limiter decides whom to refuse. The caller holds r.mu.
func (r *connRegistry) addHandshaking(sock *socket) {
	r.enlist(sock, &r.handshaking, r.env.handshakes.QueueLimit()+maxUnauthenticated)
}

// enlist moves a connection to the end of one of the lists of unauthenticated connections, and closes the first in that
// list if it then has more than limit. It starts the connection's Config.AuthTimeout unless that is running. The caller
// holds r.mu.
func (r *connRegistry) enlist(sock *socket, to *list.List, limit int) {
	if r.conns[sock.id] == nil { // evict has already removed the connection
		return
	}
	pending, ok := r.unauthenticated[sock]
	if ok {
		pending.list.Remove(pending.place)
	} else {
		pending.timer = time.AfterFunc(r.env.cfg.AuthTimeout, sock.kill)
	}
	pending.list, pending.place = to, to.PushBack(sock)
	r.unauthenticated[sock] = pending
	if to.Len() > limit {
		r.evict(firstSocket(to))
	}
}

// removeUnauthenticated undoes enlist, if that was called for the connection. The caller holds r.mu.
func (r *connRegistry) removeUnauthenticated(sock *socket) {
	if pending, ok := r.unauthenticated[sock]; ok {
		pending.list.Remove(pending.place)
		pending.timer.Stop()
		delete(r.unauthenticated, sock)
	}
}

// closeOldestUnauthenticated closes the older of the first connections in the two lists of unauthenticated connections,
// if there is any. The caller holds r.mu.
func (r *connRegistry) closeOldestUnauthenticated() {
	oldest, other := firstSocket(&r.loggingIn), firstSocket(&r.handshaking)
	if oldest == nil || other != nil && other.id < oldest.id {
		oldest = other
	}
	if oldest != nil {
		r.evict(oldest)
	}
}

// evict closes an unauthenticated connection to make room. The caller holds r.mu.
func (r *connRegistry) evict(sock *socket) {
	r.removeUnauthenticated(sock)
	delete(r.conns, sock.id)
	r.env.stats.rejected.Add(1)
	sock.kill()
}

// firstSocket returns the first element of a list of sockets, or nil if the list is empty.
func firstSocket(sockets *list.List) *socket {
	if sockets.Len() == 0 {
		return nil
	}
	return sockets.Front().Value.(*socket)
}
