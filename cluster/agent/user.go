package agent

import (
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// User is the keyspace with the rights of one user. Its methods are those of resp.Upstream.
type User struct {
	agent *Agent
	credentials
	ctx    context.Context // ends when the agent closes or forgets the user
	cancel context.CancelFunc

	clients int       // connections that have logged in as this user; guarded by agent.mu, like last
	last    time.Time // when the last of them ended

	refused atomic.Bool // the nodes do not let the user in

	outbox       *outbox.Outbox
	wake         chan struct{}
	secret       atomic.Value // a []byte, which proves that the ids of this user's requests belong to this agent
	registeredIn string       // the cluster that gave the outbox its incarnation; only sendWrites uses it

	reads     reads
	events    events
	awaiting  outbox.Awaiting
	hearing   sync.Once            // starts hearAnswers
	answers   atomic.Pointer[conn] // where answers to clients that wait come from
	publishes publishes
	publisher []byte // secret of the source of this user's messages

	mu      sync.Mutex
	idle    []*conn
	blocked map[uint64]context.CancelCauseFunc // clients in Await, by number
}

func newUser(a *Agent, who credentials) *User {
	u := &User{agent: a, credentials: who, wake: make(chan struct{}, 1), publisher: newSecret(), blocked: map[uint64]context.CancelCauseFunc{}}
	u.ctx, u.cancel = context.WithCancel(a.ctx)
	u.outbox = outbox.New(a.config.Timeout, a.config.MaxBytes, u.wakeWriter)
	u.awaiting.Write = u.writeCommand
	return u
}

// UserName returns the name of the user.
func (u *User) UserName() string { return u.name }

// LoggedIn reports whether the nodes let the user in. Its password may have changed since Login.
func (u *User) LoggedIn() bool { return !u.refused.Load() }

// Users returns the rights of all users that have logged in here, without passwords.
func (u *User) Users() *fsm.Users { return u.agent.rights.Load() }

// LearnUsers waits until a node has said what the agent's own user may do.
func (u *User) LearnUsers(ctx context.Context) (bool, error) {
	_, err := u.agent.nodes.wait(ctx)
	return err == nil, err
}

// LearnRights asks a node what the user may do now, and for the MaxStaged of Status.
func (u *User) LearnRights(ctx context.Context) error {
	answer, err := u.ask(ctx, "OPEN", nil)
	if err != nil {
		return err
	}
	said, err := readWelcome(answer)
	if err == nil {
		u.agent.learnRights(said.user)
		u.agent.maxStaged.Store(said.maxStaged)
	}
	return err
}

// Setting has nothing: an agent has its own limits.
func (u *User) Setting(string) (string, bool) { return "", false }

// CheckScript leaves it to the node.
func (u *User) CheckScript([][]byte) error { return nil }

// Status says which node the agent uses.
func (u *User) Status() status.Status {
	nodes := u.agent.nodes
	nodes.mu.Lock()
	defer nodes.mu.Unlock()
	if nodes.current == nil {
		return status.Status{MaxStaged: u.agent.maxStaged.Load()}
	}
	return status.Status{NodeID: nodes.said.nodeID, LeaderID: nodes.said.nodeID, PendingWrites: u.outbox.Pending(), KnowsMoves: true,
		MaxStaged: u.agent.maxStaged.Load()}
}

// Login returns the keyspace for another user. The nodes check the password each time. Leave has to be called when it is not
// needed any more.
func (u *User) Login(ctx context.Context, name, password string) (*User, error) {
	who := credentials{name, password}
	c, err := u.agent.connect(ctx, who)
	if err != nil {
		return nil, err
	}
	other := u.agent.user(who)
	if other != u.agent.User { // as in connect
		other.refused.Store(false)
	}
	other.put(c)
	return other, nil
}

// Leave ends what Login has begun.
func (u *User) Leave() {
	u.agent.mu.Lock()
	defer u.agent.mu.Unlock()
	u.clients--
	u.last = time.Now()
}

// close ends the user. What waits gets an error, and the cluster forgets the requests.
func (u *User) close(ctx context.Context) {
	u.outbox.Close()
	u.end(ctx)
	u.cancel()
	u.outbox.Abort()
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.idle {
		u.agent.drop(c, nil)
	}
	u.idle = nil
}

// Call has a node run a command that is about the node or the cluster.
func (u *User) Call(ctx context.Context, call fsm.Call) (fsm.Reply, error) {
	var e wire.Encoder
	fsm.AppendCalls(&e, []fsm.Call{call})
	return u.ask(ctx, "CALL", e.Buf)
}

// Dump returns what a node answers to SYNC, or to PSYNC if position is set.
func (u *User) Dump(ctx context.Context, position, eofMark bool) (io.ReadCloser, error) {
	c, err := u.connect(ctx)
	if err != nil {
		return nil, err
	}
	options := [][]byte{[]byte("rdb-only"), []byte("1")}
	if eofMark {
		options = append(options, []byte("capa"), []byte("eof"))
	}
	if _, err = c.do("REPLCONF", options...); err == nil && position {
		err = c.send("PSYNC", []byte("?"), []byte("-1"))
	} else if err == nil {
		err = c.send("SYNC")
	}
	if err != nil {
		u.agent.drop(c, err)
		return nil, err
	}
	return dump{c.r, c}, nil
}

type dump struct {
	io.Reader
	c *conn
}

func (d dump) Close() error {
	d.c.node.remove(d.c)
	return d.c.Close()
}

// ask sends a message to a node, and to the next one if there is no answer.
func (u *User) ask(ctx context.Context, kind string, message []byte) ([]byte, error) {
	answer, _, err := u.askCluster(ctx, kind, message)
	return answer, err
}

// askCluster is ask that also returns which cluster has answered.
func (u *User) askCluster(ctx context.Context, kind string, message []byte) (answer []byte, cluster string, err error) {
	ctx, cancel := context.WithTimeout(ctx, u.agent.config.Timeout)
	defer cancel()
	for {
		c, err := u.take(ctx)
		if err != nil {
			return nil, "", err
		}
		answer, err := c.ask(kind, message)
		if isAnswer(err) {
			u.put(c)
			return answer, c.cluster, err
		}
		u.agent.drop(c, err)
	}
}

// take returns a connection that nobody else uses.
func (u *User) take(ctx context.Context) (*conn, error) {
	present, _ := u.agent.nodes.state()
	u.mu.Lock()
	for n := len(u.idle); n > 0; n = len(u.idle) {
		c := u.idle[n-1]
		u.idle[n-1] = nil
		u.idle = u.idle[:n-1]
		if c.node == present {
			u.mu.Unlock()
			return c, nil
		}
	}
	u.mu.Unlock()
	return u.connect(ctx)
}

// connect opens a connection for the user.
func (u *User) connect(ctx context.Context) (*conn, error) {
	c, err := u.agent.connect(ctx, u.credentials)
	if u != u.agent.User { // nodes.loggedIn knows whether that one may log in
		u.refused.Store(isRefusal(err))
	}
	return c, err
}

// idleTime is how long a connection waits for take. Nodes have many agents.
const idleTime = 10 * time.Second

// put keeps a connection for take.
func (u *User) put(c *conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ctx.Err() != nil {
		u.agent.drop(c, nil)
		return
	}
	c.idleSince = time.Now()
	u.idle = append(u.idle, c)
}

// closeIdle closes the connections that have been idle since a time, except for the keep newest.
func (u *User) closeIdle(since time.Time, keep int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := 0
	for n < len(u.idle)-keep && !u.idle[n].idleSince.After(since) { // the oldest comes first
		u.agent.drop(u.idle[n], nil)
		n++
	}
	u.idle = slices.Delete(u.idle, 0, n)
}

// connect logs a user in at the present node, or at the next one if that does not answer.
func (a *Agent) connect(ctx context.Context, who credentials) (*conn, error) {
	for {
		n, err := a.nodes.wait(ctx)
		if err != nil {
			return nil, err
		}
		release, ok := a.takeSlot(ctx)
		if !ok {
			return nil, errNoSlot
		}
		c, err := dial(ctx, n, &a.config, who, loginTimeout)
		if err == nil {
			c.release = release
		} else {
			release()
		}
		switch err = a.nodes.admit(n, c, err); {
		case err == nil && n.add(c):
			a.learnRights(c.welcome.user)
			return c, nil
		case err == nil:
			c.Close()
		case isRefusal(err):
			return nil, err
		case ctx.Err() != nil: // the client has gone, so this says nothing about the node
			return nil, errNoNode
		default:
			a.nodes.leave(n, err)
		}
	}
}

var errNoSlot = outbox.NewError("CLUSTERDOWN", "the agent has no file descriptor left for its node; the command did not run")

// takeSlot waits until another connection fits into Config.MaxConns, and closes idle ones to that end: every login of a client
// leaves one.
func (a *Agent) takeSlot(ctx context.Context) (release func(), ok bool) {
	for {
		select {
		case a.slots <- struct{}{}:
			return sync.OnceFunc(func() { <-a.slots }), true
		default:
		}
		if ctx.Err() != nil {
			return nil, false
		}
		for _, u := range a.allUsers() {
			u.closeIdle(time.Now(), 0)
		}
		if len(a.slots) == cap(a.slots) {
			sleep(ctx, checkInterval)
		}
	}
}

// drop ends a connection. Unless the error is an answer of the node, the node has probably died.
func (a *Agent) drop(c *conn, why error) {
	c.Close()
	c.node.remove(c)
	if !isAnswer(why) {
		a.nodes.leave(c.node, why)
	}
}
