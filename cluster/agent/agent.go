package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/lograte"
	"holdfast/cluster/socket"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// Config says where the nodes are, and who the agent is for them.
type Config struct {
	Nodes    []string                         // addresses for clients: at least one; the agent learns the others
	User     string                           // Default "default"
	Password func() (string, error)           // read for each connection, since it can change; "" if the nodes need none
	TLS      func(address string) *tls.Config // nil without TLS
	Name     string                           // of the connections, in CLIENT LIST
	Source   string                           // of the migration that the agent takes part in, as for AGENT OPEN; "" if none
	Timeout  time.Duration                    // how long a command waits for its outcome
	MaxBytes int64                            // of requests that wait
	MaxConns int                              // to the node in use, besides the one that watches it; 0 means no limit
	Stay     bool                             // keep a node until it fails, instead of moving to the nearest
	Haste    int                              // divides the times between surveys and moves, for simulations; 0 means 1
	Listener Listener
	Logger   *slog.Logger

	Dial func(address string, timeout time.Duration) (net.Conn, error) // default: socket.Dial
}

func (c *Config) validate() error {
	switch {
	case len(c.Nodes) == 0:
		return errors.New("no nodes")
	case c.Timeout < 0:
		return fmt.Errorf("timeout %v is negative", c.Timeout)
	case c.MaxBytes < 0:
		return fmt.Errorf("max-bytes %d is negative", c.MaxBytes)
	case c.MaxConns < 0:
		return fmt.Errorf("max-conns %d is negative", c.MaxConns)
	}
	for _, address := range c.Nodes {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return err
		}
	}
	return nil
}

// Agent is the keyspace as the agent's own user sees it.
type Agent struct {
	*User
	config     Config
	limitedLog *slog.Logger
	routes     routes.Counter
	nodes      *nodes
	slots      chan struct{}   // one element for each connection that counts against MaxConns
	ctx        context.Context // ends when the agent closes
	cancel     context.CancelFunc
	wg         sync.WaitGroup

	mu    sync.Mutex
	users map[credentials]*User
	spare map[string][]*User // those without clients, by name; the one that has been so longest first

	rights    atomic.Pointer[fsm.Users] // of all users
	limits    atomic.Pointer[limits]
	anonymous atomic.Bool // the agent's own user is "default", without a password
}

// Open starts an agent. It does not wait for the cluster.
func Open(config Config) (*Agent, error) {
	if err := config.validate(); err != nil {
		return nil, err
	}
	config.User = cmp.Or(config.User, "default")
	config.Nodes = slices.Clone(config.Nodes)
	if config.Dial == nil {
		config.Dial = socket.Dial
	}
	a := &Agent{config: config, limitedLog: lograte.Limit(config.Logger), users: map[credentials]*User{}, spare: map[string][]*User{}}
	a.slots = make(chan struct{}, cmp.Or(config.MaxConns, math.MaxInt32))
	a.rights.Store(&fsm.Users{})
	a.limits.Store(&limits{})
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.nodes = newNodes(a)
	a.User = a.join(credentials{name: config.User, own: true}, true)
	notify(a.wakeKeeper)
	a.wg.Go(a.nodes.run)
	a.wg.Go(a.tick)
	return a, nil
}

// tick gives up requests that have waited too long, and closes connections that are not needed any more.
func (a *Agent) tick() {
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	health := healthLog{ready: time.Now()}
	for {
		select {
		case now := <-ticker.C:
			for _, u := range a.allUsers() {
				u.outbox.Expire(now)
				u.pool.closeIdle(now.Add(-idleTime), 1)
			}
			a.forgetUsers(now)
			health.update(a, now)
		case <-a.ctx.Done():
			return
		}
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
	var closing sync.WaitGroup
	for _, u := range users {
		closing.Go(func() { u.close(ctx) })
	}
	closing.Wait()
	a.cancel()
	present, _ := a.nodes.state()
	a.nodes.replace(present, nil)
	a.wg.Wait()
}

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
