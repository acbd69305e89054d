package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// inReplayingWorld runs a test in a cluster that takes no snapshots by itself, so that a restart replays the whole log.
func inReplayingWorld(t *testing.T, nodes int, test func(w *world)) {
	simulate(t, func(t *testing.T) {
		w := newWorld(need.Seed(t), nodes, bugs{})
		w.alter = func(c *cluster.Config) { c.SnapshotBytes, c.TrailingLogs = 64<<20, 10_000 }
		if w.Ready() {
			test(w)
		}
		w.close()
		for _, text := range w.found() {
			t.Error(text)
		}
	})
}

func restartHosts(hosts ...*host) {
	for _, h := range hosts {
		h.kill(false)
	}
	time.Sleep(300 * time.Millisecond)
	for _, h := range hosts {
		h.run()
	}
}

// The observers of pastObservers find nothing when nodes restart or catch up, over a network that draws that out.
func TestRestartShowsNoPast(t *testing.T) {
	follower := func(w *world) *host { return w.others(w.leader())[0] }
	for name, c := range map[string]struct {
		nodes int
		fault func(w *world)
	}{
		"a follower":    {3, func(w *world) { restartHosts(follower(w)) }},
		"the leader":    {3, func(w *world) { restartHosts(w.leader()) }},
		"all nodes":     {3, func(w *world) { restartHosts(w.hosts...) }},
		"a single node": {1, func(w *world) { restartHosts(w.hosts...) }},
		"an empty disk": {3, func(w *world) { follower(w).empty() }},
		"no majority": {3, func(w *world) {
			w.hosts[0].kill(false)
			w.hosts[1].kill(false)
			restartHosts(w.hosts[2])
			time.Sleep(15 * time.Second)
		}},
		"a slow follower": {3, func(w *world) {
			w.slowDisks([]*host{follower(w)}, 400*time.Millisecond)
			time.Sleep(4 * time.Second)
		}},
		"a slow restart": {3, func(w *world) {
			h := follower(w)
			restartHosts(h)
			dialSoon(h).close()
			w.slowDisks([]*host{h}, 400*time.Millisecond)
			time.Sleep(4 * time.Second)
		}},
		"a partition": {3, func(w *world) {
			cut("cut")(w, []*host{follower(w)}, nil)
			time.Sleep(1200 * time.Millisecond)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inReplayingWorld(t, c.nodes, func(w *world) {
				var running sync.WaitGroup
				stop := make(chan struct{})
				o := w.observePast(&running, stop)
				time.Sleep(3 * time.Second)
				c.fault(w)
				w.Repair()
				w.network.SetSlow(20 * time.Millisecond)
				w.Ready()
				heard, read := o.heard.Load(), o.read.Load()
				time.Sleep(3 * time.Second)
				if o.heard.Load() == heard || o.read.Load() == read {
					w.find("after the fault, the observers have heard %d ticks and made %d reads", o.heard.Load()-heard, o.read.Load()-read)
				}
				close(stop)
				running.Wait()
			})
		})
	}
}

// dialSoon connects to a host as soon as its process serves.
func dialSoon(h *host) *respClient { return (&pastObservers{world: h.world}).connect(h) }

// wantReply checks that a command's reply or error contains a text.
func (h *host) wantReply(c *respClient, want, line string) {
	reply, err := c.do(strings.Fields(line)...)
	if got := fmt.Sprint(reply, " ", err); !strings.Contains(got, want) {
		h.world.find("%s answers %s with %q, want %q", h.name, line, got, want)
	}
}

