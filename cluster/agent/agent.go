package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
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
	"holdfast/internal/ctxtime"
	"holdfast/internal/routes"
)

// Config tells an agent where the nodes are, how to log in there, and what its limits are.
type Config struct {
	Nodes    []string                         // the nodes' client addresses: at least one, and the agent learns the others
	User     string                           // the agent's own ACL user; "" means "default"
	Password func() (string, error)           // returns the current password, or "" for none; called before each AUTH
	TLS      func(address string) *tls.Config // returns the TLS settings for a node; nil if nodes are not verified
	StartTLS bool                             // without TLS, encrypt the connections to nodes that agree: see package starttls
	Name     string                           // name of the agent's connections in a node's CLIENT LIST
	// Source is set only during a migration from Redis, to that Redis's URL, "#" and the id of the agent's process.
	Source   string
	Timeout  time.Duration // how long a command waits for its outcome, including any failover
	MaxBytes int64         // approximate limit on the bytes of each user's unanswered writes
	MaxConns int           // limit on connections to nodes, not counting those for health checks; 0 means no limit
	Stay     bool          // do not move to a nearer node; the agent still leaves a failed or degraded one
	Haste    int           // for simulations: divides the waits between moves to nearer nodes; 0 means 1
	Listener Listener
	Logger   *slog.Logger

	// The agent tells its nodes the following, so that the cluster's status can name it and show its health.
	Host    string     // the name of the agent's host
	Port    uint16     // the agent's port for clients
	Release string     // the agent's release of Holdfast
	Refused func() int // returns how many clients it has lately refused at max-clients; may be nil

	// Unready returns what keeps the agent from serving although its nodes would serve it, or nil. It must not block. The
	// field may be nil.
	Unready func() *Unready

	Dial func(address string, timeout time.Duration) (net.Conn, error) // opens a connection to a node; nil means socket.Dial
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

// Agent forwards commands to a cluster and fails over between its nodes. The embedded User is the agent's own, from
// Config.User.
type Agent struct {
	*User
	config     Config
	limitedLog *slog.Logger
	routes     routes.Counter
	nodes      *nodes
	slots      chan struct{}   // semaphore with one element for each connection that counts against MaxConns
	ctx        context.Context // canceled when the agent closes
	cancel     context.CancelFunc
	wg         sync.WaitGroup

	mu    sync.Mutex
	users map[credentials]*User
	spare map[string][]*User // users without clients, by ACL user name, with the longest idle first

	rights    atomic.Pointer[fsm.Users] // the ACL rules of every user that has logged in through this agent
	limits    atomic.Pointer[limits]
	roots     atomic.Pointer[x509.CertPool] // the latest CAs of Config.TLS: see nodeTrust
	lasting   atomic.Pointer[Unready]       // why the agent has not been ready for reportAfter; nil otherwise
	starved   atomic.Int64                  // Unix nanoseconds at which a dial last failed for lack of file descriptors
	anonymous atomic.Bool                   // the agent's own user is "default" and has no password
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
	notify(a.wakeMaintain)
	a.wg.Go(a.nodes.run)
	a.wg.Go(a.tick)
	if config.TLS != nil {
		go a.watchCAs() // Close does not wait for it, because reading the files may hang
	}
	return a, nil
}

const (
	tickInterval     = 50 * time.Millisecond  // interval of tick while writes are pending
	idleTickInterval = 500 * time.Millisecond // interval of tick otherwise
)

// tick periodically expires timed-out writes, closes idle connections, forgets idle users and follows the changes of
// readiness.
func (a *Agent) tick() {
	health := readinessWatch{ready: time.Now()}
	idle := max(tickInterval, min(idleTickInterval, a.config.Timeout/2)) // no write can time out between two idle ticks
	for pause := tickInterval; ctxtime.Sleep(a.ctx, pause); {
		now := time.Now()
		pause = idle
		for _, u := range a.allUsers() {
			u.outbox.Expire(now)
			u.pool.closeIdle(now.Add(-idleConnTimeout), 1)
			if u.outbox.Pending() > 0 {
				pause = tickInterval
			}
		}
		a.forgetUsers(now)
		health.update(a, now)
	}
}

// Close stops the agent. Pending commands fail, and the agent spends up to a second on removing its registrations from
// the cluster.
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
	if present, _ := a.nodes.state(); present != nil {
		present.closeConns()
	}
	a.wg.Wait()
}

func newSecret() []byte {
	secret := make([]byte, 32)
	rand.Read(secret)
	return secret
}

// notify wakes the goroutine that receives from wake, without blocking. Calls while that goroutine is busy coalesce
// into one.
func notify(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
