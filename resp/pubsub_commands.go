package resp

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"holdfast/fsm"
	"holdfast/internal/errcode"
)

const pubsubFlags = fsm.PubSub | fsm.Loading | fsm.Stale

var pubsubCommands = []localCommand{
	{Command: fsm.Command{Name: "PSUBSCRIBE", Arity: -2, Flags: pubsubFlags | fsm.NoScript, Group: "pubsub", Since: "2.0.0",
		Summary: "Subscribes to channel patterns.", Syntax: "pattern [pattern ...]",
		Cost: "O(N) for N patterns"},
		run: subscribeCommand(toPattern), retry: atAgent},
	{Command: fsm.Command{Name: "PUBLISH", Arity: 3, Flags: pubsubFlags | fsm.Fast | fsm.MayReplicate, Group: "pubsub", Since: "2.0.0",
		Summary: "Publishes a message to a channel, on every node.", Syntax: "channel message",
		Cost: "O(N+P) on each node, for its N receivers and P patterns"},
		run: publishCommand, retry: atAgent, publishes: true},
	{Command: fsm.Command{Name: "PUBSUB", Arity: -2, Group: "pubsub", Since: "2.8.0",
		Summary: "Inspects channels and their subscribers.", Cost: "See each subcommand"},
		subs: []localCommand{
			{Command: fsm.Command{Name: "CHANNELS", Arity: -2, Flags: pubsubFlags, Group: "pubsub", Since: "2.8.0",
				Summary: "Lists the channels that have subscribers.", Syntax: "[pattern]",
				Cost: "O(N) for N channels with subscribers"}, run: pubsubChannels(toChannel), retry: repeatable},
			{Command: fsm.Command{Name: "NUMPAT", Arity: 2, Flags: pubsubFlags, Group: "pubsub", Since: "2.8.0",
				Summary: "Counts the patterns that have subscribers.", Cost: "O(1)"}, run: pubsubNumPat, retry: repeatable},
			{Command: fsm.Command{Name: "NUMSUB", Arity: -2, Flags: pubsubFlags, Group: "pubsub", Since: "2.8.0",
				Summary: "Tells how many clients in the cluster subscribe to each named channel.", Syntax: "[channel [channel ...]]",
				Cost: "O(N) for N channels"}, run: pubsubNumSub(toChannel), retry: repeatable},
			{Command: fsm.Command{Name: "SHARDCHANNELS", Arity: -2, Flags: pubsubFlags, Group: "pubsub", Since: "7.0.0",
				Summary: "Lists the shard channels that have subscribers.", Syntax: "[pattern]",
				Cost: "O(N) for N channels with subscribers"}, run: pubsubChannels(toShard), retry: repeatable},
			{Command: fsm.Command{Name: "SHARDNUMSUB", Arity: -2, Flags: pubsubFlags, Group: "pubsub", Since: "7.0.0",
				Summary: "Tells how many clients in the cluster subscribe to each named shard channel.", Syntax: "[shardchannel [shardchannel ...]]",
				Cost: "O(N) for N channels"}, run: pubsubNumSub(toShard), retry: repeatable},
		}},
	{Command: fsm.Command{Name: "PUNSUBSCRIBE", Arity: -1, Flags: pubsubFlags | fsm.NoScript, Group: "pubsub", Since: "2.0.0",
		Summary: "Unsubscribes from patterns, or from all if none is given.", Syntax: "[pattern [pattern ...]]",
		Cost: "O(N) for N patterns"},
		run: unsubscribeCommand(toPattern), retry: atAgent},
	{Command: fsm.Command{Name: "SPUBLISH", Arity: 3, Flags: pubsubFlags | fsm.Fast | fsm.MayReplicate, Keys: fsm.KeySpec{First: 1, Last: 1, Step: 1},
		KeyFlags: "not_key", Group: "pubsub", Since: "7.0.0",
		Summary: "Publishes a message to a shard channel, on every node.", Syntax: "shardchannel message",
		Cost: "O(N) on each node, for its N receivers"}, run: publishCommand, retry: atAgent, publishes: true},
	{Command: fsm.Command{Name: "SSUBSCRIBE", Arity: -2, Flags: pubsubFlags | fsm.NoScript, Keys: fsm.KeySpec{First: 1, Last: -1, Step: 1},
		KeyFlags: "not_key", Group: "pubsub", Since: "7.0.0",
		Summary: "Subscribes to shard channels.", Syntax: "shardchannel [shardchannel ...]",
		Cost: "O(N) for N channels"},
		run: subscribeCommand(toShard), retry: atAgent},
	{Command: fsm.Command{Name: "SUBSCRIBE", Arity: -2, Flags: pubsubFlags | fsm.NoScript, Group: "pubsub", Since: "2.0.0",
		Summary: "Subscribes to channels.", Syntax: "channel [channel ...]", Cost: "O(N) for N channels"},
		run: subscribeCommand(toChannel), retry: atAgent},
	{Command: fsm.Command{Name: "SUNSUBSCRIBE", Arity: -1, Flags: pubsubFlags | fsm.NoScript, Keys: fsm.KeySpec{First: 1, Last: -1, Step: 1},
		KeyFlags: "not_key", Group: "pubsub", Since: "7.0.0",
		Summary: "Unsubscribes from shard channels, or from all if none is given.", Syntax: "[shardchannel [shardchannel ...]]",
		Cost: "O(N) for N channels"},
		run: unsubscribeCommand(toShard), retry: atAgent},
	{Command: fsm.Command{Name: "UNSUBSCRIBE", Arity: -1, Flags: pubsubFlags | fsm.NoScript, Group: "pubsub", Since: "2.0.0",
		Summary: "Unsubscribes from channels, or from all if none is given.", Syntax: "[channel [channel ...]]",
		Cost: "O(N) for N channels"},
		run: unsubscribeCommand(toChannel), retry: atAgent},
}

