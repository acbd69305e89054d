package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// taker is a blocking command that takes the element "job". supply adds that element, and unclaimed replies :1 while nobody has taken it.
type taker struct{ command, supply, unclaimed string }

const (
	supplyList = "RPUSH jobs job"
	supplySet  = "ZADD ranked 1 job"
)

var takers = []taker{
	{"BLPOP jobs 0", supplyList, "EXISTS jobs"},
	{"BRPOP jobs 0", supplyList, "EXISTS jobs"},
	{"BLMPOP 0 1 jobs LEFT", supplyList, "EXISTS jobs"},
	{"BLMOVE jobs taken LEFT LEFT 0", supplyList, "EXISTS jobs"},
	{"BRPOPLPUSH jobs taken 0", supplyList, "EXISTS jobs"},
	{"BZPOPMIN ranked 0", supplySet, "EXISTS ranked"},
	{"BZPOPMAX ranked 0", supplySet, "EXISTS ranked"},
	{"BZMPOP 0 1 ranked MIN", supplySet, "EXISTS ranked"},
	{"XREADGROUP GROUP workers me BLOCK 0 STREAMS events >", "XADD events * name job", "EVAL return(1-redis.call('XPENDING','events','workers')[1]) 0"},
}

// plannedEnds are the ways to end a client's wait on purpose. The client is at the node h, or else at the agent.
var plannedEnds = map[string]struct {
	atNode bool
	do     func(o *once, h *host, unblock func())
}{
	"agent restart": {false, func(o *once, _ *host, _ func()) { o.restartAgent() }},
	"agent stop": {false, func(o *once, _ *host, _ func()) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := o.agent.server.Shutdown(ctx); err != nil {
			o.find("shutdown: %v", err)
		}
		o.agent.close()
		o.agent = o.startAgent(o.agent.ip)
	}},
	"node stop": {true, func(o *once, h *host, _ func()) {
		h.stop()
		h.run()
	}},
	"unblock at the agent": {false, func(_ *once, _ *host, unblock func()) { unblock() }},
	"unblock at a node":    {true, func(_ *once, _ *host, unblock func()) { unblock() }},
}

// Whenever a planned close or CLIENT UNBLOCK meets a blocking command, and however slow the commit is, the element either reaches the
// client or stays where it was.
func TestPlannedEndLosesNoElement(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(plannedEnds)) {
		t.Run(name, func(t *testing.T) {
			inOnce(t, fsm.LatestVersion, func(o *once) {
				delivered := 0
				for round := range need.Count(1, 12) * len(takers) {
					if o.endWait(name, takers[round%len(takers)]) {
						delivered++
					}
				}
				if delivered == 0 {
					t.Error("no command took an element, so the test has shown nothing")
				}
			})
		})
	}
}

// endWait runs one round of TestPlannedEndLosesNoElement, and reports whether the client got the element.
func (o *once) endWait(name string, k taker) (delivered bool) {
	end := plannedEnds[name]
	h := o.hosts[o.dice.IntN(len(o.hosts))]
	o.connectBeside(h)
	o.operate("FLUSHALL; XGROUP CREATE events workers $ MKSTREAM")
	ip := o.agent.ip
	if end.atNode {
		ip = h.setupNow().ip
	}
	worker, admin := o.dialFrom("10.0.2.1", ip), o.dial(ip) // the worker outlives the node
	defer worker.close()
	defer admin.close()
	if end.atNode {
		worker.do("AUTH", adminPassword)
		admin.do("AUTH", adminPassword)
	}
	if o.dice.IntN(2) == 0 { // its replies then share a queue with messages
		worker.do("CLIENT", "TRACKING", "ON")
	}
	id, _ := worker.do("CLIENT", "ID")
	admin.do("DEL", "nothing") // registers the agent

	moment := func() time.Duration { return time.Duration(o.dice.IntN(5<<o.dice.IntN(7))) * time.Millisecond }
	supplyAt, endAt, fsync := moment(), moment(), moment()
	early := o.dice.IntN(3) > 0
	if early {
		o.operate(k.supply)
	}
	for _, h := range o.hosts {
		h.setSyncLatency(fsync)
	}
	supplied := make(chan struct{})
	time.AfterFunc(supplyAt, func() {
		defer close(supplied)
		if !early {
			o.operate(k.supply)
		}
	})
	worker.send(lines(k.command)[0]...)
	time.Sleep(endAt)
	end.do(o, h, func() { admin.do("CLIENT", "UNBLOCK", id) })
	<-supplied
	got, err := worker.within(10 * time.Second)
	for _, h := range o.hosts {
		h.setSyncLatency(0)
	}
	o.Ready()

	delivered = strings.Contains(got, "job")
	if left := converse(o.operator, lines(k.unclaimed)); delivered == (left == ":1\r\n") {
		plan := fmt.Sprintf("supplied early: %v, or else at %v; ended at %v; an fsync takes %v", early, supplyAt, endAt, fsync)
		o.t.Errorf("%s (%s): the client got %q, %v, and %s is %q", k.command, plan, got, err, k.unclaimed, left)
	}
	return delivered
}

// TestPlannedEndLosesNoElement has to cover every blocking command that writes.
func TestTakersAreComplete(t *testing.T) {
	for _, c := range fsm.Commands() {
		covered := slices.ContainsFunc(takers, func(k taker) bool { return strings.HasPrefix(k.command, c.Name+" ") })
		if c.Flags&fsm.Blocking != 0 && c.Flags&fsm.Write != 0 && !covered {
			t.Errorf("add %s to takers", c.Name)
		}
	}
}

// As in Redis, a blocking command returns what is there already to a client that has closed its sending side.
func TestHalfCloseKeepsReadyElement(t *testing.T) {
	inOnce(t, fsm.LatestVersion, func(o *once) {
		for _, k := range append(takers, taker{command: "XREAD BLOCK 0 STREAMS events 0", supply: "XADD events * name job"}) {
			for _, c := range []*respClient{o.dial(o.agent.ip), o.dialAdmin()} {
				o.operate("FLUSHALL; XGROUP CREATE events workers $ MKSTREAM;" + k.supply)
				c.send(lines(k.command)[0]...)
				c.nc.(interface{ HalfClose() }).HalfClose()
				if got, err := c.within(time.Second); !strings.Contains(got, "job") {
					t.Errorf("%s at %v: got %q, %v", k.command, c.nc.RemoteAddr(), got, err)
				}
				c.close()
			}
		}
	})
}
