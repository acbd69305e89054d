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
	"holdfast/internal/agentproto"
	"holdfast/internal/ctxtime"
	"holdfast/resp"
)

// RelayConfig connects a Relay to the source and to its agent.
type RelayConfig struct {
	Source  Source
	Process string        // random id of the agent's process: see AgentName
	Cluster resp.Upstream // the cluster, accessed as the agent's own user
	Timeout time.Duration // how long a command may wait for its reply, including any hold
	Log     *slog.Logger
	Server  func() *resp.Server // returns the agent's server; called only while clients have subscriptions
}

// AgentName returns the name with which the agent introduces itself to the nodes: the source's URL, "#" and the id of
// the agent's process.
func (c RelayConfig) AgentName() string { return c.Source.String() + "#" + c.Process }

// Relay is an agent's proxy during a migration. It sends each client command to the authoritative side, which is either
// the source or the cluster. Correctness does not depend on a Relay staying alive, connected or up to date, because
// each side itself tracks the writes to it, and refuses every command once a hold (the pause during a switch or
// rollback) has begun. The comment on Migrator explains the protocol.
type Relay struct {
	config     RelayConfig
	limitedLog *slog.Logger
	ctx        context.Context // canceled by Close
	cancel     context.CancelFunc
	running    sync.WaitGroup

	known      atomic.Pointer[status.Migration] // the cluster's record as last fetched; nil before the first fetch
	recordLost atomic.Bool                      // the cluster has lost its migration record after this agent saw the switch
	problem    atomic.Pointer[error]            // result of the last probe of the source, which Ready returns
	// holds lets all commands that wait for the same hold share one polling loop.
	holds   singleflight.Group
	pubsub  pubsub
	scripts scripts

	mu               sync.Mutex
	idle             []*conn
	server           string                // address and run_id of the source's server process that verifyServer last accepted
	backend          backend               // sequence number of the server process that verifyServer last accepted
	watchedAtCluster map[uint64]bool       // ids (watch numbers) of the clients' WATCHes that went to the cluster
	watches          map[uint64]*conn      // source connection of each client's WATCH, keyed by the WATCH's id; nil if its EXEC must abort
	logins           map[resp.Upstream]int // number of clients that are logged in as each user
}

const (
	pollInterval   = time.Second
	returnInterval = 50 * time.Millisecond // how often the Relay polls the cluster's record during a rollback
	retryInterval  = 20 * time.Millisecond
	freshTime      = time.Second            // a connection idle for longer is tested before it carries a command
	idleTime       = 30 * time.Second       // idle connections to the source are closed after this long
	holdGrace      = 100 * time.Millisecond // time beyond a hold's limit after which an agent abandons the hold
)

// errSwitched means that a command has not run at the source, and must be sent to the cluster, which is authoritative.
var errSwitched = errors.New("switched")

var errHeld = errors.New("the outcome of the switch is not known yet")

// NewRelay returns a Relay and starts its background polling. It waits for neither the source nor the cluster.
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

// Close stops the Relay and waits for its goroutines. Call it after the agent's clients have disconnected.
func (r *Relay) Close() {
	r.cancel()
	r.running.Wait()
}

// record returns the cluster's migration record as last fetched. It may be out of date, which is safe because a side
// that is not authoritative refuses commands.
func (r *Relay) record() status.Migration {
	if known := r.known.Load(); known != nil {
		return *known
	}
	return status.Migration{}
}

func (r *Relay) isSwitched() bool { return r.record().Truth() == status.Cluster }

// users returns the agent's own user, followed by the users as which clients have logged in. It omits users whose login
// the nodes refuse.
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

