package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// runAcrossZones runs a trial in all zones at once. In one round, every store gets the same requests at the same moments.
func (w *world) runAcrossZones(t zoneTrial, round int) (got outcome, err error) {
	writes := slices.ContainsFunc(zoneLoads[t.load].request(t.session(0)), func(e exchange) bool { return e.writes })
	if writes && t.store == durableRedis {
		ctx, stop := context.WithCancel(context.Background())
		var prompts errgroup.Group
		prompts.Go(func() error { return w.promptReplicas(ctx) })
		defer func() {
			stop()
			err = cmp.Or(err, prompts.Wait())
		}()
	}
	var pools [zoneCount]pool
	for zone := range pools {
		pools[zone], err = w.pool(t, zone)
		if err != nil {
			return got, err
		}
	}
	var zones errgroup.Group
	for zone, p := range pools {
		zones.Go(func() (err error) {
			got.waits[zone], err = p.offer(t, w.o.duration, rand.New(rand.NewPCG(uint64(round), uint64(zone))))
			return err
		})
	}
	err = zones.Wait()
	return got, err
}

// poolSize is far above the requests that a zone has under way, so that none waits for a connection.
const poolSize = 32

// pool has the idle connections of an application. A multiplexed connection is in it poolSize times.
type pool chan *connection

// route identifies a pool.
type route struct {
	addr        string
	zone        int
	multiplexed bool
}

// pool returns the connections of a zone to a trial's store. It opens and warms them on first use.
func (w *world) pool(t zoneTrial, zone int) (pool, error) {
	r := route{w.addr(t.store, zone), zone, zoneLoads[t.load].multiplexed}
	if w.pools[r] != nil {
		return w.pools[r], nil
	}
	p := make(pool, poolSize)
	w.pools[r] = p
	var c *connection
	for i := range poolSize {
		if c == nil || !r.multiplexed {
			conn, err := harness.Dial(r.addr)
			if err != nil {
				return nil, err
			}
			c = &connection{conn: conn}
		}
		p <- c
		err := c.request(t, t.session(i))
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p pool) close() {
	for len(p) > 0 {
		c := <-p
		c.conn.Close()
	}
}

// offer starts requests at random moments at the load's rate, whether or not earlier ones have ended. It returns their waits
// in ms, counted from those moments, so that a stall counts for every request that it holds up.
func (p pool) offer(t zoneTrial, duration time.Duration, dice *rand.Rand) ([]float64, error) {
	timer, err := delay.NewTimer()
	if err != nil {
		return nil, err
	}
	defer timer.Close()
	rate := zoneLoads[t.load].rate
	waits := make([]float64, max(1, int(rate*duration.Seconds())))
	requests, failed := errgroup.WithContext(context.Background())
	due := time.Now()
	for i := 0; i < len(waits) && err == nil && failed.Err() == nil; i++ {
		due = due.Add(time.Duration(dice.ExpFloat64() / rate * float64(time.Second)))
		scheduled, number := due, dice.IntN(activeUsers)
		err = timer.SleepUntil(scheduled)
		requests.Go(func() error {
			c := <-p
			err := c.request(t, t.session(number))
			waits[i] = time.Since(scheduled).Seconds() * 1000
			p <- c
			return err
		})
	}
	return waits, cmp.Or(requests.Wait(), err)
}

// connection is safe for concurrent use: as in node-redis, commands are written at once and replies are read in their order.
type connection struct {
	conn *harness.Conn

	mu   sync.Mutex
	last chan struct{} // closed when the replies to all that was written have been read; nil at first
}

// waitAOF waits for the disks of the primary and of one replica: a majority, as a cluster does.
var waitAOF = exchange{args: []string{"WAITAOF", "1", "1", "0"}, valid: func(reply any) bool {
	synced := fmt.Sprint(reply)
	return synced == "[1 1]" || synced == "[1 2]"
}}

// request runs the commands of one request. WAITAOF travels with its write, which spares Redis a round trip.
func (c *connection) request(t zoneTrial, s webSession) error {
	for _, e := range zoneLoads[t.load].request(s) {
		pipeline := []exchange{e}
		if e.writes && t.store == durableRedis {
			pipeline = append(pipeline, waitAOF)
		}
		err := c.do(pipeline)
		if err != nil {
			return err
		}
	}
	return nil
}

// do sends commands in one write, and checks their replies.
func (c *connection) do(pipeline []exchange) error {
	var out []byte
	for _, e := range pipeline {
		out = harness.AppendCommand(out, e.args...)
	}
	read := make(chan struct{})
	defer close(read)
	c.mu.Lock()
	earlier := c.last
	c.last = read
	c.conn.SetDeadline(time.Now().Add(wait.Patience))
	_, err := c.conn.Write(out)
	c.mu.Unlock()
	if earlier != nil {
		<-earlier
	}
	if err != nil {
		return err
	}
	for _, e := range pipeline {
		reply, err := c.conn.Receive()
		if err != nil {
			return fmt.Errorf("%s: %w", e.args[:2], err)
		}
		if !e.valid(reply) {
			return fmt.Errorf("%s: answered %v", e.args[:2], reply)
		}
	}
	return nil
}
