package agent

import (
	"container/list"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

const (
	idleConnTimeout = 10 * time.Second       // an unused connection is closed after this time, because nodes have many agents
	maxDials        = 4                      // limit on the connections that one user is opening at the same time, in a small fleet
	dialPause       = 250 * time.Millisecond // pause after a node has refused a connection
)

// pool holds a user's connections for requests. A waiting request takes whichever is available first, a returned
// connection or a new one. A node at maxclients therefore slows the user down, but does not stop it.
type pool struct {
	open      atomic.Int32 // number of the pool's connections, idle or in use
	longCalls atomic.Int32 // number of requests that may hold one of them indefinitely

	mu      sync.Mutex
	idle    []*conn   // idle connections, with the longest idle first
	waiting list.List // queue of requests that wait for a connection; each element is a buffered chan of type taken
	dialing int
}

type taken struct {
	conn *conn
	err  error
}

// take returns a connection for the caller's exclusive use. The caller gives it back with use or put.
func (u *User) take(ctx context.Context) (*conn, error) {
	if nodes := u.agent.nodes; !nodes.hasNode.Load() {
		// Send nothing to a silent node, so that a write that times out meanwhile is known not to have run.
		if _, err := nodes.wait(ctx); err != nil && u.ctx.Err() == nil {
			return nil, err
		}
	}
	p := &u.pool
	p.mu.Lock()
	for n := len(p.idle); n > 0; n-- {
		c := p.idle[n-1]
		p.idle = slices.Delete(p.idle, n-1, n)
		if !c.closed.Load() {
			p.mu.Unlock()
			return c, nil
		}
	}
	got := make(chan taken, 1)
	place := p.waiting.PushBack(got)
	if p.dialing < min(u.agent.nodes.fleet.dials(), p.waiting.Len()) && u.ctx.Err() == nil {
		p.dialing++
		u.agent.wg.Go(u.grow)
	}
	p.mu.Unlock()
	var err error
	select {
	case t := <-got:
		return t.conn, t.err
	case <-ctx.Done():
		err = u.agent.nodes.timeoutError()
	case <-u.ctx.Done():
		err = outbox.ErrClosed
	}
	p.mu.Lock()
	p.waiting.Remove(place)
	p.mu.Unlock()
	if len(got) > 0 {
		if t := <-got; t.err == nil {
			u.put(t.conn)
		}
	}
	return nil, err
}

// grow opens connections while requests wait for one. If the user has no connection and the node refuses a new one,
// grow fails the waiting requests.
func (u *User) grow() {
	var pause backoff
	for n := u.awaitDial(); u.needsDial(); n = u.awaitDial() {
		c, err := u.agent.connectTo(u.ctx, n, u.login())
		switch {
		case err == nil:
			u.adopt(c)
		case u.ctx.Err() != nil:
		case isBroken(err), isUnfit(err):
			n.report(err)
			pause.wait(u.ctx, n)
		case err == errMaxClients, errcode.Has(err, "CLUSTERDOWN"), u.pool.open.Load() > 0:
			ctxtime.Sleep(u.ctx, dialPause)
		case !ctxtime.Sleep(n.used, slowAnswer): // the agent has switched nodes, as when another process took this address
		default:
			u.setRefused(isRefusal(err))
			u.pool.fail(err)
		}
	}
}

// awaitDial returns the node in use once the pool may open a connection there, or nil once the user has closed.
func (u *User) awaitDial() *node {
	for u.ctx.Err() == nil {
		n, err := u.agent.nodes.wait(u.ctx)
		if err != nil {
			continue
		}
		u.pauseGrowth(n)
		if u.agent.nodes.inUse(n) {
			return n
		}
	}
	return nil
}

// pauseGrowth delays a further connection to n, because requests pile up at a slow node, and growing pools would make
// it slower still. The pause lasts while n is late. In a large fleet it also lasts for a random share of growthPause. It
// ends when the agent leaves n, or when the user has no connection left that short requests could share.
func (u *User) pauseGrowth(n *node) {
	begun, share := time.Now(), rand.Float64()
	for u.ctx.Err() == nil {
		shared := int(u.pool.open.Load() - u.pool.longCalls.Load())
		left := time.Duration(share*float64(u.agent.nodes.growthPause(n, shared))) - time.Since(begun)
		if n.isLate() {
			left = slowAnswer
		}
		if shared <= 0 || left <= 0 || !ctxtime.Sleep(n.used, min(left, slowAnswer)) {
			return
		}
	}
}

// growthPause returns the longest pause before a pool with the given number of connections to n opens another. It
// grows with the pool and the fleet, and is far longer at a busy node.
func (s *nodes) growthPause(n *node, conns int) time.Duration {
	if s.isStrained() || s.dials.isBusy(n.address) {
		return min(time.Duration(conns)*2*s.fleet.loginTime(), s.agent.config.Timeout/2)
	}
	return time.Duration(min(conns, 4)) * s.fleet.spread() / 4
}

// needsDial reports whether a goroutine in grow should open another connection. If not, it decrements pool.dialing, and
// the goroutine must return.
func (u *User) needsDial() bool {
	p := &u.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting.Len() >= p.dialing && u.ctx.Err() == nil {
		return true
	}
	p.dialing--
	return false
}

// connect opens a connection for the user that does not belong to the pool.
func (u *User) connect(ctx context.Context) (*conn, error) { return u.agent.connect(ctx, u.login()) }

func (u *User) connectWithin(ctx context.Context, timeout time.Duration) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return u.connect(ctx)
}

