package keycopy

import (
	"context"
	"fmt"

	"github.com/gomodule/redigo/redis"

	"holdfast/internal/keytext"
)

// command is a Redis command: its name followed by its arguments.
type command []any

// call is one command, or several commands that normally run as a transaction, together with their replies.
type call struct {
	key           string // routing key, which selects the node in a Redis Cluster
	commands      []command
	writes        bool
	noTransaction bool  // send the commands without MULTI and EXEC
	mayLackRoom   bool  // an OOM reply fails only this call, so that the outcomes of the others are known
	replies       []any // set when the call has run; at least one reply per command
	atomic        bool  // the commands ran inside a successful EXEC
	refusal       error // first error reply; it fails only this call, not the pipeline
}

func newCall(key string, commands ...command) *call { return &call{key: key, commands: commands} }

func newWrite(key string, commands ...command) *call {
	return &call{key: key, commands: commands, writes: true}
}

// link is a connection to one node of the source or target.
type link struct {
	conn redis.Conn
	db   int
	// process is the server's run_id, or a random id if that is unknown. A SCAN cursor is valid only while process
	// stays the same.
	process    string
	plainReads bool // send reads without MULTI, because Redis 7.0 refuses transactions at maxmemory
}

func (l *link) isTransaction(c *call) bool {
	return len(c.commands) > 1 && !c.noTransaction && (c.writes || !l.plainReads)
}

// exchange sends calls in one pipeline and stores their replies in them. After an error the link is unusable.
func (l *link) exchange(ctx context.Context, calls ...*call) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	for _, c := range calls { // errors of Send are ignored, because they also make Flush fail
		if l.isTransaction(c) {
			l.conn.Send("MULTI")
		}
		for _, command := range c.commands {
			l.conn.Send(command[0].(string), command[1:]...)
		}
		if l.isTransaction(c) {
			l.conn.Send("EXEC")
		}
	}
	if err := l.conn.Flush(); err != nil {
		return err
	}
	for _, c := range calls {
		if err := l.receive(c); err != nil {
			return err
		}
	}
	return nil
}

func (l *link) receive(c *call) error {
	n := len(c.commands)
	if l.isTransaction(c) {
		n += 2
	}
	replies := make([]any, n)
	for i := range replies {
		reply, err := l.conn.Receive()
		if refusal, ok := err.(redis.Error); ok {
			reply, err = refusal, c.severity(refusal)
		}
		if err != nil {
			return err
		}
		replies[i] = reply
	}
	switch results := list(replies[n-1]); {
	case !l.isTransaction(c):
		c.replies = replies
	case replies[0] != "OK": // MULTI was refused, so the commands ran one by one
		c.replies = replies[1 : n-1]
	case len(results) == n-2:
		c.replies, c.atomic = results, true
	default: // the transaction was aborted; findRefusal replaces errAborted with the first error reply, if any
		c.replies, c.refusal = replies[1:], errAborted
	}
	return c.findRefusal()
}

// findRefusal stores the call's first error reply in c.refusal. It returns an error only if that reply must abort the
// whole pipeline: see severity.
func (c *call) findRefusal() error {
	for _, reply := range c.replies {
		if refusal, ok := reply.(redis.Error); ok {
			c.refusal = redis.Error(keytext.InError(string(refusal)))
			return c.severity(refusal)
		}
	}
	return nil
}

// severity is the function severity for a reply to this call.
func (c *call) severity(refusal redis.Error) error {
	if c.mayLackRoom && Code(refusal) == "OOM" {
		return nil
	}
	return severity(refusal)
}

// text converts a string or integer reply to a string. It returns "" for any other reply.
func text(reply any) string {
	switch reply := reply.(type) {
	case []byte:
		return string(reply)
	case string:
		return reply
	case int64:
		return fmt.Sprint(reply)
	}
	return ""
}

// list returns the elements of an array reply, or nil for any other reply.
func list(reply any) []any {
	elements, _ := reply.([]any)
	return elements
}

// nth returns the element of an array reply at index i, or nil if there is none.
func nth(reply any, i int) any {
	if elements := list(reply); i < len(elements) {
		return elements[i]
	}
	return nil
}

// field returns the value that follows name in a reply of alternating names and values, or nil if there is none.
func field(reply any, name string) any {
	for i := 0; i < len(list(reply)); i += 2 {
		if text(nth(reply, i)) == name {
			return nth(reply, i+1)
		}
	}
	return nil
}

func number(reply any) int64 {
	n, _ := reply.(int64)
	return n
}
