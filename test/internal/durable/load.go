package durable

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/wait"
)

// Style is how a client sends concurrent requests.
type Style string

const (
	// Separate sends each command by itself, on a connection from a pool or as a gRPC call.
	Separate Style = "separate"

	// Batched sends all commands that are ready together, and asks once for the durability of their saves: with one
	// WAITAOF or in one transaction. Holdfast needs only the pipeline.
	Batched Style = "batched"
)

// Load keeps a number of requests in flight. Each reads a random session and then saves it.
type Load struct {
	Style    Style
	InFlight int
	Sessions int // at least InFlight
}

// request is a read and then a save of one session. Requests in flight have different sessions, so none waits for a lock,
// and the outcome of each read is known.
type request struct {
	slot   int // below Load.InFlight; it is the session's number modulo that
	key    string
	value  string // to save
	saving bool   // the read is done
	found  uint32 // the checksum of what the read returned; 0 if nothing
	begun  time.Time
}

// checksum is 0 only for an empty value.
func checksum(value []byte) uint32 {
	if len(value) == 0 {
		return 0
	}
	return crc32.ChecksumIEEE(value) | 1
}

// conn is a connection that has many commands in flight.
type conn interface {
	net.Conn

	// send sends the next command of each request.
	send(requests []*request) error

	// receive waits until a read is answered or a save is durable, and appends all requests that have come so far.
	receive(done []*request) ([]*request, error)
}

// complete sends the next command of each request, and waits for all.
func complete(c conn, requests []*request) error {
	err := c.send(requests)
	for done := []*request(nil); err == nil && len(done) < len(requests); {
		done, err = c.receive(done)
	}
	return err
}

// Setup is a way to send a load to a store.
type Setup struct {
	load        Load
	connections int
	depth       int // the most commands in flight on a connection
	dial        func() (conn, error)

	note   string                      // what else sets it apart
	warmUp func(conn) error            // may be nil
	beside func(context.Context) error // runs during the load; may be nil
}

// setups returns a setup for each number of connections, but never with more connections than requests. A connection has
// one separate command in flight, unless the protocol is multiplexed.
func setups(l Load, multiplexed bool, dial func() (conn, error), connections ...int) (all []Setup) {
	depth := 1
	if multiplexed || l.Style == Batched {
		depth = l.InFlight
	}
	for _, n := range connections {
		if n <= l.InFlight {
			all = append(all, Setup{load: l, connections: n, depth: depth, dial: dial})
		}
	}
	return all
}

func (s Setup) String() string { return fmt.Sprintf("connections: %d%s", s.connections, s.note) }

// Client has the connections of a setup.
type Client struct {
	Setup
	conns []conn
}

// Connect opens the connections.
func (s Setup) Connect() (*Client, error) {
	c := &Client{Setup: s}
	for range s.connections {
		opened, err := s.dial()
		if err != nil {
			c.Close()
			return nil, err
		}
		c.conns = append(c.conns, opened)
	}
	return c, nil
}

// WarmUp makes new connections as fast as those that have served for hours. It can take seconds.
func (c *Client) WarmUp() error {
	if c.warmUp == nil {
		return nil
	}
	var warming errgroup.Group
	for _, opened := range c.conns {
		warming.Go(func() error { return c.warmUp(opened) })
	}
	return warming.Wait()
}

// Close closes the connections.
func (c *Client) Close() {
	for _, opened := range c.conns {
		opened.Close()
	}
}

// Run begins requests for some time, and returns the latency of each, including its wait for a connection. It fails if a
// read finds no session, or another value than this run has last saved.
func (c *Client) Run(duration time.Duration) ([]time.Duration, error) {
	ctx, stop := context.WithCancel(context.Background())
	var helper, running errgroup.Group
	if c.beside != nil {
		helper.Go(func() error { return c.beside(ctx) })
	}
	end := time.Now().Add(duration)
	latencies := make([][]time.Duration, len(c.conns))
	for i := range c.conns {
		running.Go(func() (err error) {
			latencies[i], err = c.drive(i, end)
			return err
		})
	}
	err := running.Wait()
	stop()
	return slices.Concat(latencies...), errors.Join(err, helper.Wait())
}

// drive runs the share of the requests that belongs to one connection.
func (c *Client) drive(number int, end time.Time) (latencies []time.Duration, err error) {
	conn := c.conns[number]
	conn.SetDeadline(end.Add(wait.Timeout))
	ready := c.firstRequests(number)
	saved := map[string]uint32{}
	var done []*request
	for inFlight := 0; inFlight+len(ready) > 0; inFlight -= len(done) {
		count := min(len(ready), c.depth-inFlight)
		err = conn.send(ready[:count])
		if err != nil {
			return nil, err
		}
		ready = ready[count:]
		inFlight += count
		done, err = conn.receive(done[:0])
		if err != nil {
			return nil, err
		}
		now := time.Now()
		for _, r := range done {
			if !r.saving {
				if want, known := saved[r.key]; r.found == 0 || known && r.found != want {
					return nil, fmt.Errorf("the session %s is missing, or its last save is", r.key)
				}
				r.saving = true
				ready = append(ready, r)
				continue
			}
			saved[r.key] = checksum([]byte(r.value))
			if !r.begun.IsZero() {
				latencies = append(latencies, now.Sub(r.begun))
			}
			if now.Before(end) || r.begun.IsZero() {
				*r = c.newRequest(r.slot, now)
				ready = append(ready, r)
			}
		}
	}
	return latencies, nil
}

// firstRequests returns the requests with which a connection begins. Real requests are not in step, so about half of
// these have already read their session. Those have no beginning, and do not count.
func (c *Client) firstRequests(number int) (requests []*request) {
	for slot := number; slot < c.load.InFlight; slot += len(c.conns) {
		r := c.newRequest(slot, time.Now())
		if rand.IntN(2) == 0 {
			r.saving, r.begun = true, time.Time{}
		}
		requests = append(requests, &r)
	}
	return requests
}

func (c *Client) newRequest(slot int, now time.Time) request {
	session := slot + c.load.InFlight*rand.IntN(c.load.Sessions/c.load.InFlight)
	version := 1 + rand.IntN(1_000_000) // so that a save changes the session
	return request{slot: slot, key: sessions.Express.Key(session), value: sessions.Express.Value(session, version), begun: now}
}
