package agent

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
	"holdfast/internal/errcode"
)

// process is what listens at an address of a world.
type process struct {
	cluster  string
	password string // "" is the agent's
	members  []string
	redis    bool // it does not know AGENT
	pulses   bool // it knows PULSE
	hangs    bool // on writes
	leads    bool
	refuses  string               // a password
	trip     func() time.Duration // how long an exchange takes; nil is no time
	logins   atomic.Int32
	told     atomic.Pointer[status.Trouble] // what the agent has last reported

	restoredFrom string

	agents       uint64         // the size of the fleet that it reports; 0 for a node that reports none
	clients      *atomic.Uint64 // the number of clients that it reports with agents
	serviceTime  time.Duration  // what it reports with agents
	writeTime    time.Duration  // how long a write takes
	probes       atomic.Int32
	stalledUntil atomic.Int64 // Unix nanoseconds until which it sends nothing
}

// world is a network of fake nodes, for testing/synctest.
type world struct {
	old     bool            // nodes name their cluster only in CLUSTER INFO
	lookup  time.Duration   // of each dial
	unready func() *Unready // for Config.Unready
	served  sync.WaitGroup

	mu        sync.Mutex
	processes map[string]*process
	conns     map[string][]net.Conn
	writes    []string // "CLUSTER" for each write, or "CLUSTER with a foreign id"
	secrets   map[string]string
}

// inWorlds runs a test against current and old nodes.
func inWorlds(t *testing.T, test func(*testing.T, *world)) {
	for name, old := range map[string]bool{"current nodes": false, "old nodes": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newWorld(t, old)) })
		})
	}
}

// inCurrentWorld is for a test that needs nodes which say whether they lead.
func inCurrentWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) { test(t, newWorld(t, false)) })
}

func newWorld(t *testing.T, old bool) *world {
	w := &world{old: old, processes: map[string]*process{}, conns: map[string][]net.Conn{}, secrets: map[string]string{}}
	t.Cleanup(func() { time.Sleep(time.Minute); w.served.Wait() })
	return w
}

// start replaces what runs at the addresses; nil is nothing.
func (w *world) start(p *process, addresses ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, address := range addresses {
		for _, c := range w.conns[address] {
			c.Close()
		}
		w.processes[address], w.conns[address] = p, nil
	}
}

func (w *world) dial(address string, _ time.Duration) (net.Conn, error) {
	time.Sleep(w.lookup)
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.processes[address]
	if p == nil {
		return nil, errors.New("connection refused")
	}
	here, there := net.Pipe()
	w.conns[address] = append(w.conns[address], there, here)
	w.served.Go(func() {
		serveConnWithPulse(stallingConn{there, p}, func(kind, message string) string { return w.answer(p, kind, message) })
	})
	return here, nil
}

func (w *world) answer(p *process, kind, message string) string {
	if kind == agentproto.NameKeepalive && !p.pulses {
		return noPulse
	}
	var e wire.Encoder
	d := wire.Decoder{Buf: []byte(message)}
	if p.trip != nil {
		time.Sleep(p.trip())
	}
	p.noteTrouble(kind, message)
	if kind == "AUTH" {
		p.logins.Add(1)
	}
	if kind == agentproto.NameProbe {
		p.probes.Add(1)
	}
	switch {
	case kind == "AUTH" && (message != "client's" && p.password != "" || message == p.refuses):
		return "-WRONGPASS invalid username-password pair"
	case kind == "AUTH":
		return "OK"
	case kind == agentproto.NameResume && p.password != "":
		return "-FORGOTTEN this ticket has expired or was revoked"
	case p.redis:
		return "-ERR unknown command 'AGENT'"
	case kind == "CLUSTER":
		return "cluster_enabled:0\r\ncluster_id:" + p.cluster + "\r\n"
	case kind == "OPEN":
		e.Buf = []byte(openedBy(status.AgentProtocol, fsm.CountCommands(), p.members...))
		if !w.old {
			e.String(p.cluster)
			e.Bool(p.leads)
		}
		if p.restoredFrom != "" {
			welcome, _ := agentproto.DecodeWelcome(e.Buf)
			welcome.Settings = append(welcome.Settings, agentproto.Setting{Name: agentproto.RestoredFrom, Value: p.restoredFrom})
			e.Buf = welcome.Encode()
		}
		if p.agents > 0 {
			welcome, _ := agentproto.DecodeWelcome(e.Buf)
			welcome.Agents, welcome.Clients = p.agents, p.clients.Load()
			welcome.ServiceTime, welcome.Version = p.serviceTime, fsm.LatestVersion
			e.Buf = welcome.Encode()
		}
	case kind == "REGISTER":
		w.mu.Lock()
		w.secrets[d.String()] = p.cluster
		w.mu.Unlock()
		e.Uint(7) // in every cluster
	case kind == "AWAIT":
		return "\x00\x00"
	case kind == "WRITE":
		write, reply := p.cluster, fsm.OK
		w.mu.Lock()
		if w.secrets[d.String()] != p.cluster {
			write += " with a foreign id"
		}
		w.writes = append(w.writes, write)
		w.mu.Unlock()
		time.Sleep(p.writeTime)
		if p.hangs {
			time.Sleep(time.Minute)
		}
		if strings.Contains(message, "BLPOP") {
			reply = fsm.Waiting
		}
		fsm.AppendReplies(&e, []fsm.Reply{reply})
	default:
		return "OK"
	}
	return string(e.Buf)
}

