package move

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"holdfast/cluster/lograte"
	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
	"holdfast/resp"
)

// RelayConfig connects a Relay to the source and to its agent.
type RelayConfig struct {
	Source  typed.URL
	TLS     *tls.Config   // for a rediss:// source
	Cluster resp.Upstream // as the agent's own user
	Timeout time.Duration // how long a command waits for its outcome
	Log     *slog.Logger
	Server  func() *resp.Server // the agent's; called only while it has subscribers
}

// Relay sends an agent's commands to the source until the switch. Nothing depends on it staying alive or connected: the source
// itself records each write, and refuses every command once a hold has begun.
type Relay struct {
	config     RelayConfig
	limitedLog *slog.Logger
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	running    sync.WaitGroup

	asked    atomic.Bool // the cluster has said whether it has switched
	switched atomic.Bool
	reached  atomic.Bool // the source has let the agent in
	holds    singleflight.Group
	pubsub   pubsub

	mu      sync.Mutex
	idle    []*conn
	watches map[uint64]*conn      // by the number of a client's WATCH; nil if its EXEC must abort
	logins  map[resp.Upstream]int // how many clients have logged in as each user
}

const (
	pollInterval  = time.Second
	retryInterval = 20 * time.Millisecond
	freshTime     = time.Second            // a connection that was idle for longer is tried before a write depends on it
	idleTime      = 30 * time.Second       // after which it is closed
	holdGrace     = 100 * time.Millisecond // for a switch to end its hold by itself
)

// errSwitched means that a command has not run, and belongs to the cluster.
var errSwitched = errors.New("switched")

// NewRelay returns a relay. It waits neither for the source nor for the cluster.
func NewRelay(config RelayConfig) *Relay {
	r := &Relay{config: config, limitedLog: lograte.Limit(config.Log), watches: map[uint64]*conn{}, logins: map[resp.Upstream]int{}}
	r.pubsub.clients = map[subscription]map[upstream]int{}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.running.Go(r.poll)
	return r
}

// Close ends the relay, after the agent's clients are gone.
func (r *Relay) Close() {
	r.cancel()
	r.running.Wait()
}

// poll lets an agent without traffic learn of the switch. It also fetches its users' rights, because no node sees their commands.
func (r *Relay) poll() {
	for !r.switched.Load() && r.ctx.Err() == nil {
		if _, err := r.ask(r.ctx, ""); err == nil {
			for _, user := range r.users() {
				user.LearnRights(r.ctx)
			}
		}
		if !r.reached.Load() && !r.switched.Load() {
			r.probe()
		}
		r.closeIdle(idleTime)
		sleep(r.ctx, pollInterval)
	}
	sleep(r.ctx, pollInterval) // for the source's last messages
	r.closeIdle(0)
	r.pubsub.close()
}

func (r *Relay) probe() {
	c, err := r.take(r.ctx, 2)
	if err != nil {
		r.limitedLog.Warn("cannot relay to the source", "source", r.config.Source.String(), "error", err)
		return
	}
	r.put(c)
	r.reached.Store(true)
}

// Ready fails until the source has answered once, so that a wrong --move-from stops a rolling deployment. An agent without a login
// of its own passes: only a client can tell it that the source is no longer needed.
func (r *Relay) Ready() error {
	if r.reached.Load() || r.switched.Load() || !r.config.Cluster.LoggedIn() {
		return nil
	}
	return errors.New("the agent has not reached the source of --move-from")
}

// users returns the agent's own user, and then those of its clients, unless the nodes refuse them.
func (r *Relay) users() []resp.Upstream {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.AppendSeq([]resp.Upstream{r.config.Cluster}, maps.Keys(r.logins))
	return slices.DeleteFunc(all, func(user resp.Upstream) bool { return !user.LoggedIn() })
}

func (r *Relay) countLogin(user resp.Upstream, clients int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.logins[user] += clients; r.logins[user] == 0 {
		delete(r.logins, user)
	}
}

// ask returns the cluster's record, after ending the hold of an owner if one is given.
func (r *Relay) ask(ctx context.Context, endHoldOf string) (status.Migration, error) {
	user := r.config.Cluster
	if users := r.users(); len(users) > 0 { // the agent may have no login of its own
		user = users[0]
	}
	reply, err := user.Call(ctx, fsm.Call{Args: respconn.Args("AGENT", "MIGRATION", endHoldOf)})
	if err == nil && reply.IsError() {
		err = fmt.Errorf("%s", reply[1:len(reply)-2])
	}
	if err != nil {
		return status.Migration{}, fmt.Errorf("ask the cluster about the move: %w", err)
	}
	record, err := status.ParseMigration(respconn.Text(reply))
	if err != nil {
		return record, err
	}
	if record.Phase == status.Switched && !r.switched.Swap(true) {
		r.config.Log.Info("the move is complete; --move-from can be removed", "source", r.config.Source.String())
	}
	r.asked.Store(true)
	return record, nil
}

