package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/delay"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Both are far above the requests that a zone has in flight, so that none waits for a connection.
const (
	poolSize       = 32
	maxOverlapping = 1024
)

// pool has the idle connections of an application. A multiplexed connection is in it maxOverlapping times.
type pool chan *connection

func openPool(r route) (pool, error) {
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
		c := &connection{conn: conn, shared: shares > 1}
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

// offer starts each request at its moment, whether or not earlier ones have ended, and returns their waits in ms. A wait counts
// from the scheduled start, so that a stall counts for every request that it holds up.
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
		scheduled := begun.Add(a.after)
		err = timer.SleepUntil(scheduled)
		if err != nil || failed.Err() != nil {
			break
		}
		requests.Go(func() error {
			c := <-p
			err := c.request(t, a.webSession)
			waits[i] = inMillis(time.Since(scheduled))
			p <- c
			return err
		})
	}
	return waits, cmp.Or(requests.Wait(), err)
}

// connection is safe for concurrent use: as in node-redis, commands that are ready together share a write, and replies are
// read in their order.
type connection struct {
	conn   *harness.Conn
	shared bool

	mu     sync.Mutex
	unsent []byte
	last   chan struct{} // closed when the replies to all that was written have been read; nil at first
}

// waitAOF waits for the disks of the primary and of one replica: a majority, as a cluster does.
var waitAOF = exchange{args: []string{"WAITAOF", "1", "1", "0"}, valid: func(reply any) bool {
	synced := fmt.Sprint(reply)
	return synced == "[1 1]" || synced == "[1 2]"
}}

// request runs the commands of one request. WAITAOF travels with its write, which spares Redis a round trip.
func (c *connection) request(t zoneTrial, s webSession) error {
	var commands []exchange
	for _, e := range zoneLoads[t.load].request(s) {
		if e.writes && t.store == durableRedis {
			e.pipelined = true
			commands = append(commands, e, waitAOF)
		} else {
			commands = append(commands, e)
		}
	}
	if zoneLoads[t.load].php {
		return phpPage(c.conn.RemoteAddr().String(), commands)
	}
	return c.converse(commands)
}

// converse sends each command after the reply to the previous one, unless that is pipelined.
func (c *connection) converse(commands []exchange) error {
	for len(commands) > 0 {
		last := slices.IndexFunc(commands, func(e exchange) bool { return !e.pipelined })
		err := c.do(commands[:last+1])
		if err != nil {
			return err
		}
		commands = commands[last+1:]
	}
	return nil
}

// do sends commands in one write, and checks their replies.
func (c *connection) do(pipeline []exchange) error {
	read := make(chan struct{})
	defer close(read)
	c.mu.Lock()
	earlier := c.last
	c.last = read
	for _, e := range pipeline {
		c.unsent = harness.AppendCommand(c.unsent, e.args...)
	}
	c.mu.Unlock()
	if c.shared {
		runtime.Gosched() // so that other requests can add their commands
	}
	err := c.flush()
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

func (c *connection) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.unsent) == 0 {
		return nil
	}
	c.conn.SetDeadline(time.Now().Add(wait.Timeout))
	_, err := c.conn.Write(c.unsent)
	c.unsent = c.unsent[:0]
	return err
}
