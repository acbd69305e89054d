// Package agent is the upstream half of the sidecar proxy. An agent holds no keys and is not a Raft member: it forwards its
// clients' commands to one node's client port, and fails over to another node without their noticing.
//
//	agent.go      lifecycle, and the ACL users that its clients have authenticated as
//	nodes.go      the node in use, its health check, and when to fail over
//	search.go     finding the next node
//	identity.go   which cluster the agent belongs to, and when that changes
//	conn.go       a connection to a node
//	user.go       the keyspace with one user's rights, and that user's connection pool
//	writes.go     writes, deduplicated by request id so that resending is safe
//	reads.go      read batching
//	events.go     subscriptions: Pub/Sub messages and keyspace events
//	publishes.go  PUBLISH and SPUBLISH
//	blocking.go   blocked clients
//
// The other side of the connection is in package resp (agent_commands.go) and package cluster
// (write_agent.go).
package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/lograte"
	"holdfast/cluster/outbox"
	"holdfast/cluster/socket"
	"holdfast/fsm"
)

// Config says where the nodes are, and who the agent is for them.
type Config struct {
	Nodes    []string                         // addresses for clients: at least one; the agent learns the others
	User     string                           // Default "default"
	Password func() (string, error)           // read for each connection, since it can change; "" if the nodes need none
	TLS      func(address string) *tls.Config // nil without TLS
	Name     string                           // of the connections, in CLIENT LIST
	Source   string                           // of the move that the agent takes part in, without credentials; "" if none
	Timeout  time.Duration                    // how long a command waits for its outcome
	MaxBytes int64                            // of requests that wait
	MaxConns int                              // to the node in use, besides the one that watches it; 0 means no limit
	Listener Listener
	Logger   *slog.Logger

	Dial func(address string, timeout time.Duration) (net.Conn, error) // default: socket.Dial
}

// Agent is the keyspace as the agent's own user sees it.
type Agent struct {
	*User
	config     Config
	limitedLog *slog.Logger
	nodes      *nodes
	slots      chan struct{}   // one element for each connection that counts against MaxConns
	ctx        context.Context // ends when the agent closes
	cancel     context.CancelFunc
	wg         sync.WaitGroup

	mu     sync.Mutex
	users  map[credentials]*User
	rights atomic.Pointer[fsm.Users] // of all users

	maxStaged atomic.Int64 // see LearnRights
}

type credentials struct{ name, password string }

// Open starts an agent. It does not wait for the cluster.
func Open(config Config) (*Agent, error) {
	if len(config.Nodes) == 0 {
		return nil, errors.New("no nodes")
	}
	for _, address := range config.Nodes {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, err
		}
	}
	config.Nodes = slices.Clone(config.Nodes)
	if config.Dial == nil {
		config.Dial = socket.Dial
	}
	a := &Agent{config: config, limitedLog: lograte.Limit(config.Logger), users: map[credentials]*User{}}
	a.slots = make(chan struct{}, cmp.Or(config.MaxConns, math.MaxInt32))
	a.rights.Store(&fsm.Users{})
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.nodes = newNodes(a)
	a.User = a.user(credentials{name: config.User})
	a.wg.Go(a.nodes.run)
	a.wg.Go(a.tick)
	return a, nil
}

// user returns the keyspace for a user whose password has been checked.
func (a *Agent) user(who credentials) *User {
	a.mu.Lock()
	defer a.mu.Unlock()
	u := a.users[who]
	if u == nil {
		u = newUser(a, who)
		a.users[who] = u
		a.wg.Go(u.sendWrites)
	}
	u.clients++
	return u
}

// allUsers returns the users in any order.
func (a *Agent) allUsers() []*User {
	a.mu.Lock()
	defer a.mu.Unlock()
	users := make([]*User, 0, len(a.users))
	for _, u := range a.users {
		users = append(users, u)
	}
	return users
}

// tick gives up requests that have waited too long, and closes connections that are not needed any more.
func (a *Agent) tick() {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			for _, u := range a.allUsers() {
				u.outbox.Expire(now)
				u.closeIdle(now.Add(-idleTime), 1)
			}
			a.forgetUsers(now)
		case <-a.ctx.Done():
			return
		}
	}
}

// userTime is how long a user without clients is kept. An application may log in for each request.
const userTime = time.Minute

// forgetUsers ends users that have had no client for a while.
func (a *Agent) forgetUsers(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for who, u := range a.users {
		if u.clients > 0 || now.Sub(u.last) < userTime {
			continue
		}
		delete(a.users, who)
		a.wg.Go(func() {
			ctx, cancel := context.WithTimeout(a.ctx, time.Second)
			defer cancel()
			u.close(ctx)
		})
	}
}

// learnRights takes what a node says of a user.
func (a *Agent) learnRights(user *fsm.User) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.rights.Load()
	if old := known.Get(user.Name); old != nil && old.String() == user.String() {
		return
	}
	lines := []string{user.String()}
	for _, other := range known.All() {
		if other.Name != user.Name {
			lines = append(lines, other.String())
		}
	}
	if users, err := fsm.ParseUsers(lines); err == nil {
		a.rights.Store(users)
	}
}

// Close ends the agent. What waits gets an error, and the cluster forgets the agent.
func (a *Agent) Close() {
	users := a.allUsers()
	for _, u := range users {
		u.outbox.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, u := range users {
		u.close(ctx)
	}
	a.cancel()
	present, _ := a.nodes.state()
	a.nodes.replace(present, nil)
	a.wg.Wait()
}

// isAnswer reports whether an error is the answer of a node. After any other error the connection is of no
// use, and it is not known whether the node has done what it was asked.
func isAnswer(err error) bool { return err == nil || errors.As(err, new(*outbox.Error)) }

func newSecret() []byte {
	secret := make([]byte, 32)
	rand.Read(secret)
	return secret
}

// notify wakes the goroutine that receives from a channel. While that is busy, several calls count as one.
func notify(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func hasCode(err error, codes ...string) bool {
	answer, ok := errors.AsType[*outbox.Error](err)
	return ok && slices.Contains(codes, answer.Code())
}
