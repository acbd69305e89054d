package resp

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/lograte"
	"holdfast/cluster/tick"
	"holdfast/fsm"
	"holdfast/internal/audit"
	"holdfast/internal/handshake"
	"holdfast/resp/internal/allowance"
	"holdfast/resp/internal/backlog"
	"holdfast/resp/internal/grant"
	"holdfast/resp/internal/roster"
)

// Server serves clients of one node or agent, on any number of listeners.
type Server struct {
	environment

	scriptEvents  audit.Held  // the audited commands of the request that is being applied
	sentScripts   atomic.Bool // a client or an agent has sent this node a script that may write
	scriptSenders scriptSenders
	followedJobs  followedJobs
	store         Store
	role          role
	node          Node // the node that the server runs in; nil at an agent, whose command handlers never use it

	sentinelTable *table // the command table of the Sentinel port: see ServeSentinel

	clients  *connRegistry
	active   activeConns
	accounts accounts
	activity activity
	pause    pause
	grants   grant.Cache

	revocations revocations
	lockOut     agentLockOut
	clientCAs   atomic.Pointer[clientCAs] // nil before the first call of TrustClients

	hub           *hub
	publishers    publishers
	tracking      tracking
	streamWaiters streamWaiters
	changedKeys   changedKeys

	placement  placement
	askedNames askedNames
	start      startProgress // of storeStartParameters
	givenStart startProgress // of storeGivenValues
	reviewed   reviewCache
	reports    clientReports  // at a node, the named clients that its agents have reported
	renamed    chan struct{}  // wakes an agent's reportClients when the named clients change
	roster     *roster.Roster // the states of a node's agents; nil at an agent

	runID        string // run_id of INFO: 40 hexadecimal digits, new at each start
	started      time.Time
	startupHeap  uint64       // heap bytes in use before there were keys or clients
	waiting      atomic.Int64 // number of clients that are blocked, or in WAIT
	saving       atomic.Bool  // a client's SAVE or BGSAVE is running
	dumps        atomic.Int32 // number of RDB files that are being sent
	lastDump     atomic.Pointer[Dump]
	acceptFailed atomic.Int64 // Unix nanoseconds at which a listener last failed to accept a connection
	// lastHandleID is the latest number that identifies a WATCH, blocked client or staged transaction in the keyspace.
	lastHandleID atomic.Uint64

	detacher         detacher
	leaving          atomic.Bool   // Shutdown has begun, and clients are being sent to other nodes: see leave
	moving           atomic.Int64  // sequence number for MOVING messages; 0 while no client has to move
	shutdownAsked    chan struct{} // closed when a client sends SHUTDOWN
	shutdownOnce     sync.Once
	startDraining    context.CancelFunc
	cancelBackground context.CancelFunc

	// mu guards listeners and lastID. It is also held to set stopping. Once stopping is set, no listener is added, and
	// connections are added only during Detach.
	mu        sync.Mutex
	listeners []net.Listener
	lastID    int64
}

// environment is what every part of a server or a connection may use: limits, pools of memory, counters, logs, and the
// server's lifetime. It has no reference to a connection or to the keyspace.
type environment struct {
	cfg      Config
	settings atomic.Pointer[settings] // the current settings, never nil; loadSettings replaces them as a whole
	table    *table

	memoryLimits atomic.Pointer[MemoryLimits] // never nil: see limits

	commandMemory allowance.Allowance // memory for large commands: Config.InflightBytes
	heldQuota     userQuota           // memory of blocked commands and queued transactions, by user
	largeQueued   userQuota           // memory of queued transactions that exceed one log entry, by user
	admission     *admission          // an agent's backpressure; nil at a node
	handshakes    *handshake.Limiter  // shared by the client and Sentinel ports
	// memory for replies that clients have not read, and for input that has not run yet: Config.BacklogBytes
	backlogs backlog.Pool

	stats       stats
	serviceTime serviceTime
	log         *slog.Logger
	audit       *audit.Trail
	limitedLog  *slog.Logger // rate-limited, for events that clients can cause without a password: see package lograte

	stopping   atomic.Bool
	draining   context.Context // cancelled when the server stops accepting connections, in Shutdown or Close
	wg         sync.WaitGroup  // the goroutines that Close waits for
	background context.Context // context for work that outlives its connection; Close cancels it
}

