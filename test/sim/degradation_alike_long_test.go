//go:build long

package sim

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// A cause that follows the leadership moves it less and less often.
func TestHandoversBackOff(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		r.startLoad()
		var took []time.Duration
		for range 4 {
			took = append(took, r.ousted(r.leader()))
		}
		if took[0] > leftIfSlow || took[1] <= took[0] || took[2] < 3*took[1]/2 || took[3] < 3*took[2]/2 || took[3] > time.Minute {
			r.find("the handovers took %v", took)
		}
	})
}

// The wait between handovers for a slow leader would outlast the commands of an agent that has no other way.
func TestAppealAfterHandover(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		r.startLoad()
		for range 2 {
			r.ousted(r.leader())
		}
		z := r.zoneOf(r.follower())
		r.network.SetCut(true, bothWays([]string{z.agent.ip}, addresses(r.others(z.node)))...)
		time.Sleep(5 * time.Second)
		began := time.Now()
		r.degrade(degradation{"mtu", "link"}, z.node)
		time.Sleep(leftIfSlow)
		if _, longest := z.waited(began, time.Now()); longest > leftIfStalled {
			r.find("the longest wait was %v", longest)
		}
	})
}

// Clients pile up at a degraded node, so it may have no place left for the connection of a probe.
func TestDegradationAtMaxClients(t *testing.T) {
	for _, l := range need.Cases(2, degradation{"mtu", "link"}, degradation{"thin", "agent"}, degradation{"far", "link"}, degradation{"mtu", "agent"}) {
		t.Run(l.kind+"-"+l.at, func(t *testing.T) {
			t.Parallel()
			inRegion(t, need.Seed(t), 3, nil, func(r *region) {
				const maxClients = 40
				z := r.zoneOf(r.follower())
				r.startLoad()
				for range maxClients {
					r.dialNode(z.node)
				}
				r.admin("CONFIG", "SET", "maxclients", fmt.Sprint(maxClients))
				began := time.Now()
				r.degrade(l, z.node)
				time.Sleep(leftIfSlow + 5*time.Second)
				before, _ := z.waited(r.start, began)
				after, _ := z.waited(began.Add(leftIfSlow), time.Now())
				if _, longest := z.waited(began, time.Now()); longest > leftIfStalled || after > 3*before {
					r.find("the longest wait was %v, and the mean went from %v to %v", longest, before, after)
				}
			})
		})
	}
}

// A transfer that takes many timeouts is sent once, whether it is a backlog, a snapshot or a client's value.
func TestSlowTransfers(t *testing.T) {
	const bytes, rate = 2 << 20, 100_000
	value := strings.Repeat("v", bytes/20)
	for name, trailing := range map[string]uint64{"a backlog": 1000, "a snapshot": 1} {
		t.Run(name, func(t *testing.T) {
			inRegion(t, need.Seed(t), 3, func(c *cluster.Config) { c.TrailingLogs = trailing }, func(r *region) {
				leader, late := r.leader(), r.follower()
				late.kill(false)
				for i := range 20 {
					r.admin("SET", fmt.Sprint(i), value)
				}
				time.Sleep(time.Second)
				wire := virtual.Wire{From: leader.setupNow().ip, To: late.setupNow().ip}
				r.network.Degrade(virtual.Degradation{Rate: rate}, wire)
				before, wanted := r.network.Carried(wire), leader.node().Status().AppliedIndex
				late.run()
				caughtUp := within(2*bytes/rate*time.Second, func() bool { return late.node() != nil && late.node().Status().AppliedIndex >= wanted })
				if sent := r.network.Carried(wire) - before; !caughtUp || sent > 7*bytes/4 {
					r.find("caught up: %v, after %d bytes", caughtUp, sent)
				}
			})
		})
	}
	t.Run("a value", func(t *testing.T) {
		inRegion(t, need.Seed(t), 3, nil, func(r *region) {
			r.network.Degrade(virtual.Degradation{Rate: 4 * rate}, between(addresses(r.hosts), addresses(r.hosts))...)
			elections, moves := r.movements()
			c := r.dial(r.zoneOf(r.leader()).agent.ip)
			defer c.close()
			r.must(c, "SET", "k", strings.Repeat("v", bytes))
			if e, m := r.movements(); e != elections || m != moves {
				r.find("%d elections and %d changes of agents", e-elections, m-moves)
			}
		})
	})
}

