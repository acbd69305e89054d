package resp

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
)

// If a node leaves, only its own clients get another one. They are spread evenly.
func TestFindPlace(t *testing.T) {
	all := places{{"n1", "a:1"}, {"n2", "b:1"}, {"n3", "c:1"}}
	counts := map[string]int{}
	for i := range 3000 {
		client := fmt.Sprintf("10.0.%d.%d", i/250, i%250)
		found := all.find(client)
		counts[found.id]++
		for _, gone := range all {
			if next := all.without(gone.id).find(client); next.id == gone.id || found != gone && next != found {
				t.Fatalf("%s goes from %s to %s when %s leaves", client, found.id, next.id, gone.id)
			}
		}
	}
	for id, n := range counts {
		if n < 900 || n > 1100 {
			t.Errorf("%s has %d of 3000 clients", id, n)
		}
	}
	for _, gone := range all {
		if rest := all.without(gone.id); rest.find("::1") != rest.find("127.0.0.1") {
			t.Errorf("without %s, the loopback addresses belong to different nodes", gone.id)
		}
	}
	if found := (places{}).find("10.0.0.1"); found != (place{}) {
		t.Errorf("without nodes: %v", found)
	}
}

// placedNodes are servers that reach each other through memory.
type placedNodes struct {
	t       *testing.T
	mu      sync.Mutex
	servers []*Server
	leader  int
	term    uint64
	state   []nodeState
}

// nodeState says how a node fares.
type nodeState int

const (
	isWell   nodeState = iota
	isDead             // its connections are broken
	isPaused           // its connections are open, and it does not answer
	isBehind           // it answers, but is not ready
)

type placedStore struct {
	*memoryStore
	all  *placedNodes
	self int
}

func newPlacedNodes(t *testing.T, count int) *placedNodes {
	all := &placedNodes{t: t, term: 1, state: make([]nodeState, count)}
	for i := range count {
		store := newMemoryStore()
		s := New(DefaultConfig(), placedStore{store, all, i}, slog.New(slog.DiscardHandler))
		store.listener = s
		s.wg.Go(s.runPlacement)
		all.mu.Lock()
		all.servers = append(all.servers, s)
		all.mu.Unlock()
		t.Cleanup(func() { s.Close() })
	}
	return all
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

func (p *placedNodes) set(node int, state nodeState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state[node] = state
}

func (p *placedNodes) elect(node int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leader, p.term = node, p.term+1
}

func (s placedStore) Status() Status {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	now := Status{NodeID: nodeName(s.self), LeaderID: nodeName(s.all.leader), Term: s.all.term, Voters: len(s.all.state)}
	if s.all.state[s.self] != isWell && s.self != s.all.leader {
		now.LeaderID = "" // it hears of none
	}
	for i, state := range s.all.state {
		id := nodeName(i)
		now.Members = append(now.Members, status.Member{ID: id, Client: id + ":6379", Self: i == s.self, Reachable: i == s.self || state != isDead})
	}
	return now
}

func (s placedStore) Membership() Status { return s.Status() }

func (s placedStore) Ready() error {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if s.all.state[s.self] != isWell {
		return context.DeadlineExceeded
	}
	return nil
}

func (s placedStore) Broadcast(_ context.Context, message []byte) (answers [][]byte) {
	s.all.mu.Lock()
	servers, states := slices.Clone(s.all.servers), slices.Clone(s.all.state)
	s.all.mu.Unlock()
	for i, server := range servers {
		if states[i] == isWell || states[i] == isBehind {
			answers = append(answers, server.Receive(message, status.Position{}))
		}
	}
	return answers
}

// want checks which nodes take clients, as each of the nodes sees it.
func (p *placedNodes) want(when string, want string, nodes ...int) {
	p.t.Helper()
	for _, i := range nodes {
		got := ""
		for _, one := range p.servers[i].placement.current() {
			got += one.id
		}
		if got != want {
			p.t.Errorf("%s: %s sends clients to %q, want %q", when, nodeName(i), got, want)
		}
	}
}

// All nodes agree on the nodes that take clients, whatever happens to one of them.
func TestPlacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlacedNodes(t, 3)
		time.Sleep(500 * time.Millisecond)
		p.want("at first", "n1n2n3", 0, 1, 2)

		p.elect(1)
		time.Sleep(time.Millisecond)
		for range 30 {
			p.want("after an election", "n1n2n3", 0, 1, 2)
			time.Sleep(100 * time.Millisecond)
		}

		p.set(0, isDead)
		time.Sleep(250 * time.Millisecond)
		p.want("soon after n1 has died", "n2n3", 1, 2)
		p.set(0, isWell)
		time.Sleep(800 * time.Millisecond)
		p.want("when n1 is just back", "n2n3", 0, 1, 2)
		time.Sleep(500 * time.Millisecond)
		p.want("when n1 has been back for a while", "n1n2n3", 0, 1, 2)

		p.set(2, isPaused)
		time.Sleep(800 * time.Millisecond)
		p.want("while n3 may only be slow", "n1n2n3", 0, 1)
		time.Sleep(400 * time.Millisecond)
		p.want("when n3 is paused", "n1n2", 0, 1)
		time.Sleep(3 * time.Second)
		p.want("cut off from the others", "n1n2", 2)
		p.set(2, isWell)
		time.Sleep(1500 * time.Millisecond)
		p.want("when n3 goes on", "n1n2n3", 0, 1, 2)

		p.set(1, isDead) // the leader
		p.elect(2)
		time.Sleep(250 * time.Millisecond)
		p.want("after the leader has died", "n1n3", 0, 2)
	})
}

// A node that stops is off the list at the leader's next interval, however seldom the leader has been asking.
func TestPlacementOfLeavingNode(t *testing.T) {
	for phase := range time.Duration(steadyIntervals) {
		synctest.Test(t, func(t *testing.T) {
			p := newPlacedNodes(t, 3)
			time.Sleep(2*time.Second + phase*placementInterval + placementInterval/2)
			p.servers[1].leaving.Store(true)
			p.servers[1].announceLeaving()
			p.want("before the leader asks", "n1n2n3", 0, 1, 2)
			time.Sleep(placementInterval)
			p.want("when n2 stops", "n1n3", 0, 1, 2)
		})
	}
}

// A node that catches up gets no clients.
func TestPlacementOfNewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlacedNodes(t, 2)
		p.set(1, isBehind)
		time.Sleep(5 * time.Second)
		p.want("while n2 catches up", "n1", 0, 1)
		p.set(1, isWell)
		time.Sleep(250 * time.Millisecond)
		p.want("when n2 is ready", "n1n2", 0, 1)
	})
}
