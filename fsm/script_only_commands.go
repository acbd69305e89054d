package fsm

import (
	"strconv"
	"strings"
)

// scriptOnlyCommands are the variants of PING, SELECT, PUBLISH and similar commands that scripts call. When a client
// sends such a command, its connection in package resp answers it instead.
var scriptOnlyCommands = []Command{
	{Name: "ECHO", Arity: 2, Flags: ReadOnly | Internal | ScriptOnly, Group: "connection", Since: "1.0.0", Summary: "Replies with its argument.", Cost: "O(1)",
		Run: func(_ *Tx, args [][]byte) (Reply, error) { return Bulk(args[1]), nil }},
	{Name: "PING", Arity: -1, Flags: ReadOnly | Internal | ScriptOnly, Group: "connection", Since: "1.0.0", Summary: "Returns PONG, or the given message.", Cost: "O(1)",
		Run: func(_ *Tx, args [][]byte) (Reply, error) {
			switch len(args) {
			case 1:
				return Status("PONG"), nil
			case 2:
				return Bulk(args[1]), nil
			}
			return nil, ErrArity("ping")
		}},
	{Name: "PUBLISH", Arity: 3, Flags: MayReplicate | Internal | ScriptOnly, Group: "pubsub", Since: "2.0.0",
		Summary: "Has every node deliver a message to a channel's subscribers.", Cost: "O(1)", Run: publishCommand(false)},
	{Name: "SELECT", Arity: 2, Flags: ReadOnly | Internal | ScriptOnly, Group: "connection", Since: "1.0.0", Summary: "Selects the database for the rest of the script.", Cost: "O(1)",
		Run: func(tx *Tx, args [][]byte) (Reply, error) {
			db, err := tx.databaseArg(args[1])
			if err == nil {
				tx.db = db
			}
			return OK, err
		}},
	{Name: "SPUBLISH", Arity: 3, Flags: MayReplicate | Internal | ScriptOnly, Group: "pubsub", Since: "7.0.0",
		Summary: "Has every node deliver a message to a shard channel's subscribers.", Cost: "O(1)", Run: publishCommand(true)},
	{Name: "TIME", Arity: 1, Flags: ReadOnly | Internal | ScriptOnly, Group: "server", Since: "2.6.0", Summary: "Returns the time that the script runs at.", Cost: "O(1)",
		Run: func(tx *Tx, _ [][]byte) (Reply, error) {
			tx.supplement(elementWork)
			micros := tx.scriptMicros()
			var b Builder
			b.Array(2)
			b.BulkString(strconv.FormatUint(micros/1e6, 10))
			b.BulkString(strconv.FormatUint(micros%1e6, 10))
			return b.Reply(), nil
		}},
}

// scriptMicros returns the running script's time in Unix microseconds, which stays the same until the script ends.
//
// The log's clock counts milliseconds, and the scripts of one entry share it. On Redis no two scripts have the same time, and
// rate limiters rely on that when they store it as a member of a sorted set. Each script in a millisecond therefore gets
// the next microsecond.
func (tx *Tx) scriptMicros() uint64 {
	m, first := tx.m, uint64(tx.now)*1000
	if !tx.since(distinctScriptTimes) || tx.script == nil {
		return first
	}
	if tx.script.micros != 0 {
		return tx.script.micros
	}
	last := m.scriptTime
	tx.script.micros = first
	if last/1000 == uint64(tx.now) {
		tx.script.micros = min(last+1, first+999)
	}
	if !tx.readOnly {
		m.scriptTime = tx.script.micros
		m.rollback.add(func() { m.scriptTime = last })
	}
	return tx.script.micros
}

// withClientCategories returns one of scriptOnlyCommands with the ACL categories that it has when a client sends it. Its
// own flags would give others, since they say how the keyspace runs it.
func (c *Command) withClientCategories() *Command {
	row := *c
	row.Flags = Fast
	if c.Group == "pubsub" {
		row.Flags |= PubSub
	}
	row.categories = row.categorize()
	return &row
}

// connectionOnly are commands that scripts must not call, because they concern a connection.
var connectionOnly = func() map[string]bool {
	names := map[string]bool{}
	for _, name := range strings.Fields(`acl auth client cluster command config debug discard exec hello info
		latency memory monitor multi psubscribe psync punsubscribe quit readonly readwrite replicaof reset role save
		bgsave shutdown slowlog ssubscribe subscribe sunsubscribe sync unsubscribe unwatch wait watch`) {
		names[name] = true
	}
	return names
}()

// publishCommand returns the handler of PUBLISH, or of SPUBLISH if shard is set, for scripts. It records the message as
// an event of the log entry, and every node delivers it to its own subscribers. For the number of receivers,
// see Counting.
func publishCommand(shard bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if !tx.readOnly {
			tx.chargeMessage()
			tx.m.events = append(tx.m.events, Event{Channel: string(args[1]), Payload: append([]byte(nil), args[2]...), Shard: shard, Message: true})
		}
		return Int(tx.receivers(args[1], shard)), nil
	}
}