func (w *world) open(t *testing.T, nodes ...string) *Agent {
	a, err := Open(Config{Nodes: nodes, User: "app", Password: func() (string, error) { return "agent's", nil },
		Timeout: 20 * time.Second, MaxBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler), Dial: w.dial, Unready: w.unready})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

// want writes once, and checks which cluster gets the write. "" means none, and the error has to say so.
func (w *world) want(t *testing.T, u *User, cluster string) {
	t.Helper()
	time.Sleep(2 * idleInterval) // the agent notices that its node is gone
	w.mu.Lock()
	w.writes = nil
	w.mu.Unlock()
	_, err := u.writeCommand(t.Context(), command("INCR n"))
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.Join(w.writes, ", "); got != cluster || (cluster == "") != errcode.Has(err, "CLUSTERDOWN") || cluster != "" && err != nil {
		t.Fatalf("the write went to %q with error %v, want %q", got, err, cluster)
	}
}

func command(line string) (call fsm.Call) {
	for word := range strings.FieldsSeq(line) {
		call.Args = append(call.Args, []byte(word))
	}
	return call
}

func TestAgentStaysWithItsCluster(t *testing.T) {
	for name, other := range map[string]*process{
		"another cluster":  {cluster: "staging"},
		"another password": {cluster: "staging", password: "other"},
		"no cluster yet":   {},
		"a plain Redis":    {redis: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorlds(t, func(t *testing.T, w *world) {
				own := &process{cluster: "prod"}
				w.start(own, "a:1", "b:1")
				w.start(other, "c:1")
				a := w.open(t, "a:1", "b:1", "c:1")
				w.want(t, a.User, "prod")
				w.start(nil, "a:1", "b:1")
				w.want(t, a.User, "")
				if !a.LoggedIn() {
					t.Error("the agent asks its clients for a password")
				}
				w.start(own, "b:1")
				w.want(t, a.User, "prod")
			})
		})
	}
}

func TestAgentChangesClusterWhenAllAgree(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{cluster: "old", members: []string{"a:1", "b:1", "c:1"}}, "a:1")
		a := w.open(t, "a:1")
		w.want(t, a.User, "old")
		w.start(&process{cluster: "old", members: []string{"a:1", "", ""}}, "a:1") // restarted while the others are down
		w.want(t, a.User, "old")
		w.start(&process{cluster: "new"}, "a:1", "b:1")
		w.want(t, a.User, "")
		w.start(&process{cluster: "third"}, "c:1")
		w.want(t, a.User, "")
		w.start(&process{cluster: "new"}, "c:1")
		w.want(t, a.User, "new")
	})
}

func TestAgentFollowsRecovery(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		lost := &process{cluster: "prod"}
		w.start(lost, "a:1", "b:1", "c:1")
		a := w.open(t, "a:1", "b:1", "c:1")
		w.want(t, a.User, "prod")
		w.start(nil, "a:1", "b:1")
		w.start(&process{cluster: "prod-1-x"}, "c:1")
		w.want(t, a.User, "prod-1-x")
		w.start(lost, "a:1", "b:1", "c:1")
		w.want(t, a.User, "")
	})
}

// A new agent takes the cluster that most addresses answer as, and none after a tie.
func TestFirstCluster(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{cluster: "prod"}, "a:1")
		w.start(&process{cluster: "staging"}, "c:1")
		a := w.open(t, "a:1", "b:1", "c:1")
		w.want(t, a.User, "")
		w.start(&process{cluster: "prod"}, "b:1")
		w.want(t, a.User, "prod")
	})
}

// An agent that starts while only a stranger answers moves on when a node accepts its password.
func TestAgentLeavesRefusingNode(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{cluster: "staging", password: "other"}, "b:1")
		a := w.open(t, "a:1", "b:1")
		time.Sleep(time.Second)
		w.start(&process{cluster: "prod"}, "a:1")
		time.Sleep(2 * loginInterval)
		w.want(t, a.User, "prod")
	})
}