// New returns the server of a node. cfg must be valid.
func New(cfg Config, node Node, log *slog.Logger) *Server {
	s := newServer(cfg, node, newTable(), log)
	s.node = node
	s.roster = roster.New(s.connectedAgents, node.Membership, s.limitedLog)
	s.setRole(&nodeRole{Node: node, server: s})
	return s
}

// newServer returns a server that is not usable until setRole is called.
func newServer(cfg Config, store Store, table *table, log *slog.Logger) *Server {
	cfg.CommitTimeout = cmp.Or(cfg.CommitTimeout, DefaultConfig().CommitTimeout)
	cfg.BacklogBytes = cmp.Or(cfg.BacklogBytes, DefaultConfig().BacklogBytes)
	s := &Server{
		environment: environment{
			cfg:        cfg,
			table:      table,
			handshakes: handshake.NewLimiter(runtime.GOMAXPROCS(0)),
			log:        log,
			limitedLog: lograte.Limit(log),
			audit:      audit.New(log),
		},
		store:         store,
		sentinelTable: table.forSentinel(),
		placement:     placement{self: store.Status().NodeID},
		runID:         randomHex(20),
		renamed:       make(chan struct{}, 1),
		started:       time.Now(),
		start:         startProgress{known: make(chan struct{})},
		givenStart:    startProgress{known: make(chan struct{})},
		shutdownAsked: make(chan struct{}),
	}
	s.draining, s.startDraining = context.WithCancel(context.Background())
	s.background, s.cancelBackground = context.WithCancel(context.Background())
	s.setMemoryLimits(cfg.MemoryLimits)
	s.startupHeap, _, _ = heap()
	return s
}

// setRole wires the parts of the server for a role, and starts its periodic work.
func (s *Server) setRole(r role) {
	env := &s.environment
	s.role = r
	if !r.boundsWaits() {
		s.admission = newAdmission(&s.backlogs)
	}
	s.clients = newConnRegistry(env)
	s.accounts = accounts{env: env, store: s.store, role: r, started: s.started, defaultUser: fsm.DefaultUser("")}
	if s.cfg.RequirePass != "" {
		s.accounts.defaultUser = fsm.DefaultUser(fsm.PasswordHash(s.cfg.RequirePass))
	}
	s.accounts.awaitOwnPassword = s.awaitOwnPassword
	s.accounts.aclLog.max = func() int { return s.settings.Load().aclLogMax }
	s.activity.env = env
	s.pause.scriptWrites = r.ScriptWrites
	s.hub = newHub(r.TrackChanges)
	s.tracking.hub = s.hub
	s.loadSettings()
	s.wg.Go(s.tick)
}

// randomHex returns n random bytes as 2n hexadecimal digits.
func randomHex(n int) string {
	b := make([]byte, n)
	rand.Read(b)
	return hex.EncodeToString(b)
}

// tick does the periodic work that would cost too much for each command, ten times a second until the server stops.
func (s *Server) tick() {
	leftBehind := false
	idleTimeout := s.cfg.IdleTimeout
	lastTick := s.started
	for ticks := 0; ; ticks++ {
		select {
		case <-s.draining.Done():
			return
		case now := <-tick.Next(100 * time.Millisecond):
			set := s.loadSettings()
			if set.idleTimeout != idleTimeout {
				idleTimeout = set.idleTimeout
				s.clients.wakeAll() // wake the idle connections, so that they adopt the changed idle timeout
			}
			cluster := s.role.Membership()
			s.accounts.checkLeader(now, &cluster)
			s.checkLeftBehind(cluster.LeftBehind, leftBehind)
			leftBehind = cluster.LeftBehind
			s.enforceACL()
			s.enforceRevocations(now)
			s.lockOutAgents(now)
			s.reports.expire(now)
			s.active.parkIdle(now, maxActiveConns)
			s.stats.sample(now)
			s.logThrottling(lastTick)
			lastTick = now
			if ticks%10 == 0 {
				// sample the peak heap size only once a second, because reading the runtime's metrics is much of an
				// idle node's work
				used, _, _ := heap()
				s.stats.peak(used)
			}
		}
	}
}

// ErrServerClosed is what Serve returns after Shutdown or Close.
var ErrServerClosed = errors.New("resp: server closed")

// Serve accepts connections until l fails or the server is closed. It closes l.
func (s *Server) Serve(l net.Listener) error { return s.serve(l, clientPort) }