// A password and a setting that are in a node's snapshot, but were changed later, do not come back with a restart.
func TestRestartRevivesNoPassword(t *testing.T) {
	inReplayingWorld(t, 3, func(w *world) {
		h := w.others(w.leader())[0]
		admin := dialSoon(h)
		h.wantReply(admin, "OK", "ACL SETUSER app on >old ~* +@all")
		h.wantReply(admin, "OK", "CONFIG SET acllog-max-len 7")
		h.wantReply(admin, "OK", "SAVE")
		h.wantReply(admin, "OK", "ACL SETUSER app resetpass >new")
		h.wantReply(admin, "OK", "CONFIG SET acllog-max-len 8")
		admin.close()
		w.network.SetSlow(20 * time.Millisecond)
		for line, want := range map[string]string{"AUTH app old": "WRONGPASS", "AUTH app new": "OK", "CONFIG GET acllog-max-len": "8"} {
			restartHosts(h)
			c := dialSoon(h)
			h.wantReply(c, want, line)
			c.close()
		}
	})
}

// A node that restarts without a majority cannot tell how old its copy is, and says so. One that keeps running serves its copy.
func TestRestartWithoutMajorityIsLoading(t *testing.T) {
	inReplayingWorld(t, 3, func(w *world) {
		h := w.hosts[0]
		c := dialSoon(h)
		h.wantReply(c, "OK", "SET k old")
		h.wantReply(c, "OK", "SAVE")
		h.wantReply(c, "OK", "SET k new")
		time.Sleep(time.Second)
		w.hosts[1].kill(false)
		w.hosts[2].kill(false)
		time.Sleep(2 * time.Second)
		h.wantReply(c, "OK", "READONLY")
		h.wantReply(c, "new", "GET k")
		h.wantReply(c, "\nloading:0", "INFO persistence")
		if _, err := c.send("SUBSCRIBE", "news").within(time.Minute); !errors.Is(err, io.EOF) {
			w.find("a subscriber without a leader gets %v, and not a closed connection", err)
		}
		c.close()

		restartHosts(h)
		c = dialSoon(h)
		defer c.close()
		h.wantReply(c, "OK", "READONLY")
		for range 2 {
			for _, line := range []string{"GET k", "DBSIZE", "SCAN 0", "EVAL_RO return(redis.call('GET','k')) 0", "INFO keyspace"} {
				h.wantReply(c, "LOADING", line)
			}
			h.wantReply(c, "\nloading:1", "INFO persistence")
			time.Sleep(time.Minute)
		}
		if _, err := h.node().ReadLocal(context.Background(), []fsm.Call{call([]string{"GET", "k"})}, 1); err == nil {
			w.find("ReadLocal succeeds")
		}
		if keys := h.node().Status().Keys; len(keys) > 0 {
			w.find("the status has the keys %v", keys)
		}
		w.Ready()
		h.wantReply(c, "new", "GET k")
		h.wantReply(c, "\nloading:0", "INFO persistence")
	})
}

// An agent's new subscriber gets no earlier message from a node that lags, and its earlier subscriber misses none.
func TestAgentSubscribesAtLaggingNode(t *testing.T) {
	inEventStreet(t, need.Seed(t), fsm.LatestVersion, func(s *eventStreet) {
		at := s.nodeOf(s.agent)
		if at == s.leader() {
			at.node().TransferLeadership(context.Background())
			time.Sleep(time.Second)
		}
		publish := func(text string) { s.admin("EVAL", "redis.call('PUBLISH', 'chat', ARGV[1])", "0", text) }
		early, late := s.clientOf(s.agent), s.clientOf(s.agent)
		defer early.close()
		defer late.close()
		s.want(early, "subscribe chat 1", "SUBSCRIBE", "chat")
		s.slowDisks([]*host{at}, 200*time.Millisecond)
		publish("old")
		s.must(late, "SUBSCRIBE", "chat")
		publish("new")
		for c, texts := range map[*respClient][]string{early: {"old", "new"}, late: {"new"}} {
			for _, text := range texts {
				if got, err := c.within(deadline); got != "message chat "+text {
					s.find("a subscriber gets %q (%v), want %q", got, err, texts)
				}
			}
		}
		s.Repair()
	})
}
