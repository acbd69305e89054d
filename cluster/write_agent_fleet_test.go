package cluster

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/need"
)

// fleetAgent has a registration and a ticket of the ACL user "app", and keeps them as package agent does.
type fleetAgent struct {
	name                string
	incarnation, ticket uint64
	writes              uint64
}

func (a *fleetAgent) start(ctx context.Context, n *Node) (err error) {
	if a.incarnation, err = n.RegisterAgent(ctx, a.name, "app"); err != nil {
		return err
	}
	if a.ticket, err = n.RenewTicket(ctx, a.name, "app"); err == nil && a.ticket == 0 {
		err = fmt.Errorf("%s gets no ticket", a.name)
	}
	return err
}

func (a *fleetAgent) write(ctx context.Context, n *Node, line string) error {
	a.writes++
	group := fsm.AgentGroup{Agent: a.name, Incarnation: a.incarnation, LowWater: a.writes - 1, Numbers: []uint64{a.writes}, Requests: groupOf(line)}
	_, err := n.WriteForAgent(ctx, group, 1<<20)
	return err
}

// renew returns ErrForgotten if the registration or the ticket is gone.
func (a *fleetAgent) renew(ctx context.Context, n *Node) error {
	incarnation, ticket, err := n.RenewAgent(a.name, a.name, "app")
	if err == nil && ticket != a.ticket {
		ticket, err = n.RenewTicket(ctx, a.name, "app")
	}
	switch {
	case err != nil:
		return err
	case ticket != a.ticket:
		return ErrForgotten
	case incarnation != a.incarnation:
		return a.write(ctx, n, "UNAWAIT 0")
	}
	return nil
}

func (a *fleetAgent) end(ctx context.Context, n *Node) error {
	if err := n.ForgetAgent(ctx, a.name); err != nil {
		return err
	}
	return n.RevokeTickets(ctx, a.name, "app")
}

// fleet is a number of agents that are spread over the nodes.
type fleet struct {
	c      *testCluster
	agents []*fleetAgent
}

func (c *testCluster) startFleet(name string, size int) fleet {
	f := fleet{c: c}
	for i := range size {
		f.agents = append(f.agents, &fleetAgent{name: fmt.Sprint(name, i)})
	}
	f.each((*fleetAgent).start)
	return f
}

// each has all agents do something at once.
func (f fleet) each(do func(*fleetAgent, context.Context, *Node) error) {
	f.c.t.Helper()
	var all sync.WaitGroup
	var failure atomic.Pointer[error]
	for i, a := range f.agents {
		all.Go(func() {
			if err := do(a, f.c.t.Context(), f.c.nodes[i%len(f.c.nodes)]); err != nil {
				failure.Store(&err)
			}
		})
	}
	all.Wait()
	if err := failure.Load(); err != nil {
		f.c.t.Fatal(*err)
	}
}

// idle lets the agents renew for longer than a registration lasts.
func (f fleet) idle() {
	f.c.t.Helper()
	for range 4 {
		time.Sleep(20 * time.Second)
		f.each((*fleetAgent).renew)
	}
}

// entriesOf returns how many log entries are applied while f runs.
func (c *testCluster) entriesOf(f func()) uint64 {
	c.caughtUp()
	before := c.nodes[0].machine.Index()
	f()
	c.caughtUp()
	return c.nodes[0].machine.Index() - before
}

func (c *testCluster) wantRegistered(agents, tickets int) {
	c.t.Helper()
	for i, n := range c.nodes {
		if got := n.machine.Registrations() - len(c.nodes) - n.Agents(); n.Agents() != agents || got != tickets {
			c.t.Errorf("n%d has %d agents and %d tickets, want %d and %d", i+1, n.Agents(), got, agents, tickets)
		}
	}
}