// The agent's own user is refused everywhere, so only its clients' logins reveal a node's cluster.
func TestClusterOfClientsWithOwnLogin(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{cluster: "old", password: "other"}, "a:1", "b:1")
		u, err := w.open(t, "a:1", "b:1").Login(t.Context(), "client", "client's")
		if err != nil {
			t.Fatal(err)
		}
		w.want(t, u, "old")
		rebuilt := &process{cluster: "new", password: "other"}
		w.start(nil, "a:1", "b:1")
		time.Sleep(2 * idleInterval)
		w.start(rebuilt, "a:1")
		w.want(t, u, "")
		w.start(rebuilt, "b:1")
		w.want(t, u, "new")
	})
}

// What the old cluster may have run is not repeated in the new one, and its clients hear that the outcome is unknown.
func TestRequestsOfOldCluster(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		old := &process{cluster: "old"}
		w.start(old, "a:1")
		a := w.open(t, "a:1")
		errs := make(chan error, 2)
		go func() { _, err := a.Await(t.Context(), 1, command("BLPOP q 0")); errs <- err }()
		time.Sleep(time.Second)
		synctest.Wait()
		w.mu.Lock()
		old.hangs = true // on the same connections: after a restart, the blocked client's repeated request could keep INCR from being sent
		w.mu.Unlock()
		go func() { _, err := a.writeCommand(t.Context(), command("INCR n")); errs <- err }()
		time.Sleep(time.Second)
		w.start(&process{cluster: "new"}, "a:1")
		for range 2 {
			if err := <-errs; err != outbox.ErrUncertain {
				t.Errorf("got %v, want UNCERTAIN", err)
			}
		}
		w.mu.Lock()
		if slices.Contains(w.writes, "new with a foreign id") {
			t.Errorf("the writes went to %q", w.writes)
		}
		w.mu.Unlock()
		w.want(t, a.User, "new")
	})
}

func TestPlainRedisIsNamed(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.start(&process{redis: true}, "a:1")
		if _, err := w.open(t, "a:1").Read(t.Context(), []fsm.Call{command("GET k")}, 0); err == nil || !strings.Contains(err.Error(), "a:1 is a plain Redis") {
			t.Errorf("got %v", err)
		}
	})
}

func TestSlowLookups(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		w.lookup = 2 * time.Second
		w.start(&process{cluster: "prod"}, "b:1")
		w.want(t, w.open(t, "a:1", "b:1").User, "prod")
	})
}

// The agent has a, b and c in its settings, and has since learned that d has replaced b.
func TestAgentFollowsRestoreAfterMembersHaveChanged(t *testing.T) {
	for name, test := range map[string]struct {
		next       *process
		at         []string
		isFollowed bool
	}{
		"an empty cluster on the last members": {&process{cluster: "new"}, []string{"a:1", "c:1", "d:1"}, true},
		"a restore on one of the old hosts":    {&process{cluster: "new", restoredFrom: "prod"}, []string{"c:1"}, true},
		"a restore of a recovered cluster":     {&process{cluster: "new", restoredFrom: "prod-1-x"}, []string{"a:1", "d:1"}, true},
		"a copy at a reused address":           {&process{cluster: "new", restoredFrom: "prod"}, []string{"d:1"}, false},
		"a restore of another cluster":         {&process{cluster: "new", restoredFrom: "staging"}, []string{"a:1", "c:1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inCurrentWorld(t, func(t *testing.T, w *world) {
				members := []string{"a:1", "c:1", "d:1"}
				w.start(&process{cluster: "prod", members: members}, members...)
				a := w.open(t, "a:1", "b:1", "c:1")
				w.want(t, a.User, "prod")
				w.start(nil, members...)
				w.start(test.next, test.at...)
				w.want(t, a.User, map[bool]string{true: "new"}[test.isFollowed])
			})
		})
	}
}

func TestAgentDoesNotReturnToAnEarlierRestore(t *testing.T) {
	inCurrentWorld(t, func(t *testing.T, w *world) {
		first := &process{cluster: "first", restoredFrom: "prod"}
		w.start(first, "a:1", "b:1")
		a := w.open(t, "a:1", "b:1", "c:1")
		w.want(t, a.User, "first")
		w.start(nil, "a:1", "b:1")
		w.start(&process{cluster: "second", restoredFrom: "prod"}, "c:1")
		w.want(t, a.User, "second")
		w.start(nil, "c:1")
		w.start(first, "a:1")
		w.want(t, a.User, "")
	})
}