// allowedWhileSubscribed lists the commands that a subscribed RESP2 client may send. Such a client could not
// distinguish the replies of other commands from messages.
var allowedWhileSubscribed = map[string]bool{"subscribe": true, "psubscribe": true, "ssubscribe": true, "unsubscribe": true,
	"punsubscribe": true, "sunsubscribe": true, "ping": true, "quit": true, "reset": true, "agent|listen": true}

func errWhileSubscribed(command string) error {
	return fsm.NewError("ERR", fmt.Sprintf("Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", command))
}

// subscribeCommand returns the handler of SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE. The handler puts its confirmations into
// the subscriber's queue, so that they come before the first message.
func subscribeCommand(kind subscriptionKind) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		s := c.subscriber()
		if len(s.names[kind])+len(args) > maxSubscriptions {
			return nil, errTooManySubscriptions
		}
		if err := c.out.flush(); err != nil {
			return nil, nil // no reply: sending the buffered output has failed, so the connection is closing
		}
		c.subs.followLogin(c.login.store)
		added, err := c.server.hub.reserveAll(s, kind, args[1:])
		if err != nil {
			return nil, err
		}
		if err := c.catchUpForSubscriber(added); err != nil {
			c.server.hub.unreserve(s, added)
			return nil, c.dismissSubscriber()
		}
		if err := c.subscribeUpstream(s, kind, added); err != nil {
			c.server.hub.unreserve(s, added)
			if errcode.Has(err, "CLUSTERDOWN") {
				return nil, c.dismissSubscriber()
			}
			return nil, err
		}
		for _, name := range args[1:] {
			c.server.hub.add(s, kind, string(name))
		}
		c.notifyMissedSwitch()
		return nil, nil
	}
}

// dismissSubscriber closes the connection of a client that cannot subscribe at present, and returns the error to send
// first, if any. Redis never refuses a subscription for a passing reason, so libraries subscribe again only on a new
// connection, and ioredis ends the process at an error unless INFO has told it to wait.
func (c *conn) dismissSubscriber() error {
	c.closeAfterReply()
	if c.server.isLoading() {
		return errLoading
	}
	return nil
}

