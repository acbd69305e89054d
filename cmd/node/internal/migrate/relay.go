package migrate

import (
	"context"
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
	"holdfast/cmd/node/internal/retry"
	"holdfast/fsm"
	"holdfast/internal/ctxtime"
	"holdfast/resp"
)

// RelayConfig connects a Relay to the source and to its agent.
type RelayConfig struct {
	Source  Source
	Process string        // see AgentName
	Cluster resp.Upstream // as the agent's own user
	Timeout time.Duration // how long a command waits for its outcome
	Log     *slog.Logger
	Server  func() *resp.Server // the agent's; called only while it has subscribers
}

// AgentName is how an agent introduces itself to the nodes: by its source, and a random name for its process.
func (c RelayConfig) AgentName() string { return c.Source.String() + "#" + c.Process }

// Relay sends an agent's commands to the side that is the truth. Nothing depends on it staying alive, connected or informed: each side
// itself records the writes, and refuses every command once a hold has begun.
type Relay struct {
	config     RelayConfig
	limitedLog *slog.Logger
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	running    sync.WaitGroup

	known   atomic.Pointer[status.Migration] // what the cluster has last said; nil before that
	forgot  atomic.Bool                      // the cluster has no record, although the agent has seen it switch
	problem atomic.Pointer[error]            // of the last probe
	holds   singleflight.Group
	pubsub  pubsub
	scripts scripts

	mu               sync.Mutex
	idle             []*conn
	server           string                // that connections must lead to: see adopt
	place            place                 // of that server
	watchedAtCluster map[uint64]bool       // by the number of a client's WATCH
	watches          map[uint64]*conn      // by the number of a client's WATCH; nil if its EXEC must abort
	logins           map[resp.Upstream]int // how many clients have logged in as each user
}

const (
	pollInterval   = time.Second
	returnInterval = 50 * time.Millisecond // takes its place during the way back
	retryInterval  = 20 * time.Millisecond
	freshTime      = time.Second            // a connection that was idle for longer is tried before a write depends on it
	idleTime       = 30 * time.Second       // after which it is closed
	holdGrace      = 100 * time.Millisecond // for a switch to end its hold by itself
)

// errSwitched means that a command has not run, and belongs to the cluster.
var errSwitched = errors.New("switched")

var errHeld = errors.New("the outcome of the switch is not known yet")

// NewRelay returns a relay. It waits neither for the source nor for the cluster.
func NewRelay(config RelayConfig) *Relay {
	r := &Relay{
		config:           config,
		limitedLog:       lograte.Limit(config.Log),
		watchedAtCluster: map[uint64]bool{},
		watches:          map[uint64]*conn{},
		logins:           map[resp.Upstream]int{},
	}
	r.problem.Store(new(errors.New("the agent has not reached the source of --migrate-from")))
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

// record returns what the cluster has last said. It is only a hint: a side that is not the truth refuses commands.
func (r *Relay) record() status.Migration {
	if known := r.known.Load(); known != nil {
		return *known
	}
	return status.Migration{}
}

func (r *Relay) isSwitched() bool { return r.record().Truth() == status.Cluster }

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
	r.logins[user] += clients
	if r.logins[user] == 0 {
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
		err = fmt.Errorf("%s", reply[1:len(reply)-2]) // not errorOf, since no answer of a node is final for the agent
	}
	if err != nil {
		return status.Migration{}, fmt.Errorf("ask the cluster about the migration: %w", err)
	}
	record, err := status.ParseMigration(respconn.Text(reply))
	if err != nil {
		return record, err
	}
	if record.Phase != "" || r.isSwitched() { // before the swap, which sends commands to the source
		r.forgot.Store(record.Phase == "")
	}
	before := r.known.Swap(&record)
	switch was := before != nil && before.Truth() == status.Cluster; {
	case !was && record.Truth() == status.Cluster:
		r.config.Log.Info("the cluster is authoritative; --migrate-from is needed only for a rollback", "source", r.config.Source.String())
	case was && record.Truth() == status.Source:
		r.config.Log.Info("the source is authoritative again", "source", r.config.Source.String())
	}
	return record, nil
}