// fetchRecord fetches and caches the cluster's migration record. If endHoldOf is not empty, it names an attempt of
// holdfast migrate, and the cluster first abandons that attempt's hold if it is still in progress.
func (r *Relay) fetchRecord(ctx context.Context, endHoldOf string) (status.Migration, error) {
	user := r.config.Cluster
	if users := r.users(); len(users) > 0 { // the agent may have no login of its own, and then borrows a client's
		user = users[0]
	}
	reply, err := user.Call(ctx, fsm.Call{Args: agentproto.Args(agentproto.NameMigration, []byte(endHoldOf))})
	if err == nil && reply.IsError() {
		// Do not convert the reply with errorOf, which could mark the error as final: the agent must retry.
		err = fmt.Errorf("%s", reply[1:len(reply)-2])
	}
	if err != nil {
		return status.Migration{}, fmt.Errorf("ask the cluster about the migration: %w", err)
	}
	record, err := status.ParseMigration(respconn.Text(reply))
	if err != nil {
		return record, err
	}
	if record.Phase != "" || r.isSwitched() {
		// Set r.recordLost before r.known: without that flag, an empty migration record would let commands go to the
		// source.
		r.recordLost.Store(record.Phase == "")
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

// admit returns a connection to the source that watches an open gate, and waits for the end of a hold if necessary. It
// returns errSwitched if the cluster is authoritative. After any error, no client command has run.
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

// tryAdmit makes one attempt for admit. It returns nil, nil if the caller should check again at once, for example after
// a hold has ended.
func (r *Relay) tryAdmit(ctx context.Context, protocol int) (*conn, error) {
	if r.isSwitched() {
		return nil, nil
	}
	if r.known.Load() == nil { // fetch the migration record before using the source, which may have lost its gate long after a switch
		_, err := r.fetchRecord(ctx, "")
		return nil, err
	}
	c, err := r.take(ctx, protocol)
	switch {
	case err != nil:
		return nil, err
	case r.recordLost.Load() && c.gate.state != gateReturned:
		// This agent has seen a switch that the cluster's migration record has since lost. The source is stale, even if
		// it has also lost the closed gate that would show this.
		r.put(c)
		return nil, errOutOfDate
	case c.gate.isOpen():
		return c, nil
	}
	g := c.gate
	r.put(c)
	select {
	case result := <-r.holds.DoChan(g.String(), func() (any, error) { return nil, r.awaitGate(g) }):
		return nil, result.Err
	case <-ctx.Done():
		return nil, errHeld
	}
}

// awaitGate handles a held or closed gate. It waits until the gate's owner has no hold in progress, and then reopens
// the gate unless the cluster is authoritative. It returns an error if the gate shows that the source is stale.
func (r *Relay) awaitGate(g gate) error {
	record, err := r.awaitHoldEnd(g.owner, g.limit)
	if err != nil || record.Truth() == status.Cluster {
		return err
	}
	if stale := g.staleness(record); stale != nil {
		return r.confirmGateError(g, stale)
	}
	return r.reopen(g, record)
}

// awaitHoldEnd polls the cluster's record until owner has no hold in progress, and returns that record. It abandons a
// hold that lasts longer than limit, because the holdfast migrate that began it may have died.
func (r *Relay) awaitHoldEnd(owner string, limit time.Duration) (status.Migration, error) {
	for since := time.Now(); r.ctx.Err() == nil; ctxtime.Sleep(r.ctx, 2*time.Millisecond) {
		overdue := ""
		if time.Since(since) > limit+holdGrace {
			overdue = owner
		}
		switch record, err := r.fetchRecord(r.ctx, overdue); {
		case err != nil:
			ctxtime.Sleep(r.ctx, retryInterval)
		case record.Owner != owner || record.Phase != status.Holding && record.Phase != status.HoldingBack:
			return record, nil
		}
	}
	return status.Migration{}, r.ctx.Err()
}

// confirmGateError confirms an error that was derived from the gate g: it reads the gate again, and returns problem only if the
// gate still equals g. If the gate has changed, the error is obsolete, and confirmGateError returns nil.
func (r *Relay) confirmGateError(g gate, problem error) error {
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

// awaitClusterHold refreshes the migration record after the cluster has refused a request as stale. If a rollback's
// hold is in progress, it waits until the hold has ended, whether the rollback was completed or abandoned.
func (r *Relay) awaitClusterHold(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.config.Timeout)
	defer cancel()
	record, err := r.fetchRecord(ctx, "")
	if err == nil && record.Phase == status.HoldingBack {
		select {
		case result := <-r.holds.DoChan(record.Owner, func() (any, error) { return r.awaitHoldEnd(record.Owner, record.Hold) }):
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

// reopen replaces the held gate with an open gate, unless someone else has changed it first. The caller must have read
// the gate and then the record, and seen that the hold has ended with the source authoritative.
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