func unsubscribeCommand(kind subscriptionKind) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		s := c.subscriber()
		if err := c.out.flush(); err != nil {
			return nil, nil
		}
		var names []string
		for _, name := range args[1:] {
			names = append(names, string(name))
		}
		if len(args) == 1 {
			names = slices.Sorted(maps.Keys(s.names[kind]))
			if len(names) == 0 {
				s.push(confirmation(kind.verb(true), fsm.Nil, s.count(kind)))
			}
		}
		for _, name := range names {
			c.server.hub.remove(s, kind, name)
		}
		return nil, nil
	}
}

// publishCommand handles PUBLISH and SPUBLISH inside a transaction. Outside one, they run as part of a command batch.
func publishCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	replies, err := c.publish(c.waits.begin(forReply), []fsm.Call{c.callOf(args)})
	c.waits.end(forReply)
	if err != nil {
		return nil, err
	}
	return replies[0], nil
}

const (
	maxPublishWindow = 64 // the most messages of a pipeline that share one broadcast
	// quickBroadcast is the duration up to which a broadcast counts as quick, so that the connection's next broadcast
	// may carry more published messages. It is far below the timeout of a broadcast.
	quickBroadcast = 20 * time.Millisecond
)

// publish runs a prefix of a pipeline's PUBLISH and SPUBLISH commands, at least one, and returns their replies.
//
// Delivering a message can take long at a node with many subscribers or patterns. If that node does not answer in time,
// its receivers are not counted, and the client publishes further messages before the node has caught up. A connection
// therefore begins with one message in each broadcast, and doubles that number while broadcasts are quick.
func (c *conn) publish(ctx context.Context, calls []fsm.Call) ([]fsm.Reply, error) {
	calls = calls[:min(len(calls), c.publishWindow)]
	start := time.Now()
	replies, err := c.server.role.publish(ctx, c.login.store, calls)
	if time.Since(start) > quickBroadcast {
		c.publishWindow = 1
	} else {
		c.publishWindow = min(max(c.publishWindow, 2*len(calls)), maxPublishWindow)
	}
	return replies, err
}

// receivers returns the total number of receivers in the nodes' answers to a published message.
func receivers(answers [][]byte) (sum int64) {
	for _, answer := range answers {
		n, _ := binary.Uvarint(answer)
		sum += int64(n)
	}
	return sum
}

func pubsubChannels(kind subscriptionKind) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		pattern := []byte("*")
		switch len(args) {
		case 2:
		case 3:
			pattern = args[2]
		default:
			return nil, fsm.ErrSubcommandSyntax("PUBSUB", args[1])
		}
		return bulkStrings(c.channels(kind, pattern)), nil
	}
}

// channels returns the names of all channels, or patterns, that have subscribers on any node, and that the connection
// may know of.
func (c *conn) channels(kind subscriptionKind, pattern []byte) []string {
	var names []string
	for _, answer := range c.server.node.Broadcast(c.ctx, encodeQuestion(askChannels, []byte{byte(kind)}, pattern)) {
		for _, name := range decodeFields(answer) {
			names = append(names, string(name))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return c.login.hidesChannel(kind, name) })
	slices.Sort(names)
	return slices.Compact(names)
}

func pubsubNumPat(c *conn, _ [][]byte) (fsm.Reply, error) {
	return fsm.Int(int64(len(c.channels(toPattern, []byte("*"))))), nil
}

func pubsubNumSub(kind subscriptionKind) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		counts := make([]uint64, len(args)-2)
		fields := append([][]byte{{byte(kind)}}, args[2:]...)
		for _, answer := range c.server.node.Broadcast(c.ctx, encodeQuestion(askCounts, fields...)) {
			for i := range counts {
				count, n := binary.Uvarint(answer)
				if n <= 0 {
					break
				}
				counts[i] += count
				answer = answer[n:]
			}
		}
		var b fsm.Builder
		b.Array(2 * len(counts))
		for i, count := range counts {
			if c.login.hidesChannel(kind, string(args[2+i])) {
				count = 0
			}
			b.Bulk(args[2+i])
			b.Int(int64(count))
		}
		return b.Reply(), nil
	}
}
