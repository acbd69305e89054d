package resp

import (
	"fmt"
	"net"
	"strconv"

	"holdfast/fsm"
)

// Redis Sentinel tells clients which node is the master, and when another one is. Every node here answers
// like a Sentinel, so clients in Sentinel mode can have all nodes as their sentinels. But every node takes
// writes. So the "master" of a client is the node that it belongs to: see placement.go. A new leader
// changes nothing for clients, unless the nodes emulate a shard.
var sentinelCommands = []localCommand{{
	Command: fsm.Command{Name: "SENTINEL", Arity: -2, Group: "sentinel", Since: "2.8.4",
		Summary: "Tells clients which node to use, as Redis Sentinel does.", Cost: "Depends on subcommand."},
	subs: []localCommand{
		{Command: fsm.Command{Name: "CKQUORUM", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Checks whether a majority of the nodes accepts clients.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelQuorum},
		{Command: fsm.Command{Name: "GET-MASTER-ADDR-BY-NAME", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Returns the address of the node that this client should use.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelAddress},
		{Command: fsm.Command{Name: "MASTER", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Describes the node that this client should use.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelMaster},
		{Command: fsm.Command{Name: "MASTERS", Arity: 2, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Describes the same node under each name in sentinel-names, and those that clients have asked for.",
			Cost:    "O(N) where N is the number of names"}, run: sentinelMasters},
		{Command: fsm.Command{Name: "MYID", Arity: 2, Flags: sentinelFlags, Group: "sentinel", Since: "6.2.0",
			Summary: "Returns the id of this node.", Cost: "O(1)"}, run: clusterMyID},
		{Command: fsm.Command{Name: "REPLICAS", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "5.0.0",
			Summary: "Lists the other nodes that accept clients.", Syntax: "master-name",
			Cost: "O(N) where N is the number of nodes"}, run: sentinelReplicas},
		{Command: fsm.Command{Name: "SENTINELS", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Lists the other nodes: each answers these commands.", Syntax: "master-name",
			Cost: "O(N) where N is the number of nodes"}, run: sentinelSentinels},
		{Command: fsm.Command{Name: "SLAVES", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.0",
			Summary: "Lists the other nodes that accept clients.", Syntax: "master-name",
			Cost: "O(N) where N is the number of nodes"}, run: sentinelReplicas},
	},
}}

const sentinelFlags = fsm.Loading | fsm.Stale

var (
	errNoMaster = fsm.NewError("ERR", "No such master with that name")
	errNoQuorum = fsm.NewError("NOQUORUM", "Not enough available Sentinels to reach the majority and authorize a failover")
)

// master returns the node that the client should use. name is remembered for messages about switches. There
// is no such node while this node does not know the others yet. The client then asks another one.
func (c *conn) master(name []byte) (place, bool) {
	c.server.askedNames.remember(string(name))
	node := c.server.choose(c.server.role.openPlaces(c.socket), c.socket)
	return node, node.id != ""
}

func sentinelAddress(c *conn, args [][]byte) (fsm.Reply, error) {
	node, ok := c.master(args[2])
	if !ok {
		return fsm.Nil, nil
	}
	host, port := node.split()
	return bulkStrings([]string{host, port}), nil
}

func sentinelMaster(c *conn, args [][]byte) (fsm.Reply, error) {
	node, ok := c.master(args[2])
	if !ok {
		return nil, errNoMaster
	}
	return c.describeMaster(string(args[2]), node), nil
}

func sentinelMasters(c *conn, args [][]byte) (fsm.Reply, error) {
	node, ok := c.master([]byte(defaultMaster))
	if !ok {
		return fsm.EmptyArray, nil
	}
	c.server.loadSettings() // a server that has just started may have learned the names only now
	names := c.server.masterNames()
	var b fsm.Builder
	b.Array(len(names))
	for _, name := range names {
		b.Append(c.describeMaster(name, node))
	}
	return b.Reply(), nil
}

func (c *conn) describeMaster(name string, node place) fsm.Reply {
	places := c.server.role.openPlaces(c.socket)
	return node.describe(name, "master",
		"role-reported", "master",
		"num-slaves", strconv.Itoa(len(places)-1),
		"num-other-sentinels", strconv.Itoa(len(places)-1),
		"quorum", strconv.Itoa(len(places)/2+1))
}

func sentinelReplicas(c *conn, args [][]byte) (fsm.Reply, error) {
	master, _ := c.master(args[2])
	host, port := master.split()
	return describeAll(c.server.role.openPlaces(c.socket).without(master.id), "slave",
		"role-reported", "slave", "master-link-status", "ok", "master-host", host, "master-port", port, "slave-priority", "100"), nil
}

func sentinelSentinels(c *conn, _ [][]byte) (fsm.Reply, error) {
	return describeAll(c.server.role.openPlaces(c.socket).without(c.server.role.selfID(c.socket)), "sentinel"), nil
}

func sentinelQuorum(c *conn, _ [][]byte) (fsm.Reply, error) {
	usable := len(c.server.role.openPlaces(c.socket))
	if usable <= c.server.store.Status().Voters/2 {
		return nil, errNoQuorum
	}
	return fsm.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable)), nil
}

func describeAll(nodes places, flag string, more ...string) fsm.Reply {
	var b fsm.Builder
	b.Array(len(nodes))
	for _, node := range nodes {
		b.Append(node.describe(node.address, flag, more...))
	}
	return b.Reply()
}

// describe returns the fields that clients read of what a Sentinel tells about a node. more has further
// names and values.
func (p place) describe(name, flag string, more ...string) fsm.Reply {
	host, port := p.split()
	var m mapBuilder
	fields := append([]string{"name", name, "ip", host, "port", port, "runid", nodeHash(p.id), "flags", flag}, more...)
	for i := 0; i < len(fields); i += 2 {
		m.key(fields[i]).BulkString(fields[i+1])
	}
	return m.reply()
}

// String returns the address as messages of Sentinel have it.
func (p place) String() string {
	host, port := p.split()
	return host + " " + port
}

func (p place) split() (host, port string) {
	host, port, _ = net.SplitHostPort(p.address)
	return host, port
}