// A fleet is killed at once and replaced at once. Neither the live agents nor the expiry of the dead cause log entries
// in proportion to their number, and neither does the revocation of all tickets or a stop of all agents.
func TestIdleFleet(t *testing.T) {
	for _, size := range []int{50, need.Count(500, 5000)} {
		inBubble(t, fmt.Sprint(size), func(t *testing.T) {
			c := newCluster(t, 3, undisturbed)
			c.startFleet("killed", size)
			f := c.startFleet("live", size)
			if entries := c.entriesOf(f.idle); entries > 15 {
				t.Errorf("the expiry of one fleet and the renewals of another took %d entries", entries)
			}
			c.wantRegistered(size, size)
			entries := c.entriesOf(func() {
				if err := c.nodes[(c.leader()+1)%3].RevokeTickets(t.Context(), "", "app"); err != nil {
					t.Fatal(err)
				}
			})
			if entries > 10 {
				t.Errorf("the revocation took %d entries", entries)
			}
			c.wantRegistered(size, 0)
			begun := time.Now()
			entries = c.entriesOf(func() { f.each((*fleetAgent).end) })
			if took := time.Since(begun); entries > 50 || took > time.Second {
				t.Errorf("the stop took %d entries and %v", entries, took)
			}
			c.wantRegistered(0, 0)
		})
	}
}

// At a held-back cluster version, renewals need no entries either, and each departure has an entry that release 0.4.0
// can apply. Under a leader of that release, which counts only writes, agents are told to write.
func TestFleetBesideEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 30
		c := newCluster(t, 3, func(config *Config) {
			undisturbed(config)
			config.MaxClusterVersion = int(fsm.VersionFleets - 1)
		})
		c.startFleet("killed", size)
		f := c.startFleet("live", size)
		if entries := c.entriesOf(f.idle); entries != 2*size {
			t.Errorf("got %d entries, want one for each dead agent and ticket", entries)
		}
		leader := c.nodes[c.leader()].env.NodeID
		for _, n := range c.nodes {
			if l := n.peers.Link(leader); l != nil {
				l.Peer.MaxSupported = uint64(fsm.VersionFleets - 1)
			}
		}
		follower := c.nodes[(c.leader()+1)%3]
		entries := c.entriesOf(func() {
			if err := f.agents[0].renew(t.Context(), follower); err != nil {
				t.Error(err)
			}
		})
		if entries != 2 {
			t.Errorf("got %d entries, want one for the agent and one for its ticket", entries)
		}
		c.wantRegistered(size, size)
	})
}

// An agent of release 0.4.0 renews by writing, so it must not expire while the followers' full disks prevent all writes.
func TestFleetOutlastsFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{}
		c := newCluster(t, 3, func(config *Config) {
			undisturbed(config)
			if config.ID != "n1" {
				config.FS = disk.over(config.FS)
			}
		})
		c.lead(0)
		f := c.startFleet("a", 3)
		disk.full.Store(true)
		for _, n := range c.nodes[1:] {
			n.dir.Health.Refuse(syscall.ENOSPC)
		}
		for range 14 {
			time.Sleep(5 * time.Second)
			if err := f.agents[0].write(t.Context(), c.nodes[0], "UNAWAIT 0"); !base.IsUnstorable(err) {
				t.Fatalf("got %v, want a refusal", err)
			}
		}
		disk.full.Store(false)
		time.Sleep(15 * time.Second)
		c.write(0, "SET k v")
		c.wantRegistered(3, 3)
	})
}

// An agent that falls idle does not keep a long reply in the state for as long as it lives.
func TestIdleAgentReleasesReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, undisturbed)
		f := c.startFleet("a", 1)
		c.write(0, "SETRANGE long 10000 x")
		if err := f.agents[0].write(t.Context(), c.nodes[0], "GETDEL long"); err != nil {
			t.Fatal(err)
		}
		entries := c.entriesOf(f.idle)
		if kept := c.nodes[0].machine.RetainedBytes(f.agents[0].incarnation); entries != 1 || kept > 100 {
			t.Errorf("after %d entries, %d bytes are retained", entries, kept)
		}
	})
}

// Agents start, write, stop and are killed at random, while leadership moves. No live agent loses its registration or
// its ticket, and a dead one loses both a minute after its last sign of life or after the last change of leader.
func TestFleetChurn(t *testing.T) { synctest.Test(t, testFleetChurn) }

