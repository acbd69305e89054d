package drill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Questions are reads for a node that is paused or cut off. Its own clients would miss its stale reads, because they are waiting
// for a write. If it still believes that it leads when it reads the questions, its answers are stale.
type Questions struct {
	load  *Load
	addr  string
	asked []question
}

// splitConn is a Conn that can send first and receive later.
type splitConn interface {
	Conn
	Send(args ...string) error
	Receive() (any, error)
}

type question struct {
	conn   splitConn
	client *client
	least  int64 // the acknowledged value of the counter when the question was sent
}

// Prepare opens a connection for each question before the node is paused, so that the questions
// can be sent at once later. They ask for counters of clients of the other nodes.
func (l *Load) Prepare(addr string, questions int) (*Questions, error) {
	q := &Questions{load: l, addr: addr}
	var elsewhere []*client
	for _, c := range l.clients {
		if c.target.addr != addr {
			elsewhere = append(elsewhere, c)
		}
	}
	for range questions {
		dialled, err := l.options.Dial(addr)
		if err == nil {
			conn := dialled.(splitConn)
			q.asked = append(q.asked, question{conn: conn, client: elsewhere[rand.IntN(len(elsewhere))]})
			_, err = conn.Do("GET", elsewhere[0].counter()) // then the node has accepted the connection
		}
		if err != nil {
			q.Close()
			return nil, fmt.Errorf("prepare questions to %s: %w", addr, err)
		}
	}
	return q, nil
}

// Ask sends the questions.
func (q *Questions) Ask() error {
	for i := range q.asked {
		a := &q.asked[i]
		a.least = a.client.counted.Load()
		if err := a.conn.Send("GET", a.client.counter()); err != nil {
			return fmt.Errorf("ask %s: %w", q.addr, err)
		}
	}
	return nil
}

// Answers reads the replies. A reply that is behind the value acknowledged before Ask is stale.
// Error replies are allowed.
func (q *Questions) Answers() error {
	defer time.AfterFunc(Patience, q.Close).Stop()
	for _, a := range q.asked {
		reply, err := a.conn.Receive()
		switch {
		case errors.As(err, new(ErrorReply)):
			q.load.note(func(f *Findings) { f.Excused++ }, "")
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

// Close ends the connections.
func (q *Questions) Close() {
	for _, a := range q.asked {
		a.conn.Close()
	}
}

const (
	outdatedAfter     = 250 * time.Millisecond
	standingQuestions = 16 // idle connections that keepAsking holds
)

// awaitOutdated waits until other nodes have gone on without this one, and reports whether that came before the end of ctx. It is
// the moment to ask, because a deposed leader steps down by itself soon after.
func (q *Questions) awaitOutdated(ctx context.Context) bool {
	since := time.Now().UnixNano()
	for ctx.Err() == nil {
		here, anywhere := since, since
		for _, c := range q.load.clients {
			anywhere = max(anywhere, c.answered.Load())
			if c.target.addr == q.addr {
				here = max(here, c.answered.Load())
			}
		}
		time.Sleep(rest) // also lets the other waiting clients get their replies
		if time.Duration(anywhere-here) > outdatedAfter {
			return true
		}
	}
	return false
}

// keepAsking has questions ready for a node, and asks them whenever it falls behind, until ctx ends. Errors mean nothing here,
// since the node may be dead.
func (l *Load) keepAsking(ctx context.Context, t *target) {
	for ; ctx.Err() == nil; time.Sleep(Settle) {
		if t.isDown() {
			continue
		}
		q, err := l.Prepare(t.addr, standingQuestions)
		if err != nil {
			continue
		}
		release := context.AfterFunc(ctx, q.Close)
		if q.awaitOutdated(ctx) && q.Ask() == nil {
			q.Answers()
		}
		release()
		q.Close()
	}
}
