package resp

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// watchedNodes are three nodes in virtual time that watch their agents. They are their own AgentPeers.
type watchedNodes struct {
	t         *testing.T
	servers   [3]*Server
	listeners [3]*memoryListener
	files     [3]string
	questions atomic.Int64 // how often a node has asked the others about agents

	mu sync.Mutex
	up map[string]*Server // by node id
}

// watchedStore is the store of one of the watchedNodes.
type watchedStore struct {
	*memoryStore
	nodes *watchedNodes
	id    string
}

func (s watchedStore) Membership() Status {
	now := s.memoryStore.Membership()
	now.NodeID, now.Members = s.id, nil
	up := s.nodes.running()
	for _, id := range []string{"0", "1", "2"} {
		now.Members = append(now.Members, status.Member{ID: id, Voter: true, Self: id == s.id, Reachable: up[id] != nil})
	}
	return now
}

func withWatchedNodes(t *testing.T, test func(w *watchedNodes)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &watchedNodes{t: t, up: map[string]*Server{}}
		for i := range w.servers {
			w.files[i] = filepath.Join(dir, fmt.Sprint(i))
			w.start(i)
		}
		time.Sleep(time.Second) // the nodes fetch each other's absences
		w.questions.Store(0)
		test(w)
	})
}

func (w *watchedNodes) start(node int) {
	s, l := serveInMemory(w.t, DefaultConfig(), watchedStore{newMemoryStore(), w, fmt.Sprint(node)})
	s.RememberAgents(w.files[node])
	w.mu.Lock()
	defer w.mu.Unlock()
	w.servers[node], w.listeners[node], w.up[fmt.Sprint(node)] = s, l, s
	go s.WatchAgents(w.t.Context(), w)
}

func (w *watchedNodes) stop(nodes ...int) {
	for _, node := range nodes {
		w.mu.Lock()
		delete(w.up, fmt.Sprint(node))
		w.mu.Unlock()
		w.servers[node].Close()
	}
	synctest.Wait()
}

func (w *watchedNodes) running() map[string]*Server {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.up)
}

func (w *watchedNodes) AskHeard(hashes []uint64) map[string][]uint64 {
	return askRunning(w, func(s *Server) []uint64 { return s.HeardAgents(hashes) })
}

func (w *watchedNodes) ShareAbsences(absences []AgentAbsence) map[string][]AgentAbsence {
	return askRunning(w, func(s *Server) []AgentAbsence { return s.ShareAbsences(absences) })
}

func askRunning[Answer any](w *watchedNodes, ask func(*Server) Answer) map[string]Answer {
	w.questions.Add(1)
	answers := map[string]Answer{}
	for id, s := range w.running() {
		answers[id] = ask(s)
	}
	return answers
}

// connect opens an agent's connection to a node.
func (w *watchedNodes) connect(node int, process agentproto.Process) *testClient {
	c := w.listeners[node].dial(w.t)
	c.do("AGENT", agentproto.NameKeepalive, string(agentproto.Keepalive{Process: process}.Encode()))
	c.do("AGENT", agentproto.NameOpen, "")
	return c
}

// keepChecking lets some time pass, in which each of the connections sends a ping every second.
func keepChecking(d time.Duration, ping agentproto.Ping, conns ...*testClient) {
	for range d / time.Second {
		time.Sleep(time.Second)
		for _, c := range conns {
			c.SetDeadline(time.Now().Add(time.Minute))
			c.do("AGENT", agentproto.NamePing, string(ping.Encode()))
		}
	}
}

// want checks the agents of a node, each written as NAME:PORT/RELEASE/STATE, and /TROUBLE if it has one.
func (w *watchedNodes) want(node int, want ...string) {
	w.t.Helper()
	synctest.Wait()
	var got []string
	for _, a := range w.servers[node].Agents() {
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s:%d/%s/%s/%s", a.Name, a.Port, a.Release, a.State, a.Trouble), "/"))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("node %d has the agents %q, want %q", node, got, want)
	}
}

