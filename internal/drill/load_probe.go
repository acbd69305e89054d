package drill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// ReadProbes is a set of reads that look for stale replies at a node that is frozen or partitioned. The node's own
// clients would not notice stale reads, because they are blocked on a write. If the node still believes that it is the
// leader when it handles the probes, it answers with stale values.
type ReadProbes struct {
	load  *Load
	addr  string
	asked []readProbe
}

// splitConn is a Conn that can send a command and receive its reply in separate calls.
type splitConn interface {
	Conn
	Send(args ...string) error
	Receive() (any, error)
}

type readProbe struct {
	conn   splitConn
	client *client
	least  int64 // lowest value that is not stale: the counter's last acknowledged value when the probe was sent
}

// Prepare opens probeCount connections to addr before the node is frozen, so that the probes can later be sent without
// delay. Each probe reads the counter of a client of another node.
func (l *Load) Prepare(addr string, probeCount int) (*ReadProbes, error) {
	q := &ReadProbes{load: l, addr: addr}
	var elsewhere []*client
	for _, c := range l.clients {
		if c.target.addr != addr {
			elsewhere = append(elsewhere, c)
		}
	}
	for range probeCount {
		dialled, err := l.options.Dial(addr)
		if err == nil {
			conn := dialled.(splitConn)
			q.asked = append(q.asked, readProbe{conn: conn, client: elsewhere[rand.IntN(len(elsewhere))]})
			_, err = conn.Do("GET", elsewhere[0].counter()) // a reply proves that the node has accepted the connection
		}
		if err != nil {
			q.Close()
			return nil, fmt.Errorf("prepare questions to %s: %w", addr, err)
		}
	}
	return q, nil
}

// Send sends each probe's GET without waiting for the reply.
func (q *ReadProbes) Send() error {
	for i := range q.asked {
		a := &q.asked[i]
		a.least = a.client.counted.Load()
		if err := a.conn.Send("GET", a.client.counter()); err != nil {
			return fmt.Errorf("ask %s: %w", q.addr, err)
		}
	}
	return nil
}

// Receive reads the replies to the probes. A value below the one that was acknowledged before Send counts as a stale
// read. Error replies are allowed.
func (q *ReadProbes) Receive() error {
	defer time.AfterFunc(HangTimeout, q.Close).Stop()
	for _, a := range q.asked {
		reply, err := a.conn.Receive()
		switch {
		case errors.As(err, new(ErrorReply)):
			q.load.note(func(f *Findings) { f.Exempted++ }, "")
			continue
		case err != nil:
			return fmt.Errorf("question to %s from before it woke: %w", q.addr, err)
		}
		got := integer(reply)
		q.load.note(func(f *Findings) { f.Reads++ }, "")
		if got < a.least {
			q.load.note(func(f *Findings) { f.Stale++ }, "GET count:%s at %s, which was silent: %d, but %d had been acknowledged", a.client.name, q.addr, got, a.least)
		}
	}
	return nil
}

// Close closes the probes' connections.
func (q *ReadProbes) Close() {
	for _, a := range q.asked {
		a.conn.Close()
	}
}

const (
	outdatedAfter = 250 * time.Millisecond
	idleProbes    = 16 // number of idle probe connections that keepProbing holds open per node
)

// awaitOutdated waits until the other nodes have been answering clients for outdatedAfter while the probed node has
// not. That is the moment to send the probes, because a deposed leader steps down by itself soon afterwards.
// awaitOutdated reports false if ctx ends first.
func (q *ReadProbes) awaitOutdated(ctx context.Context) bool {
	since := time.Now().UnixNano()
	for ctx.Err() == nil {
		here, anywhere := since, since
		for _, c := range q.load.clients {
			anywhere = max(anywhere, c.answered.Load())
			if c.target.addr == q.addr {
				here = max(here, c.answered.Load())
			}
		}
		// Besides pacing the loop, the sleep gives waiting clients time to receive their replies before the read probes
		// are sent.
		time.Sleep(retryDelay)
		if time.Duration(anywhere-here) > outdatedAfter {
			return true
		}
	}
	return false
}

// keepProbing keeps read probes ready for a node until ctx ends, and sends them whenever that node has stopped
// answering clients while other nodes still answer. It ignores errors, because the node may be dead.
func (l *Load) keepProbing(ctx context.Context, t *target) {
	for ; ctx.Err() == nil; time.Sleep(Settle) {
		if t.isDown() {
			continue
		}
		q, err := l.Prepare(t.addr, idleProbes)
		if err != nil {
			continue
		}
		release := context.AfterFunc(ctx, q.Close)
		if q.awaitOutdated(ctx) && q.Send() == nil {
			q.Receive()
		}
		release()
		q.Close()
	}
}
