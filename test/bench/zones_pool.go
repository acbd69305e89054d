package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Both are far above the requests that a zone has under way, so that none waits for a connection.
const (
	poolSize       = 32
	maxOverlapping = 1024
)

// pool has the idle connections of an application. A multiplexed connection is in it maxOverlapping times.
type pool chan *connection

func openPool(r route) (zoneClient, error) {
	connections, shares := poolSize, 1
	if r.owner != "" {
		connections, shares = 1, maxOverlapping
	}
	p := make(pool, connections*shares)
	for range connections {
		conn, err := harness.Dial(r.addr)
		if err != nil {
			p.close()
			return nil, err
		}
		c := &connection{conn: conn}
		for range shares {
			p <- c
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

// offer counts each wait from the scheduled start, so that a stall counts for every request that it holds up.
func (p pool) offer(t zoneTrial, arrivals []arrival) ([]float64, error) {
	timer, err := delay.NewTimer()
	if err != nil {
		return nil, err
	}
	defer timer.Close()
	waits := make([]float64, len(arrivals))
	requests, failed := errgroup.WithContext(context.Background())
	begun := time.Now()
	for i, a := range arrivals {
		scheduled := begun.Add(a.After)
		err = timer.SleepUntil(scheduled)
		if err != nil || failed.Err() != nil {
			break
		}
		requests.Go(func() error {
			c := <-p
			err := c.request(t, webSession{a.Key, scheduled, a.Saves})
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
