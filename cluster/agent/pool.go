package agent

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/internal/ctxtime"
	"holdfast/internal/errcode"
)

const (
	idleTime  = 10 * time.Second       // after which a connection that nobody needs is closed: nodes have many agents
	maxDials  = 4                      // of one user at a time
	dialPause = 250 * time.Millisecond // after a node has turned a connection down
)

// pool has a user's connections for requests. A request takes whichever comes first, one that another request returns or a new
// one. So a node that admits no more connections slows the user down, but does not stop it.
type pool struct {
	open atomic.Int32 // connections, idle or taken

	mu      sync.Mutex
	idle    []*conn   // the oldest first
	waiting list.List // of chan taken, with room for one
	dialing int
}

type taken struct {
	conn *conn
	err  error
}

// take returns a connection that nobody else uses. It goes back through use or put.
func (u *User) take(ctx context.Context) (*conn, error) {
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
	if p.dialing < min(maxDials, p.waiting.Len()) && u.ctx.Err() == nil {
		p.dialing++
		u.agent.wg.Go(u.grow)
	}
	p.mu.Unlock()
	var err error
	select {
	case t := <-got:
		return t.conn, t.err
	case <-ctx.Done():
		err = u.agent.nodes.whyLate()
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

// grow opens connections while requests wait for one.
func (u *User) grow() {
	for u.needsDial() {
		_, changed := u.agent.nodes.state()
		c, err := u.connect(u.ctx)
		switch {
		case err == nil:
			u.adopt(c)
		case err == errMaxClients, errcode.Has(err, "CLUSTERDOWN"), u.pool.open.Load() > 0:
			ctxtime.Sleep(u.ctx, dialPause)
		default:
			select {
			case <-changed: // another process has taken the node's address
			case <-time.After(slowAnswer):
				u.refused.Store(isRefusal(err))
				u.pool.fail(err)
			}
		}
	}
}

// needsDial counts a caller of grow out if the others suffice.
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

// connect opens a connection for the user, outside the pool.
func (u *User) connect(ctx context.Context) (*conn, error) { return u.agent.connect(ctx, u.login()) }

func (u *User) connectWithin(ctx context.Context, timeout time.Duration) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return u.connect(ctx)
}

// fail ends the wait of all requests.
func (p *pool) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.waiting.Len() > 0 {
		p.waiting.Remove(p.waiting.Front()).(chan taken) <- taken{err: err}
	}
}

// adopt adds a connection that has just logged in.
func (u *User) adopt(c *conn) {
	u.refused.Store(false)
	c.joinPool(&u.pool)
	u.put(c)
}

// takeSpare is take for a request that may hold its connection for long. It leaves the others one, since a full node allows no new one.
func (u *User) takeSpare(ctx context.Context) (*conn, error) {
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

// put hands a connection to the request that has waited longest, or keeps it.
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

// closeIdle closes the connections that have been idle since a time, except for the keep newest.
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

// use runs one exchange on a connection, and then returns that to the pool or closes it.
func (u *User) use(ctx context.Context, c *conn, exchange func(*conn) error) error {
	c.patience = u.agent.patience(c)
	err := c.within(ctx, exchange)
	if c.node.hasMoved() {
		u.agent.invalidateCopies()
	}
	if errcode.Has(err, "NOAUTH") { // the node had let the user in by an outdated password
		err = linkError{err}
	}
	switch {
	case isBroken(err):
		u.drop(c, err)
	case errcode.Has(err, "ERR") && err != errTooLong: // the node closes the connection after a protocol error
		c.Close()
	default:
		u.put(c)
	}
	return err
}

// drop ends a connection that has failed, and has watch check the node.
func (u *User) drop(c *conn, why error) {
	abandoned := c.closed.Load()
	c.Close()
	if abandoned || !isBroken(why) {
		return
	}
	c.node.report(why)
	if errors.Is(why, errSilent) {
		u.agent.limitedLog.Warn("replacing a silent connection", "node", c.node.address, "user", u.name)
		u.pool.closeIdle(time.Now(), 0) // whatever has forgotten it may have forgotten those too
	}
}

// retry runs an exchange on a connection from get, and again on another while they break. sent says whether a node may have got
// the request in an attempt that it has not answered.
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
	return sent, u.agent.nodes.whyLate()
}

// pooled is retry on the pool, for Config.Timeout at most.
func (u *User) pooled(ctx context.Context, exchange func(*conn) error) (sent bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	return u.retry(ctx, u.take, exchange)
}

// ask sends a message that may run twice, and returns the answer.
func (u *User) ask(ctx context.Context, kind string, message []byte) (answer []byte, err error) {
	_, err = u.pooled(ctx, question(kind, message, &answer))
	return answer, err
}

// question returns the exchange of one message.
func question(kind string, message []byte, answer *[]byte) func(*conn) error {
	return func(c *conn) (err error) {
		*answer, err = c.ask(kind, message)
		return err
	}
}