// admit returns a connection on which the gate was open. After an error nothing has run.
func (r *Relay) admit(ctx context.Context, protocol int) (*conn, error) {
	var cause error
	for ctx.Err() == nil {
		c, err := r.tryAdmit(ctx, protocol)
		switch {
		case r.isSwitched():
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
		cause = err
		if retry.IsFinal(err) {
			break
		}
		ctxtime.Sleep(ctx, retryInterval)
	}
	if cause == nil {
		cause = ctx.Err()
	}
	return nil, fsm.NewError("CLUSTERDOWN", fmt.Sprintf("the command did not run at %v: %v", r.config.Source, cause))
}

// tryAdmit returns neither a connection nor an error if there is reason to try again at once.
func (r *Relay) tryAdmit(ctx context.Context, protocol int) (*conn, error) {
	if r.isSwitched() {
		return nil, nil
	}
	if r.known.Load() == nil { // long after the switch, the source may have lost its gate
		_, err := r.ask(ctx, "")
		return nil, err
	}
	c, err := r.take(ctx, protocol)
	switch {
	case err != nil:
		return nil, err
	case r.forgot.Load() && c.gate.state != gateReturned: // the source may have lost the gate that would say so
		r.put(c)
		return nil, errOutOfDate
	case c.gate.isOpen():
		return c, nil
	}
	g := c.gate
	r.put(c)
	select {
	case result := <-r.holds.DoChan(g.String(), func() (any, error) { return nil, r.outwait(g) }):
		return nil, result.Err
	case <-ctx.Done():
		return nil, errHeld
	}
}

// outwait returns when the cluster has switched or the gate is open again.
func (r *Relay) outwait(g gate) error {
	record, err := r.outwaitHold(g.owner, g.limit)
	if err != nil || record.Truth() == status.Cluster {
		return err
	}
	if stale := g.staleness(record); stale != nil {
		return r.ifStill(g, stale)
	}
	return r.reopen(g, record)
}

// outwaitHold returns the record once an owner no longer holds commands. It ends a hold that exceeds its limit, because the command
// that began it may be dead.
func (r *Relay) outwaitHold(owner string, limit time.Duration) (status.Migration, error) {
	for since := time.Now(); r.ctx.Err() == nil; ctxtime.Sleep(r.ctx, 2*time.Millisecond) {
		overdue := ""
		if time.Since(since) > limit+holdGrace {
			overdue = owner
		}
		switch record, err := r.ask(r.ctx, overdue); {
		case err != nil:
			ctxtime.Sleep(r.ctx, retryInterval)
		case record.Owner != owner || record.Phase != status.Holding && record.Phase != status.HoldingBack:
			return record, nil
		}
	}
	return status.Migration{}, r.ctx.Err()
}

// ifStill returns an error about a gate, unless the gate has changed since the record was read.
func (r *Relay) ifStill(g gate, problem error) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	c, err := r.take(ctx, 2)
	if err != nil {
		return err
	}
	defer r.put(c)
	if c.gate != g {
		return nil
	}
	return problem
}

// outwaitCluster follows a refusal as stale. It returns when the way back has ended its hold, either way.
func (r *Relay) outwaitCluster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	record, err := r.ask(ctx, "")
	if err == nil && record.Phase == status.HoldingBack {
		select {
		case result := <-r.holds.DoChan(record.Owner, func() (any, error) { return r.outwaitHold(record.Owner, record.Hold) }):
			err = result.Err
		case <-ctx.Done():
			err = errHeld
		}
	}
	if err != nil {
		return fsm.NewError("CLUSTERDOWN", fmt.Sprintf("the command did not run: %v", err))
	}
	return nil
}

func (r *Relay) reopen(held gate, record status.Migration) error {
	ctx, cancel := context.WithTimeout(r.ctx, r.config.Timeout)
	defer cancel()
	c, err := r.take(ctx, 2)
	if err != nil {
		return err
	}
	if c.gate == held {
		if err := c.write(ctx, respconn.Args("SET", gateKey, reopened(held, record).String())); err != nil {
			c.Close()
			return err
		}
		if record.Phase != status.Returned {
			r.config.Log.Warn("the switch was abandoned; commands go to the source again")
		}
	}
	r.put(c)
	return nil
}
