package sim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"holdfast/cluster/health"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// Where no alternative is better, the leader and the agents stay, and no node is blamed. The exception is a disk so slow
// that the leader applies nothing for 1.5 s while a follower does. The leader is then left behind, and its agents must leave.
func TestAllSlowAlike(t *testing.T) {
	for _, kind := range need.Cases(1, "far", "slow-disk", "thin", "throttle", "hung-disk") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inRegion(t, need.Seed(t), 3, nil, func(r *region) {
				r.startLoad()
				elections, moves := r.movements()
				r.degrade(degradation{kind, "all"}, r.hosts...)
				if kind == "hung-disk" {
					time.Sleep(8 * time.Second)
					r.Repair()
				}
				end := time.Now().Add(25 * time.Second)
				leader := r.leader().node()
				isLeftBehind := kind == "slow-disk" && within(time.Until(end), func() bool { return leader.Status().LeftBehind })
				time.Sleep(time.Until(end))
				if e, m := r.movements(); e != elections || m != moves && !isLeftBehind {
					r.find("%d elections and %d changes of agents", e-elections, m-moves)
				}
				for _, f := range r.leader().node().Health(context.Background()).Judge().Findings {
					if f.Cause == health.MemberSlow || f.Cause == health.LinkSlow && kind != "thin" { // the load may fill one thin link
						r.find("status says %v", f)
					}
				}
			})
		})
	}
}

// ousted slows a leader's disk down until another node leads, and returns how long that took.
func (r *region) ousted(leader *host) time.Duration {
	defer r.Repair()
	began := time.Now()
	r.slowDisks([]*host{leader}, 60*time.Millisecond)
	within(2*time.Minute, func() bool { return r.leading() != leader && r.leading() != nil })
	return time.Since(began)
}

// An agent that reaches only a follower is served even if that follower's link to the leader is broken, because the third node leads then.
func TestAgentWithOneNode(t *testing.T) {
	for _, kind := range need.Cases(1, "mtu", "far", "firewall") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			inRegion(t, need.Seed(t), 3, nil, func(r *region) {
				z, l := r.zoneOf(r.follower()), degradation{kind, "link"}
				r.network.SetCut(true, bothWays([]string{z.agent.ip}, addresses(r.others(z.node)))...)
				r.startLoad()
				began := time.Now()
				r.degrade(l, z.node)
				time.Sleep(leftIfSlow + 5*time.Second)
				before, _ := z.waited(r.start, began)
				after, _ := z.waited(began.Add(leftIfSlow), time.Now())
				if _, longest := z.waited(r.start, time.Now()); longest > leftIfStalled || after > 3*before {
					r.find("the longest wait was %v, and the mean went from %v to %v", longest, before, after)
				}
			})
		})
	}
}

// An agent's commit timeout says how far away its nodes may be.
func TestFarAgent(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		const ip = "10.0.1.9"
		r.timeout = time.Minute
		r.network.Degrade(virtual.Degradation{Delay: 600 * time.Millisecond}, bothWays([]string{ip}, addresses(r.hosts))...)
		far := r.startAgent(ip)
		defer far.close()
		c := r.dial(ip)
		defer c.close()
		for range 10 {
			r.must(c, "INCR", "k")
			r.must(c, "GET", "k")
		}
		if h := far.nodes.Health(); h.Failovers > 0 {
			r.find("%d failovers", h.Failovers)
		}
	})
}

// Without a majority nothing can change, so a node keeps its subscribers. It cannot know that if it is cut off.
func TestSubscribersWithoutMajority(t *testing.T) {
	for fault, stays := range map[string]bool{"kill": true, "cut": false} {
		inRegion(t, need.Seed(t), 3, nil, func(r *region) {
			last := r.hosts[r.dice.IntN(3)]
			subscriber, reader := r.dialNode(last), r.dialNode(last)
			r.must(subscriber, "SUBSCRIBE", "news")
			r.Do(fault, r.others(last), r.dice)
			time.Sleep(leftIfStalled)
			if _, err := subscriber.do("PING"); (err == nil) != stays {
				r.find("after a %s of the others, a subscriber gets %v", fault, err)
			}
			r.must(reader, "READONLY")
			r.must(reader, "GET", "k")
		})
	}
}

func TestAgentsRegisterTogether(t *testing.T) {
	inRegion(t, need.Seed(t), 3, nil, func(r *region) {
		register := func(agents int) time.Duration {
			began := time.Now()
			var all sync.WaitGroup
			for i := range agents {
				all.Go(func() {
					if _, err := r.hosts[i%3].node().RegisterAgent(context.Background(), fmt.Sprint(agents, "-", i), "agent"); err != nil {
						r.find("agent %d: %v", i, err)
					}
				})
			}
			all.Wait()
			return time.Since(began)
		}
		if few, many := register(3), register(60); many > 3*few {
			r.find("3 agents register in %v, and 60 in %v", few, many)
		}
	})
}