func testFleetChurn(t *testing.T) {
	seed := need.Seed(t)
	t.Logf("seed %d", seed)
	c := newCluster(t, 3, undisturbed)
	end := time.Now().Add(time.Duration(need.Count(3, 30)) * time.Minute)
	var leadChanged atomic.Int64
	var all sync.WaitGroup
	var kills atomic.Int32
	wantGone := func(a *fleetAgent, after time.Duration) {
		time.Sleep(after)
		for time.Since(time.Unix(0, leadChanged.Load())) < after {
			time.Sleep(time.Second)
		}
		for i, n := range c.nodes {
			if n.machine.RegisteredAs(a.incarnation) != "" || n.HasTicket(a.name, "app", a.ticket) {
				t.Errorf("n%d still knows %s", i+1, a.name)
			}
		}
	}
	live := func(a *fleetAgent, random *rand.Rand) {
		node := func() *Node { return c.nodes[random.IntN(3)] }
		for a.start(t.Context(), node()) != nil {
			time.Sleep(time.Second)
		}
		for random.IntN(8) > 0 && time.Now().Before(end) {
			time.Sleep(15*time.Second + time.Duration(random.Int64N(int64(6*time.Second))))
			err := a.renew(t.Context(), node())
			if random.IntN(10) == 0 && err == nil {
				err = a.write(t.Context(), node(), "INCR n")
			}
			if err == ErrForgotten {
				t.Errorf("%s was forgotten while it was alive", a.name)
			}
		}
		if random.IntN(2) == 0 && a.end(t.Context(), node()) == nil {
			all.Go(func() { wantGone(a, time.Second) })
			return
		}
		kills.Add(1)
		all.Go(func() { wantGone(a, 63*time.Second) })
	}
	for pod := range uint64(need.Count(100, 1000)) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1+pod))
			for generation := 0; time.Now().Before(end); generation++ {
				live(&fleetAgent{name: fmt.Sprint(pod, "-", generation)}, random)
			}
		})
	}
	for random := rand.New(rand.NewPCG(seed, 0)); time.Now().Before(end); {
		time.Sleep(time.Duration(random.Int64N(int64(100 * time.Second))))
		leadChanged.Store(time.Now().UnixNano())
		if err := c.nodes[(c.leader()+1+random.IntN(2))%3].Lead(t.Context()); err != nil {
			t.Error(err)
		}
		leadChanged.Store(time.Now().UnixNano())
	}
	all.Wait()
	c.wantRegistered(0, 0)
	if kills.Load() == 0 {
		t.Error("no agent was killed")
	}
	c.same()
}

// Each agent of a fleet has a blocked client, and then half of the agents are killed. Their clients are cancelled at
// once, and the other clients stay. A node that is asked about one agent does not list the fleet.
func TestBlockedClientsOfFleet(t *testing.T) {
	for _, size := range []int{30, need.Count(600, 5000)} {
		inBubble(t, fmt.Sprint(size), func(t *testing.T) {
			c := newCluster(t, 3, undisturbed)
			f := c.startFleet("a", size)
			var stops []func()
			var dropped atomic.Int32
			for i, a := range f.agents {
				stops = append(stops, c.nodes[i%3].AnswersFor(a.incarnation, func(uint64, fsm.Reply) { dropped.Add(1) }))
			}
			f.each(func(a *fleetAgent, ctx context.Context, n *Node) error { return a.write(ctx, n, "AWAIT 1 BLPOP q 0") })
			time.Sleep(2 * absence)
			var question wire.Encoder
			question.Uint(f.agents[1].incarnation)
			answer, err := c.nodes[0].peers.Link("n2").Call(rpc.Listening, question.Buf, time.Minute)
			if err != nil || !bytes.HasSuffix(answer, question.Buf) || len(answer) > 8 {
				t.Errorf("the answer about one agent is %.20q, %v", answer, err)
			}
			for _, stop := range stops[:size/2] {
				stop()
			}
			for _, wait := range []time.Duration{150 * time.Millisecond, 2 * absence} {
				time.Sleep(wait)
				if got := c.nodes[0].Status().Waiting; got != size/2 || dropped.Load() > 0 {
					t.Errorf("after %v, %d clients wait, and %d of live agents were dropped", wait, got, dropped.Load())
				}
			}
		})
	}
}
