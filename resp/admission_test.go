package resp

import (
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/resp/internal/backlog"
)

// Whatever a flood consists of, a new connection and one that an application shares wait only for what the budgets admit.
func TestFloodSparesOthers(t *testing.T) {
	set := command("SET", "k", strings.Repeat("v", 300))
	for name, input := range map[string]string{
		"writes":       set,
		"tiny reads":   "GET k\r\n",
		"long replies": "GET long\r\n",
		"large values": command("SET", "k", strings.Repeat("v", 200_000)),
		"transactions": "MULTI\r\n" + strings.Repeat(set, 120) + "EXEC\r\n",
		"scripts":      "EVAL return 0\r\n",
		"messages":     "PUBLISH c m\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			withPacedAgent(t, func(a *pacedAgent) {
				const most = 600 * time.Millisecond
				shared := a.dial()
				for range 100 {
					shared.do("GET", "k")
				}
				a.flood(200, input, true)
				time.Sleep(2 * time.Second)
				a.dial().wantWithin(most, "+OK", 1, "SET", "k", "v")
				shared.wantWithin(most, "+OK", 150, "GET", "k")
				shared.wantWithin(most, "+OK", 150, "INCR", "k")
			})
		})
	}
}

// Clients that do not read hold no permit. Few of their replies are fetched.
func TestIdleFloodersHoldNoPermit(t *testing.T) {
	for _, input := range []string{"GET long\r\n", "GETDEL long\r\n"} {
		withPacedAgent(t, func(a *pacedAgent) {
			a.flood(50, input, false)
			time.Sleep(9 * time.Second)
			if permits, ran := a.server.admission.bulk.permits.Load(), a.ran.Load(); permits != 0 || ran > 2000 {
				t.Errorf("%q: %d permits are held, and %d commands have run", input, permits, ran)
			}
		})
	}
}

// Clients that do not read hold no permit, so each would get a whole share of replies if they came one by one.
func TestUnreadRepliesShrinkBatches(t *testing.T) {
	withPacedAgent(t, func(a *pacedAgent) {
		for range 50 {
			c := a.dial()
			c.do("GET", "long")
			c.send(strings.Repeat("GET long\r\n", 200))
			time.Sleep(time.Second)
		}
		if fetched := a.ran.Load() * int64(len(longReply)); fetched > 32<<20 {
			t.Errorf("%d bytes of replies were fetched", fetched)
		}
	})
}

// While writes are stuck, each fails one commit timeout after its arrival, with or without a permit. Reads go on.
func TestFloodInOutage(t *testing.T) {
	withPacedAgent(t, func(a *pacedAgent) {
		a.stall.Store(int64(time.Hour))
		var clients sync.WaitGroup
		for range 50 {
			c := a.dial()
			clients.Go(func() { c.wantWithin(11*time.Second, "-CLUSTERDOWN", 500, "INCR", "n") })
			time.Sleep(10 * time.Millisecond)
		}
		a.dial().wantWithin(time.Second, "+OK", 500, "GET", "k")
		clients.Wait()
	})
}

// An agent that cannot serve its clients stops reading from them.
func TestFloodStaysUnread(t *testing.T) {
	value := strings.Repeat("v", 1000)
	for _, input := range []string{
		command("SET", "k", value),
		command("SET", "k", strings.Repeat(value, 1000)),
		"MULTI\r\n" + strings.Repeat(command("SET", "k", value), 700) + "EXEC\r\n",
	} {
		withPacedAgent(t, func(a *pacedAgent) {
			const clients = 100
			a.stall.Store(int64(time.Hour))
			a.flood(clients, input, true)
			time.Sleep(9 * time.Second)
			read, ahead := a.server.stats.input.Load(), a.server.backlogs.Used()
			if read > largeBudget+2*clients*freeBuffer || ahead > allAhead+2*clients*backlog.Guaranteed {
				t.Errorf("%.20q: %d bytes were read, and %d ahead", input, read, ahead)
			}
		})
	}
}

func TestStalledCommandLetsOthersIn(t *testing.T) {
	withPacedAgent(t, func(a *pacedAgent) {
		value := strings.Repeat("v", 2*freeBuffer)
		a.dial().send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$30000000\r\n" + value)
		time.Sleep(time.Millisecond)
		a.dial().wantWithin(2*largeInputTimeout, "+OK", 10, "SET", "k", value)
	})
}

// Nothing runs for clients whose connections are reset while they wait, however much input they have left.
func TestResetDropsWork(t *testing.T) {
	for name, wait := range map[string]func(a *pacedAgent){
		"for the nodes": func(a *pacedAgent) { a.stall.Store(int64(3 * time.Second)) },
		"in a pause":    func(a *pacedAgent) { a.dial().want("+OK\r\n", "CLIENT", "PAUSE", "3000") },
		"for a permit": func(a *pacedAgent) {
			writes := &a.server.admission.bulk.writes
			writes.TryTake(writeBudget)
			time.AfterFunc(2200*time.Millisecond, func() { writes.Give(writeBudget) }) // wall time: it runs in a bubble
		},
	} {
		withPacedAgent(t, func(a *pacedAgent) {
			wait(a)
			a.flood(5, "INCR n\r\n", true)
			time.Sleep(2100 * time.Millisecond)
			a.reset.Store(true)
			time.Sleep(2 * time.Second)
			if ran := a.ran.Load(); ran > 0 {
				t.Errorf("after a wait %s, %d commands have run", name, ran)
			}
		})
	}
}

// Scripts become dear while the cluster defers them, and cheap again afterwards.
func TestDeferredWritesCostMore(t *testing.T) {
	client := throttle{admission: newAdmission(new(backlog.Pool))}
	costAfter := func(sends int) int {
		for range 30 {
			var request fsm.Request
			done := client.noteSends(&request, 1)
			for range sends {
				request.OnSend(fsm.RequestID{}, 1)
			}
			done()
		}
		return client.cost(0, 1, 0)
	}
	if deferred, later := costAfter(2), costAfter(1); deferred != writeBudget/4 || later != minSlowCost {
		t.Errorf("a script costs %d, and later %d", deferred, later)
	}
}

// Admission and client-side caching both observe when a request is sent, and neither may displace the other.
func TestDeferredWritesOfTrackingClientCostMore(t *testing.T) {
	client := throttle{admission: newAdmission(new(backlog.Pool))}
	subs := subscriptions{tracker: &tracker{recordsOwn: true, trackingOptions: new(trackingOptions)}}
	group, id := make([]fsm.Request, 1), fsm.RequestID{Incarnation: 2, Seq: 1}
	before := client.cost(0, 1, 0)
	done := client.noteSends(&group[0], 1)
	sent := subs.recordOwnRequests(group)
	sent[0].OnSend(id, 1)
	sent[0].OnSend(id, 1)
	done()
	if after := client.cost(0, 1, 0); after <= before || !subs.tracker.own.has(id) {
		t.Errorf("a script cost %d and now costs %d; recorded as the client's own: %v", before, after, subs.tracker.own.has(id))
	}
}