// fail returns err to all requests that wait for a connection.
func (p *pool) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.waiting.Len() > 0 {
		p.waiting.Remove(p.waiting.Front()).(chan taken) <- taken{err: err}
	}
}

// adopt adds a newly logged-in connection to the user's pool, and records that the nodes accept the user.
func (u *User) adopt(c *conn) {
	u.refused.Store(false)
	c.joinPool(&u.pool)
	u.put(c)
}

// takeForLongCall is like take, for a request that may hold its connection for a long time. It never takes the last
// idle connection, which other requests need if the node has reached maxclients.
func (u *User) takeForLongCall(ctx context.Context) (*conn, error) {
	p := &u.pool
	p.mu.Lock()
	if n := len(p.idle); n > 1 && !p.idle[n-1].closed.Load() {
		defer p.mu.Unlock()
		c := p.idle[n-1]
		p.idle = slices.Delete(p.idle, n-1, n)
		return c, nil
	}
	p.mu.Unlock()
	c, err := u.connectWithin(ctx, u.agent.config.Timeout)
	if err == nil {
		c.joinPool(p)
	}
	return c, err
}

func (c *conn) joinPool(p *pool) {
	p.open.Add(1)
	c.pool.Store(p)
	if c.closed.Load() {
		c.leavePool()
	}
}

func (c *conn) leavePool() {
	if p := c.pool.Swap(nil); p != nil {
		p.open.Add(-1)
	}
}

// put hands a connection to the request that has waited longest, or keeps it idle. It closes the connection instead if
// the user has closed or the agent has moved away from its node.
func (u *User) put(c *conn) {
	p := &u.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case u.ctx.Err() != nil || c.closed.Load() || c.node.hasMoved():
		c.Close()
	case p.waiting.Len() > 0:
		p.waiting.Remove(p.waiting.Front()).(chan taken) <- taken{conn: c}
	default:
		c.idleSince = time.Now()
		p.idle = append(p.idle, c)
	}
}

// closeIdle closes the connections that became idle at or before the given time. keep is how many of the most recently
// used idle connections stay open regardless.
func (p *pool) closeIdle(since time.Time, keep int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for n < len(p.idle)-keep && !p.idle[n].idleSince.After(since) {
		p.idle[n].Close()
		n++
	}
	p.idle = slices.Delete(p.idle, 0, n)
}

// use runs exchange, which sends a request and reads its answer, on a connection from the pool. It then returns the
// connection to the pool or closes it.
func (u *User) use(ctx context.Context, c *conn, exchange func(*conn) error) error {
	c.idleTimeout = u.agent.idleTimeoutFor(c)
	err := c.within(ctx, exchange)
	if c.node.hasMoved() {
		u.agent.invalidateClientCaches()
	}
	if errcode.Has(err, "NOAUTH") {
		// The node has withdrawn a login that it had checked against outdated ACL users, so log in again on a new
		// connection.
		err = linkError{err}
	}
	switch {
	case isBroken(err):
		u.drop(c, err)
	case errcode.Has(err, "ERR") && err != errTooLong: // the node may close the connection, as it does after a protocol error
		c.Close()
	default:
		u.put(c)
	}
	return err
}

// drop closes a connection. If why is a linkError and the agent had not closed the connection itself, drop triggers a
// health check of the node.
func (u *User) drop(c *conn, why error) {
	abandoned := c.closed.Load()
	c.Close()
	if abandoned || !isBroken(why) {
		return
	}
	c.node.report(why)
	if errors.Is(why, errSilent) {
		u.agent.limitedLog.Warn("replacing a silent connection", "node", c.node.address, "user", u.name)
		u.pool.closeIdle(time.Now(), 0) // a middlebox that has dropped this connection may have dropped the idle ones too
	}
}

// retry runs an exchange on a connection from get, and repeats it on another whenever the connection breaks, until ctx
// ends. sent reports whether a node may have received the request in an attempt that it did not answer.
func (u *User) retry(ctx context.Context, get func(context.Context) (*conn, error), exchange func(*conn) error) (sent bool, err error) {
	for pause := backoff(0); ctx.Err() == nil; sent = true {
		c, err := get(ctx)
		if err != nil {
			return sent, err
		}
		err = u.use(ctx, c, exchange)
		if !isBroken(err) {
			return sent, err
		}
		pause.wait(ctx, c.node)
	}
	return sent, u.agent.nodes.timeoutError()
}

// pooled runs exchange on connections from the pool, and repeats it as retry does, for at most Config.Timeout.
func (u *User) pooled(ctx context.Context, exchange func(*conn) error) (sent bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	return u.retry(ctx, u.take, exchange)
}

// ask sends an idempotent request on a pooled connection, retries it across failovers, and returns the answer.
func (u *User) ask(ctx context.Context, kind string, message []byte) (answer []byte, err error) {
	_, err = u.pooled(ctx, exchangeOf(kind, message, &answer))
	return answer, err
}

// exchangeOf returns an exchange for use or retry that sends one request and stores its answer in *answer.
func exchangeOf(kind string, message []byte, answer *[]byte) func(*conn) error {
	return func(c *conn) (err error) {
		*answer, err = c.ask(kind, message)
		return err
	}
}
