package resp

import (
	"fmt"
	"net"
	"strconv"

	"holdfast/fsm"
)

// sentinelCommands emulate Redis Sentinel, which tells clients which node is the master, and when that changes. Every
// Holdfast node answers like a Sentinel, so clients in Sentinel mode can have all nodes as their sentinels. Because
// every node accepts writes, a client's "master" is simply the node to which it is assigned: see placement.go. A new
// leader changes nothing for clients, unless the nodes emulate Redis Cluster.
var sentinelCommands = []localCommand{{
	Command: fsm.Command{Name: "SENTINEL", Arity: -2, Group: "sentinel", Since: "2.8.4",
		Summary: "Tells clients which node to use, as Redis Sentinel does.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "CKQUORUM", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Checks whether a majority of the nodes accepts clients.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelQuorum, retry: repeatable},
		{Command: fsm.Command{Name: "GET-MASTER-ADDR-BY-NAME", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Returns the address of the node that this client should use.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelMasterAddress, retry: repeatable},
		{Command: fsm.Command{Name: "MASTER", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Describes the node that this client should use.", Syntax: "master-name", Cost: "O(1)"}, run: sentinelMaster, retry: repeatable},
		{Command: fsm.Command{Name: "MASTERS", Arity: 2, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Describes the same node under each name in sentinel-names, and those that clients have asked for.",
			Cost:    "O(N) for N names"}, run: sentinelMasters, retry: repeatable},
		{Command: fsm.Command{Name: "MYID", Arity: 2, Flags: sentinelFlags, Group: "sentinel", Since: "6.2.0",
			Summary: "Tells which id this node has in CLUSTER NODES.", Cost: "O(1)"}, run: clusterMyID, retry: repeatable},
		{Command: fsm.Command{Name: "REPLICAS", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "5.0.0",
			Summary: "Lists the nodes other than the primary, with the cluster mode emulated.", Syntax: "master-name",
			Cost: "O(N) for N nodes"}, run: sentinelReplicas, retry: repeatable},
		{Command: fsm.Command{Name: "SENTINELS", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.4",
			Summary: "Lists the other nodes that answer these commands on the same kind of port.", Syntax: "master-name",
			Cost: "O(N) for N nodes"}, run: sentinelSentinels, retry: repeatable},
		{Command: fsm.Command{Name: "SLAVES", Arity: 3, Flags: sentinelFlags, Group: "sentinel", Since: "2.8.0",
			Summary: "Lists the nodes other than the primary, with the cluster mode emulated.", Syntax: "master-name",
			Cost: "O(N) for N nodes"}, run: sentinelReplicas, retry: repeatable},
	},
}}

const sentinelFlags = fsm.Loading | fsm.Stale

var (
	errNoMaster = fsm.NewError("ERR", "No such master with that name")
	errNoQuorum = fsm.NewError("NOQUORUM", "Not enough available Sentinels to reach the majority and authorize a failover")
)

// sentinelView is what a Sentinel client is told. Every reply about the master, its replicas or the sentinels derives from it.
type sentinelView struct {
	master    place
	replicas  places
	sentinels places // the other servers that answer as sentinels, without this one
}

// hasMaster reports whether this server knows a node that it can name as the client's master.
func (v sentinelView) hasMaster() bool { return v.master.id != "" }

// sentinelView returns what to tell this Sentinel client. The view has replicas only while Redis Cluster is emulated,
// because otherwise every node calls itself a master, and clients check a replica's role.
func (c *conn) sentinelView() sentinelView {
	s := c.server
	open := s.role.openPlaces(c.socket)
	others := open.without(s.role.selfID(c.socket))
	view := sentinelView{master: s.choose(open, c.socket), sentinels: others.at(s.role.Membership().Members, c.sentinelAddress)}
	if s.cfg.EmulateCluster {
		view.replicas = open.without(view.master.id)
	}
	return view
}

// askFor returns the sentinelView, which is the same for every master name. It remembers the name, so that
// +switch-master is also sent under it.
func (c *conn) askFor(name []byte) sentinelView {
	c.server.askedNames.remember(string(name))
	return c.sentinelView()
}

func sentinelMasterAddress(c *conn, args [][]byte) (fsm.Reply, error) {
	view := c.askFor(args[2])
	if !view.hasMaster() {
		return fsm.Nil, nil
	}
	c.namedMaster = view.master
	host, port := view.master.split()
	return bulkStrings([]string{host, port}), nil
}

func sentinelMaster(c *conn, args [][]byte) (fsm.Reply, error) {
	view := c.askFor(args[2])
	if !view.hasMaster() {
		return nil, errNoMaster
	}
	return view.describeMaster(string(args[2])), nil
}

func sentinelMasters(c *conn, args [][]byte) (fsm.Reply, error) {
	view := c.sentinelView()
	if !view.hasMaster() {
		return fsm.EmptyArray, nil
	}
	c.server.loadSettings() // reload, because a server that has just started may have just learned the master names
	names := c.server.masterNames()
	var b fsm.Builder
	b.Array(len(names))
	for _, name := range names {
		b.Append(view.describeMaster(name))
	}
	return b.Reply(), nil
}

func (v sentinelView) describeMaster(name string) fsm.Reply {
	return v.master.describe(name, "master",
		"role-reported", "master",
		"num-slaves", strconv.Itoa(len(v.replicas)),
		"num-other-sentinels", strconv.Itoa(len(v.sentinels)),
		"quorum", strconv.Itoa((len(v.sentinels)+1)/2+1))
}

func sentinelReplicas(c *conn, args [][]byte) (fsm.Reply, error) {
	view := c.askFor(args[2])
	host, port := view.master.split()
	return describeAll(view.replicas, "slave",
		"role-reported", "slave", "master-link-status", "ok", "master-host", host, "master-port", port, "slave-priority", "100"), nil
}

func sentinelSentinels(c *conn, _ [][]byte) (fsm.Reply, error) {
	return describeAll(c.sentinelView().sentinels, "sentinel"), nil
}

func sentinelQuorum(c *conn, _ [][]byte) (fsm.Reply, error) {
	usable := len(c.server.openPlaces())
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

// describe returns a Sentinel's description of a node, with the fields that clients read. more has further pairs of
// field name and value.
func (p place) describe(name, flag string, more ...string) fsm.Reply {
	host, port := p.split()
	var m mapBuilder
	fields := append([]string{"name", name, "ip", host, "port", port, "runid", nodeHash(p.id), "flags", flag}, more...)
	for i := 0; i < len(fields); i += 2 {
		m.key(fields[i]).BulkString(fields[i+1])
	}
	return m.reply()
}

// String returns the address in the form of Sentinel's messages: "host port".
func (p place) String() string {
	host, port := p.split()
	return host + " " + port
}

func (p place) split() (host, port string) {
	host, port, _ = net.SplitHostPort(p.address)
	return host, port
}