// admit returns a connection on which the gate was open. After an error nothing has run.
func (r *Relay) admit(ctx context.Context, protocol int) (*conn, error) {
	var cause error
	for ctx.Err() == nil {
		c, err := r.tryAdmit(ctx, protocol)
		switch {
		case r.switched.Load():
			if c != nil {
				c.Close()
			}
			return nil, errSwitched
		case c != nil:
			return c, nil
		case err == nil:
			continue
		}
		r.limitedLog.Warn("cannot relay to the source", "source", r.config.Source.String(), "error", err)
		if cause = err; errors.As(err, new(refusal)) {
			break
		}
		sleep(ctx, retryInterval)
	}
	if cause == nil {
		cause = ctx.Err()
	}
	return nil, fsm.NewError("CLUSTERDOWN", fmt.Sprintf("the command did not run at %v: %v", r.config.Source, cause))
}

// tryAdmit returns neither a connection nor an error if there is reason to try again at once.
func (r *Relay) tryAdmit(ctx context.Context, protocol int) (*conn, error) {
	if r.switched.Load() {
		return nil, nil
	}
	if !r.asked.Load() { // long after the switch, the source may have lost its gate
		_, err := r.ask(ctx, "")
		return nil, err
	}
	c, err := r.take(ctx, protocol)
	if err != nil || c.gate.isOpen() {
		return c, err
	}
	g := c.gate
	r.put(c)
	select {
	case result := <-r.holds.DoChan(g.String(), func() (any, error) { return nil, r.outwait(g) }):
		return nil, result.Err
	case <-ctx.Done():
		return nil, errors.New("the outcome of the switch is not known yet")
	}
}

// outwait returns when the cluster has switched or the gate is open again. It ends a hold that exceeds its limit, because the
// command that began it may be dead.
func (r *Relay) outwait(g gate) error {
	for since := time.Now(); r.ctx.Err() == nil; sleep(r.ctx, 2*time.Millisecond) {
		overdue := ""
		if time.Since(since) > g.limit+holdGrace {
			overdue = g.owner
		}
		switch record, err := r.ask(r.ctx, overdue); {
		case err != nil:
			sleep(r.ctx, retryInterval)
		case record.Phase == status.Switched:
			return nil
		case g.state == gateClosed:
			return errOutOfDate
		case record.ID != g.id:
			return errOtherCluster
		case record.Phase != status.Holding || record.Owner != g.owner:
			return r.reopen(g)
		}
	}
	return r.ctx.Err()
}

func (r *Relay) reopen(held gate) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	c, err := r.take(ctx, 2)
	if err != nil {
		return err
	}
	if c.gate == held {
		reply, err := c.transact(ctx, [][][]byte{respconn.Args("SET", gateKey, reopened(held).String())})
		if err == nil && reply.IsError() {
			err = refuse("%s", reply[1:len(reply)-2])
		}
		if err != nil {
			c.Close()
			return err
		}
		r.config.Log.Warn("the switch was given up; commands go to the source again")
	}
	r.put(c)
	return nil
}

// take returns an armed connection.
func (r *Relay) take(ctx context.Context, protocol int) (c *conn, err error) {
	r.mu.Lock()
	for i, idle := range slices.Backward(r.idle) {
		if idle.protocol == protocol {
			c, r.idle = idle, slices.Delete(r.idle, i, i+1)
			break
		}
	}
	r.mu.Unlock()
	if c == nil {
		if c, err = dial(ctx, r.config.Source, r.config.TLS, protocol); err != nil {
			return nil, err
		}
	}
	if time.Since(c.armed) > freshTime || !c.gate.isOpen() {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if err := c.arm(ctx); err != nil {
			r.drop(c)
			return nil, err
		}
	}
	return c, nil
}

func (r *Relay) put(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.switched.Load() {
		c.Close()
		return
	}
	r.idle = append(r.idle, c)
}

// drop closes a broken connection, and the idle ones, which have probably broken with it.
func (r *Relay) drop(c *conn) {
	c.Close()
	r.closeIdle(0)
}

func (r *Relay) closeIdle(after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = slices.DeleteFunc(r.idle, func(c *conn) bool {
		old := time.Since(c.armed) >= after
		if old {
			c.Close()
		}
		return old
	})
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