// Round trips of up to half the election timeout only make a cluster slow.
func TestLongRoundTrips(t *testing.T) {
	for _, timeout := range []time.Duration{500 * time.Millisecond, 3 * time.Second} {
		alter := func(c *cluster.Config) { c.ElectionTimeout, c.CommitTimeout = timeout, 20*timeout }
		inRegion(t, need.Seed(t), 3, alter, func(r *region) {
			r.network.Degrade(virtual.Degradation{Delay: timeout * 22 / 100}, between(addresses(r.hosts), addresses(r.hosts))...)
			time.Sleep(5 * time.Second)
			for _, restarted := range []*host{r.follower(), r.leader()} {
				restarted.stop()
				if !r.Ready() {
					return
				}
			}
			time.Sleep(40 * time.Second) // until the nodes have forgotten their former distances
			for _, z := range r.zones {
				for _, c := range []*respClient{r.dialNode(z.node), r.dial(z.agent.ip)} {
					r.must(c, "SET", "k", "v")
					r.must(c, "GET", "k")
					c.close()
				}
				if v := z.node.node().Health(context.Background()).Judge(); v.Level != health.OK {
					r.find("with a timeout of %v, %s says %v", timeout, z.node, v.Findings)
				}
			}
		})
	}
}

// Raft's own retries would be ten seconds apart by the end of a long fault.
func TestResumptionAfterLongFault(t *testing.T) {
	for _, kind := range need.Cases(1, "mtu", "hung-disk", "full", "cut") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inRegion(t, need.Seed(t), 3, nil, func(r *region) {
				victim := r.follower()
				r.startLoad()
				r.degrade(degradation{kind, "follower"}, victim)
				time.Sleep(time.Minute + upTo(r.dice, 10*time.Second))
				r.wantResumption(victim)
			})
		})
	}
}

// Raft answers nothing while it waits for its disk. Neither a caller nor the next leader's heartbeats may wait with it for good.
func TestNothingPilesUpAtHungDisk(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		victim := r.leader()
		writers := []*respClient{r.dialNode(victim), r.dialNode(victim), r.dialNode(victim)}
		r.degrade(degradation{"hung-disk", "leader"}, victim)
		for _, c := range writers {
			c.send("SET", "k", "v")
			time.Sleep(50 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		returned := make(chan error, 1)
		go func() { returned <- victim.node().TransferLeadership(ctx) }()
		time.Sleep(200 * time.Millisecond)
		if len(returned) == 0 {
			r.find("a transfer outlasts its context")
		}
		time.Sleep(30 * time.Second)
		before := runtime.NumGoroutine() // the test is not parallel
		time.Sleep(4 * time.Minute)
		if more := runtime.NumGoroutine() - before; more > 40 {
			r.find("%d goroutines have piled up", more)
		}
	})
}

// A leader that has lost its lease leaves the next term to the others, although its log is at least as long as theirs.
func TestFormerLeaderDefers(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		wires := between(addresses(r.hosts), addresses(r.hosts))
		const rounds = 20
		again := 0
		for range rounds {
			former := r.leader()
			writer := r.dialNode(former)
			r.network.Degrade(virtual.Degradation{Delay: 700 * time.Millisecond}, wires...)
			writer.send("INCR", "k")
			within(time.Second, func() bool { return r.leading() == nil })
			r.network.Degrade(virtual.Degradation{}, wires...)
			time.Sleep(5 * time.Second)
			if r.leader() == former {
				again++
			}
		}
		if again > rounds/4 {
			r.find("the former leader has won %d of %d elections", again, rounds)
		}
	})
}