func (s *Server) serve(l net.Listener, port portKind) error {
	defer l.Close()
	s.mu.Lock()
	if s.stopping.Load() {
		s.mu.Unlock()
		return ErrServerClosed
	}
	if len(s.listeners) == 0 {
		s.role.start()
	}
	s.listeners = append(s.listeners, l)
	s.wg.Add(1) // count the accept loop, so that Detach cannot miss a connection that has just been accepted
	defer s.wg.Done()
	s.mu.Unlock()
	address := l.Addr().String()
	for wait := time.Duration(0); ; {
		nc, err := l.Accept()
		switch {
		case err == nil:
			wait = 0
			s.accept(nc, port, address, nil)
		case s.stopping.Load():
			return ErrServerClosed
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			// Most likely the process has no file descriptors left. Clients that leave free some, so retry: a node that
			// stopped accepting connections would be useless.
			wait = min(max(2*wait, 5*time.Millisecond), maxAcceptPause)
			s.acceptFailed.Store(time.Now().UnixNano())
			s.log.Warn("accept", "address", address, "error", err, "retry", wait)
			select {
			case <-time.After(wait):
			case <-s.draining.Done():
				return ErrServerClosed
			}
		}
	}
}

// maxAcceptPause is the longest pause before a listener that has failed tries again.
const maxAcceptPause = time.Second

// CannotAccept reports whether a listener has just failed to accept a connection, as for lack of file descriptors.
func (s *Server) CannotAccept() bool {
	return time.Since(time.Unix(0, s.acceptFailed.Load())) < 2*maxAcceptPause
}

// accept starts to serve a connection, or closes it if there are too many. state is nil for a new connection, and
// otherwise what a restarted agent has passed on.
func (s *Server) accept(nc net.Conn, port portKind, listener string, state *connState) error {
	set := s.loadSettings()
	s.stats.connections.Add(1)
	s.mu.Lock()
	if s.stopping.Load() && !s.detacher.on.Load() {
		s.mu.Unlock()
		nc.Close()
		return ErrServerClosed
	}
	c := newConn(s, nc, port, s.lastID+1)
	c.listener = listener
	if state != nil {
		c.id, c.since = state.ID, state.Since
	}
	if err := s.clients.add(c); err != nil {
		s.mu.Unlock()
		nc.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		nc.Write(errorReply(err)) // ignore a failed write, since the connection is closed anyway
		nc.Close()
		return err
	}
	s.lastID = max(s.lastID, c.id)
	s.wg.Add(1)
	s.mu.Unlock()
	c.keepAlive(set.keepAlive)
	go c.serve(func() error { return c.begin(state) })
	return nil
}

// removeConn is called once, when a connection has ended.
func (s *Server) removeConn(c *conn) {
	s.clients.remove(c.socket)
	s.active.remove(c)
	if c.profile.currentInfo().name != "" {
		s.nameChanged()
	}
	s.wg.Done()
}

// Shutdown first sends clients to the other nodes: see leave. Then it stops accepting, and closes each
// connection after its next reply, or after lastCommandWait if no command comes. It returns when no
// connection is left. If ctx ends first, Shutdown closes the rest as Close does, and returns the error of
// ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.audit.Close()
	s.leave(ctx)
	s.stopAccepting()
	// Close unauthenticated connections at once: a client that guesses passwords may be waiting for a deliberately
	// delayed reply.
	s.clients.closeUnauthenticated()
	for _, c := range s.clients.all() {
		c.nc.SetReadDeadline(time.Now().Add(lastCommandWait)) // close the connection unless its next command arrives soon
	}
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		s.awaitScripts(ctx)
		return nil
	case <-ctx.Done():
		s.Close()
		return ctx.Err()
	}
}

// Close closes every connection at once and returns when all have ended. Clients do not learn the outcome of their
// running commands.
func (s *Server) Close() error {
	s.stopAccepting()
	s.cancelBackground()
	for _, c := range s.clients.all() {
		c.kill()
	}
	s.wg.Wait()
	s.audit.Close()
	return nil
}

// lastCommandWait is how long Shutdown waits for a connection's next command, so that it can close the connection right
// after a reply. A busy client rarely has a command in flight at that moment, whereas at any other moment a command
// could cross the close, and would fail.
const lastCommandWait = 50 * time.Millisecond

func (s *Server) stopAccepting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Swap(true) {
		return
	}
	s.startDraining()
	for _, l := range s.listeners {
		l.Close()
	}
}
