package agent

import (
	"context"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/jitter"
	"holdfast/internal/overlap"
)

// User gives access to the cluster with the permissions of one ACL user, and implements resp.Upstream. Each method
// returns when its context ends, and after Config.Timeout at the latest unless its comment says otherwise.
type User struct {
	agent *Agent
	credentials
	secret []byte          // proves to the nodes that the user's request ids and ticket belong to this agent
	ctx    context.Context // canceled when the agent closes or forgets the user
	cancel context.CancelFunc

	clients int       // number of client connections logged in as this user; guarded by agent.mu, as is last
	last    time.Time // when a logged-in client last left

	ticket       atomic.Uint64 // replaces the password on new connections; 0 if there is none: see renewTicket
	rotated      atomic.Bool   // the nodes refuse the password, though a ticket for the previous one may still work
	refused      atomic.Bool   // the user cannot log in at all, with neither password nor ticket
	rechecks     atomic.Int32  // how many checks of the login are due: see Agent.recheckLogins
	wakeMaintain chan struct{}

	pool      pool
	outbox    *outbox.Outbox
	writes    writes
	reads     batcher
	touches   batcher
	logins    batcher
	receivers batcher
	publishes publishes
	events    events
	blocking  blocking
}

func newUser(a *Agent, who credentials) *User {
	u := &User{agent: a, credentials: who, secret: newSecret(), wakeMaintain: make(chan struct{}, 1)}
	u.ctx, u.cancel = context.WithCancel(a.ctx)
	u.writes.wake = make(chan struct{}, 1)
	u.writes.completed = make(chan struct{}, overlap.MaxWrites)
	u.writes.registerPause = jitter.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}
	u.outbox = outbox.New(a.config.Timeout, a.config.MaxBytes, func() { notify(u.writes.wake) })
	window := func() int { return a.nodes.plan().Reads() }
	u.reads = batcher{user: u, window: window, bypasses: true, send: u.sendReads}
	u.touches = batcher{user: u, window: window, bypasses: true, send: u.sendTouches}
	u.receivers = batcher{user: u, window: window, send: u.sendReceivers}
	u.logins = batcher{user: u, window: window, send: u.sendLogins}
	u.publishes = publishes{batcher: batcher{user: u, window: func() int { return 1 }, send: u.sendPublishes}, secret: newSecret()}
	u.events = events{wake: make(chan struct{}, 1), wanted: map[Subscription]int{}, ended: map[Subscription]error{}}
	u.blocking = blocking{wake: make(chan struct{}, 1), clients: map[uint64]context.CancelCauseFunc{}}
	u.blocking.awaiting.Write = u.writeCommand
	u.blocking.awaiting.Received = u.confirmAnswer
	return u
}

// UserName returns the name of the ACL user.
func (u *User) UserName() string { return u.name }

// Incarnation returns the number of the user's registration with the cluster, or 0 while it has none. The number
// changes when the agent finds that the registration has expired, and with it the keys that its clients WATCH.
func (u *User) Incarnation() uint64 { return u.outbox.Incarnation() }

// Users returns the ACL rules, without passwords, of all users that have logged in through this agent.
func (u *User) Users() *fsm.Users { return u.agent.rights.Load() }

// LearnUsers waits until the agent is connected to a node, and has thereby learned the permissions of the agent's own
// user. Only ctx bounds the wait.
func (u *User) LearnUsers(ctx context.Context) (bool, error) {
	_, err := u.agent.nodes.wait(ctx)
	return err == nil, err
}

// LearnRights fetches the user's current permissions from a node, and refreshes what Setting and Status return.
func (u *User) LearnRights(ctx context.Context) error {
	_, err := u.refresh(ctx)
	return err
}

// Setting returns one of the node's settings that apply to the agent's clients, from a cache that is refreshed about
// every second.
func (u *User) Setting(name string) (string, bool) {
	value, ok := u.agent.limits.Load().settings[name]
	return value, ok
}

// CheckScript accepts every script, because the node checks it when the command arrives.
func (u *User) CheckScript([][]byte) error { return nil }

// Status returns the part of a node's status that an agent knows, such as the node in use, its distance and the cluster
// version.
func (u *User) Status() status.Status {
	limits := u.agent.limits.Load()
	now := status.Status{MaxStaged: limits.maxStaged, Version: limits.version}
	nodes := u.agent.nodes
	now.Distance = nodes.distance()
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	now.AgentMoves, now.ClusterID = nodes.moves, nodes.cluster
	if nodes.current != nil {
		now.NodeID, now.LeaderID = nodes.lastWelcome.NodeID, nodes.lastWelcome.NodeID
		now.PendingWrites = u.outbox.Pending()
		now.KnowsMoves = true
	}
	return now
}

// close stops the user. Its pending commands fail, and the cluster is asked to remove its registration and ticket.
func (u *User) close(ctx context.Context) {
	u.outbox.Close()
	if u.outbox.Registered() || u.ticket.Load() != 0 {
		if _, err := u.ask(ctx, agentproto.NameEnd, u.identity()); err != nil {
			u.agent.config.Logger.Warn("deregistration failed; the cluster will expire this agent", "error", err)
		}
	}
	u.cancel()
	u.refused.Store(true)
	u.outbox.Abort()
	u.pool.closeIdle(time.Now(), 0)
}
