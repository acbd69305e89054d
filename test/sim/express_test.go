package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/test/kit/need"
	"holdfast/test/kit/virtual"
)

// deployment has a node, an agent and an Express application with one connection in each of three zones.
type deployment struct {
	trip, fsync time.Duration
	touch       bool          // the sessions have a local touch policy
	wakeup      time.Duration // see host
}

func (d deployment) String() string {
	return fmt.Sprintf("round trip %v, fsync %v, touch policy %t", d.trip, d.fsync, d.touch)
}

const sessionsPerZone = 200

// medianWaits returns the median wait of a request for each rate, which is in requests a second in each zone.
func (d deployment) medianWaits(t *testing.T, rates ...int) map[int]time.Duration {
	medians := map[int]time.Duration{}
	d.run(t, func(_ *street, apps []*express) {
		for _, rate := range rates {
			medians[rate] = medianWait(apps, rate, max(600, need.Count(0, rate)))
		}
	})
	return medians
}

func (d deployment) run(t *testing.T, test func(*street, []*express)) {
	simulate(t, func(t *testing.T) {
		s := newStreet(1)
		s.alter = func(c *cluster.Config) { // a new segment or a digest every few entries would be most of the wait
			usual := cluster.DefaultConfig()
			c.SegmentBytes, c.SnapshotBytes, c.DigestInterval = 1<<20, usual.SnapshotBytes, usual.DigestInterval
		}
		d.lay(s)
		s.run(t, func(s *street) {
			if d.touch {
				s.admin("POLICY", "SET", "sess:", "TOUCH", "5%,local")
			}
			var apps []*express
			for zone, h := range s.hosts {
				a := s.agent
				if zone > 0 {
					a = s.startAgent(agentIn(zone))
					defer a.close()
				}
				for begun := time.Now(); a.nodes.Health().Node != h.name && time.Since(begun) < 6*time.Second; { // unless the leader ties with it
					time.Sleep(100 * time.Millisecond)
				}
				app := &express{street: s, agent: a, conn: s.dial(a.ip), zone: zone}
				defer app.conn.close()
				app.logIn()
				apps = append(apps, app)
			}
			time.Sleep(2 * time.Second) // the agents learn what the nodes have measured
			test(s, apps)
		})
	})
}

func agentIn(zone int) string { return fmt.Sprint("10.0.1.", zone+1) }

// lay sets the wires and the disks. An agent is at no distance from its zone's node.
func (d deployment) lay(s *street) {
	s.network.SetSteady()
	s.network.SetLatencyRange(d.trip/2, d.trip/2+1)
	for zone, h := range s.hosts {
		node, agent := h.setupNow().ip, agentIn(zone)
		s.network.SetLatency(time.Microsecond, virtual.Wire{From: agent, To: node}, virtual.Wire{From: node, To: agent})
		h.wakeup.Store(int64(d.wakeup))
		h.disk.Pace.Store(int64(d.fsync))
	}
}

// medianWait leaves out the first requests, during which connections open and the traffic statistics of a client become known.
func medianWait(apps []*express, rate, requests int) time.Duration {
	waits := make([][]time.Duration, len(apps))
	var running sync.WaitGroup
	for i, app := range apps {
		running.Go(func() { waits[i] = app.serve(rate, requests)[requests/4:] })
	}
	running.Wait()
	all := slices.Concat(waits...)
	slices.Sort(all)
	return all[len(all)/2]
}

// express sends the commands of connect-redis: a request reads its session and then extends it, or in one case of ten saves it.
type express struct {
	street *street
	agent  *wholeAgent
	conn   *respClient
	zone   int
}

func (e *express) key(session int) string { return fmt.Sprintf("sess:%d-%d", e.zone, session) }

func (e *express) logIn() {
	e.street.want(e.conn, "OK", "AUTH", "shop", "first")
	for _, format := range []string{"SET %s new EX 1700", "EXPIRE %s 1800"} { // the first touch of a session adds the policy's slack
		var lines []string
		for session := range sessionsPerZone {
			lines = append(lines, fmt.Sprintf(format, e.key(session)))
		}
		for part := range slices.Chunk(lines, 20) {
			e.conn.stream(len(part), 0, part...)
		}
	}
}

// serve starts requests at random moments, whether or not earlier ones have ended, and returns their waits.
func (e *express) serve(rate, requests int) (waits []time.Duration) {
	type request struct {
		begun time.Time
		left  []string
	}
	replies := make(chan error, 2*requests)
	go func() {
		for range cap(replies) {
			_, err := e.conn.within(time.Minute)
			replies <- err
		}
	}()
	var waiting []request
	proceed := func(r request) {
		if len(r.left) == 0 {
			waits = append(waits, time.Since(r.begun))
			return
		}
		e.conn.nc.Write([]byte(r.left[0] + "\r\n"))
		waiting = append(waiting, request{r.begun, r.left[1:]})
	}
	dice := rand.New(rand.NewPCG(uint64(e.zone), uint64(rate)))
	arrival := time.NewTimer(0)
	for started := 0; len(waits) < requests; {
		select {
		case <-arrival.C:
			key := e.key(dice.IntN(sessionsPerZone))
			second := "EXPIRE " + key + " 1800"
			if dice.IntN(10) == 0 {
				second = fmt.Sprintf("SET %s %d EX 1800", key, dice.Int())
			}
			proceed(request{time.Now(), []string{"GET " + key, second}})
			if started++; started < requests {
				arrival.Reset(time.Duration(dice.ExpFloat64() * float64(time.Second) / float64(rate)))
			}
		case err := <-replies:
			if err != nil {
				e.street.fail("a request", "%v", err)
			}
			answered := waiting[0]
			waiting = waiting[1:]
			proceed(answered)
		}
	}
	return waits
}