var (
	firstAgent  = agentproto.Process{Host: "app", Port: 1, Release: "7"}
	secondAgent = agentproto.Process{Host: "app", Port: 2, Release: "7"}
)

const (
	watchTime    = 5 * time.Second // within this time, a node acts on what it sees
	surelySilent = status.AgentSilentAfter + watchTime
)

// One of two agents on a host falls silent. The other has an idle connection, which is no fault.
func TestSilentAgent(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		working, frozen := w.connect(0, firstAgent), w.connect(0, secondAgent)
		w.connect(0, firstAgent)
		keepChecking(time.Minute, agentproto.Ping{}, working, frozen)
		if asked := w.questions.Load(); asked > 0 {
			t.Errorf("the nodes have asked each other %d times about working agents", asked)
		}
		keepChecking(status.AgentSilentAfter-time.Second, agentproto.Ping{}, working)
		w.want(0, "app:1/7/up", "app:2/7/up")
		keepChecking(watchTime+time.Second, agentproto.Ping{}, working)
		w.want(0, "app:1/7/up", "app:2/7/silent")
		keepChecking(status.AgentGoneAfter, agentproto.Ping{}, working)
		w.want(0, "app:1/7/up", "app:2/7/gone")
		keepChecking(time.Second, agentproto.Ping{}, working, frozen)
		w.want(0, "app:1/7/up", "app:2/7/up")
		frozen.Close()
		w.want(0, "app:1/7/up")
	})
}

// An agent that a firewall cuts off from one node works at another. Its later stop is no fault either.
func TestAgentSilentAtOneNode(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.connect(0, firstAgent)
		moved := w.connect(1, firstAgent)
		keepChecking(surelySilent, agentproto.Ping{}, moved)
		w.want(0)
		w.want(1, "app:1/7/up")
		moved.Close()
		time.Sleep(surelySilent)
		w.want(0)
		w.want(1)
	})
}

// A host has lost power while its agent was full, and returns with a new release.
func TestAgentReplacesItsDeadProcess(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		keepChecking(time.Second, agentproto.Ping{Refused: 3}, w.connect(0, firstAgent))
		w.want(0, "app:1/7/full")
		time.Sleep(surelySilent)
		w.want(0, "app:1/7/silent")
		w.connect(0, agentproto.Process{Host: "app", Port: 1, Release: "8"})
		w.want(0, "app:1/8/up")
	})
}

func TestAgentNames(t *testing.T) {
	withWatchedNodes(t, func(w *watchedNodes) {
		w.connect(0, agentproto.Process{}).want("+OK\r\n", "CLIENT", "SETNAME", "holdfast-agent@old<b>")
		w.connect(0, agentproto.Process{Host: "a\x1b[2J\n\xff b", Release: strings.Repeat("9", 500)})
		stranger := w.listeners[0].dial(w.t) // it sends no AGENT OPEN, which needs a login
		stranger.do("AGENT", agentproto.NameKeepalive, string(agentproto.Keepalive{Process: firstAgent}.Encode()))
		w.want(0, "a??2J???b:0/"+strings.Repeat("9", 100)+"/up", "old?b?:0//up")
	})
}

func TestRefusedClientsAreRecent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.MaxClients = 1
		s, l := serveInMemory(t, cfg, newMemoryStore())
		l.dial(t).want("+PONG\r\n", "PING")
		for _, step := range []struct {
			pause time.Duration
			want  int
		}{{0, 1}, {status.RefusingTime / 2, 2}, {status.RefusingTime / 2, 3}, {status.RefusingTime, 1}} {
			time.Sleep(step.pause)
			l.dial(t).reply()
			if got := s.RefusedClients(); got != step.want {
				t.Errorf("got %d refused clients, want %d", got, step.want)
			}
		}
		time.Sleep(status.RefusingTime)
		if got := s.RefusedClients(); got != 0 {
			t.Errorf("got %d refused clients after a pause, want 0", got)
		}
	})
}
