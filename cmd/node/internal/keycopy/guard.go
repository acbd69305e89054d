package keycopy

import (
	"context"
	"errors"
	"slices"

	"github.com/gomodule/redigo/redis"
)

// errGuard means that a key watched by Options.Guard has changed, so the transaction was aborted and wrote nothing.
var errGuard = errors.New("the condition for writing no longer holds")

// exchangeGuarded runs guard, which may WATCH keys, and then runs all calls as one transaction. If the server refuses
// to queue some of the calls, it records their refusals and repeats the transaction without them.
func (l *link) exchangeGuarded(ctx context.Context, guard func(redis.Conn, int) error, calls []*call) error {
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	for len(calls) > 0 {
		if err := guard(l.conn, l.db); err != nil {
			return Stop(err)
		}
		if _, err := l.conn.Do("MULTI"); err != nil { // not pipelined: if MULTI were refused, the writes would run unguarded
			return err
		}
		if err := l.queue(calls); err != nil {
			return err
		}
		results, err := redis.Values(l.conn.Do("EXEC"))
		queued := slices.DeleteFunc(slices.Clone(calls), func(c *call) bool { return c.refusal != nil })
		switch {
		case errors.Is(err, redis.ErrNil):
			return Stop(errGuard)
		case err == nil:
			return distributeReplies(results, calls)
		case len(queued) == len(calls):
			return err
		}
		calls = queued
	}
	return nil
}

// exchangeTogether runs all calls as one transaction, instead of one transaction per call. This saves commits, because
// a Holdfast cluster commits each transaction of a connection before it reads the next. If the merged transaction is
// refused as a whole, nothing has run, and the calls are sent again as separate transactions.
func (l *link) exchangeTogether(ctx context.Context, calls []*call) error {
	err := l.exchangeGuarded(ctx, func(redis.Conn, int) error { return nil }, calls)
	if !refusedWith(err, "NOPERM") && !refusedWith(err, "EXECABORT") {
		return err
	}
	for _, c := range calls {
		c.refusal = nil
	}
	return l.exchange(ctx, calls...)
}

// queue sends the commands of calls after MULTI, and records in each call whether the server refused to queue them.
func (l *link) queue(calls []*call) error {
	for _, c := range calls {
		for _, command := range c.commands {
			l.conn.Send(command[0].(string), command[1:]...) // a failed Send also makes the following Do fail
		}
	}
	replies, err := redis.Values(l.conn.Do(""))
	if err != nil {
		return err
	}
	return distributeReplies(replies, calls)
}

// distributeReplies assigns to each call the replies to its commands, in order, and records its first error reply.
func distributeReplies(replies []any, calls []*call) error {
	for _, c := range calls {
		if len(replies) < len(c.commands) {
			return errors.New("a transaction has too few replies")
		}
		c.replies, replies = replies[:len(c.commands)], replies[len(c.commands):]
		if err := c.findRefusal(); err != nil {
			return err
		}
	}
	return nil
}
