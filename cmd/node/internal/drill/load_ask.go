package drill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Questions are sent to a paused node. Its kernel accepts them. They are the first thing that the
// node reads when it is resumed, before it can notice that time has passed. If it still believes
// that it leads, its answers are stale.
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
			q.load.note(func(f *Findings) { f.Stale++ }, "GET count:%s at %s, which stood still: %d, but %d had been acknowledged", a.client.name, q.addr, got, a.least)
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

// standingQuestions is the number of idle connections that askWhenDown keeps.
const standingQuestions = 8

// askWhenDown keeps questions ready for a node, and asks them whenever it goes down, until ctx ends. The node's own clients
// would miss its stale reads, because they are waiting for a write. Errors mean nothing here, since the node may be dead.
func (l *Load) askWhenDown(ctx context.Context, t *target) {
	await := func(down bool) bool {
		for ctx.Err() == nil && t.isDown() != down {
			time.Sleep(Tick)
		}
		return ctx.Err() == nil
	}
	for await(false) {
		q, err := l.Prepare(t.addr, standingQuestions)
		if err != nil {
			time.Sleep(Settle)
			continue
		}
		release := context.AfterFunc(ctx, q.Close)
		if await(true) && q.Ask() == nil {
			q.Answers()
		}
		release()
		q.Close()
	}
}
