package agent

import (
	"context"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/internal/overlap"
)

// User is the keyspace with the rights of one user. Its methods are those of resp.Upstream. Each returns when its context ends,
// and after Config.Timeout at the latest unless it says otherwise.
type User struct {
	agent *Agent
	credentials
	secret []byte          // proves that the user's request ids and its ticket belong to this agent
	ctx    context.Context // ends when the agent closes or forgets the user
	cancel context.CancelFunc

	clients int       // connections that have logged in as this user; guarded by agent.mu, like last
	last    time.Time // when the last of them ended

	ticket     atomic.Uint64 // see renewTicket; 0 without one
	rotated    atomic.Bool   // the nodes refuse the password
	refused    atomic.Bool   // and there is no other way in
	wakeKeeper chan struct{}

	pool      pool
	outbox    *outbox.Outbox
	writes    writes
	reads     lanes
	touches   lanes
	logins    lanes
	publishes publishes
	events    events
	blocking  blocking
}

func newUser(a *Agent, who credentials) *User {
	u := &User{agent: a, credentials: who, secret: newSecret(), wakeKeeper: make(chan struct{}, 1)}
	u.ctx, u.cancel = context.WithCancel(a.ctx)
	u.writes.wake = make(chan struct{}, 1)
	u.writes.landed = make(chan struct{}, overlap.MaxWrites)
	u.outbox = outbox.New(a.config.Timeout, a.config.MaxBytes, func() { notify(u.writes.wake) })
	window := func() int { return a.nodes.plan().Reads() }
	readers := func() int { return max(readLanes, window()) }
	u.reads = lanes{user: u, most: readers, send: u.sendReads}
	u.touches = lanes{user: u, most: readers, send: u.sendTouches}
	u.logins = lanes{user: u, most: window, send: u.sendLogins}
	u.publishes = publishes{lanes: lanes{user: u, most: func() int { return 1 }, send: u.sendPublishes}, secret: newSecret()}
	u.events = events{wake: make(chan struct{}, 1), wanted: map[Subscription]int{}, ended: map[Subscription]error{}}
	u.blocking = blocking{wake: make(chan struct{}, 1), clients: map[uint64]context.CancelCauseFunc{}}
	u.blocking.awaiting.Write = u.writeCommand
	return u
}

// UserName returns the name of the user.
func (u *User) UserName() string { return u.name }

// Users returns the rights of all users that have logged in here, without passwords.
func (u *User) Users() *fsm.Users { return u.agent.rights.Load() }

// LearnUsers waits until a node has said what the agent's own user may do, for as long as ctx allows.
func (u *User) LearnUsers(ctx context.Context) (bool, error) {
	_, err := u.agent.nodes.wait(ctx)
	return err == nil, err
}

// LearnRights asks a node what the user may do now, and for what Setting and Status return.
func (u *User) LearnRights(ctx context.Context) error {
	_, err := u.refresh(ctx)
	return err
}

// Setting returns one of the node's settings that apply to the agent's clients. It is a second old at most.
func (u *User) Setting(name string) (string, bool) {
	value, ok := u.agent.limits.Load().settings[name]
	return value, ok
}

// CheckScript leaves it to the node.
func (u *User) CheckScript([][]byte) error { return nil }

// Status says which node the agent uses.
func (u *User) Status() status.Status {
	limits := u.agent.limits.Load()
	now := status.Status{MaxStaged: limits.maxStaged, Version: limits.version}
	nodes := u.agent.nodes
	now.Distance = nodes.distance()
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	now.AgentMoves = nodes.moves
	if nodes.current != nil {
		now.NodeID, now.LeaderID = nodes.said.NodeID, nodes.said.NodeID
		now.PendingWrites = u.outbox.Pending()
		now.KnowsMoves = true
	}
	return now
}

// close ends the user. What waits gets an error, and the cluster forgets the requests and the ticket.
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
