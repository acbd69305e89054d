package resp

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/hashslot"
)

var clusterCommands = []localCommand{{
	Command: fsm.Command{Name: "CLUSTER", Arity: -2, Group: "cluster", Since: "3.0.0",
		Summary: "Inspects and manages the cluster.", Cost: "See each subcommand"},
	subs: []localCommand{
		{Command: fsm.Command{Name: "FAILOVER", Arity: -2, Flags: fsm.Admin | fsm.NoScript | fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Makes this node the leader.", Syntax: "[FORCE | TAKEOVER]", Cost: "O(1)"}, run: clusterFailover, retry: sentOnce},
		{Command: fsm.Command{Name: "FORGET", Arity: 3, Flags: fsm.Admin | fsm.NoScript | fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Ends the membership of a stopped node, by its id or its name.", Syntax: "node-id", Cost: "O(1)"}, run: clusterForget, retry: sentOnce},
		{Command: fsm.Command{Name: "INFO", Arity: 2, Flags: fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Describes the state of the cluster as this node sees it.", Cost: "O(1)"}, run: clusterInfo, retry: repeatable},
		{Command: fsm.Command{Name: "KEYSLOT", Arity: 3, Flags: fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Returns the hash slot that Redis Cluster would put a key in.", Syntax: "key",
			Cost: "O(N) for a key of N bytes"}, run: clusterKeySlot, retry: repeatable},
		{Command: fsm.Command{Name: "MEET", Arity: -4, Flags: fsm.Admin | fsm.NoScript | fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Explains how a node joins the cluster.", Syntax: "ip port [cluster-bus-port]", Cost: "O(1)"}, run: clusterMeet, retry: repeatable},
		{Command: fsm.Command{Name: "MYID", Arity: 2, Flags: fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Tells which id this node has in CLUSTER NODES.", Cost: "O(1)"}, run: clusterMyID, retry: repeatable},
		{Command: fsm.Command{Name: "MYSHARDID", Arity: 2, Flags: fsm.Stale, Group: "cluster", Since: "7.2.0",
			Summary: "Returns the id of the one shard, with the cluster mode emulated.", Cost: "O(1)"}, run: sharded(clusterMyShardID), retry: repeatable},
		{Command: fsm.Command{Name: "NODES", Arity: 2, Flags: fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Lists the members of the cluster.", Cost: "O(N) for N nodes"}, run: clusterNodes, retry: repeatable},
		{Command: fsm.Command{Name: "REPLICAS", Arity: 3, Flags: fsm.Admin | fsm.Stale, Group: "cluster", Since: "5.0.0",
			Summary: "Lists the nodes other than the primary, with the cluster mode emulated.", Syntax: "node-id",
			Cost: "O(N) for N nodes"}, run: sharded(clusterReplicas), retry: repeatable},
		{Command: fsm.Command{Name: "SHARDS", Arity: 2, Flags: fsm.Stale, Group: "cluster", Since: "7.0.0",
			Summary: "Describes the one shard, with the cluster mode emulated.",
			Cost:    "O(N) for N nodes"}, run: sharded(clusterShards), retry: repeatable},
		{Command: fsm.Command{Name: "SLAVES", Arity: 3, Flags: fsm.Admin | fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Lists the nodes other than the primary, with the cluster mode emulated.", Syntax: "node-id",
			Cost: "O(N) for N nodes"}, run: sharded(clusterReplicas), retry: repeatable},
		{Command: fsm.Command{Name: "SLOTS", Arity: 2, Flags: fsm.Loading | fsm.Stale, Group: "cluster", Since: "3.0.0",
			Summary: "Names the nodes that serve all slots, with the cluster mode emulated.",
			Cost:    "O(N) for N nodes"}, run: sharded(clusterSlots), retry: repeatable},
	},
}}

// errNoCluster is the answer of every Redis server that is not part of a Redis Cluster.
var errNoCluster = fsm.NewError("ERR", "This instance has cluster support disabled")

// errOneShard is the answer to the slotCommands while Redis Cluster is emulated. Without the emulation they get
// errNoCluster.
var errOneShard = fsm.NewError("ERR", "This subcommand is not supported: Redis Cluster is only emulated, with one shard that owns all slots")

// slotCommands are the subcommands of CLUSTER that manage or inspect hash slots. Holdfast does not support them.
var slotCommands = func() map[string]bool {
	names := map[string]bool{}
	for _, name := range strings.Fields(`addslots addslotsrange bumpepoch count-failure-reports countkeysinslot delslots
		delslotsrange flushslots getkeysinslot links replicate reset saveconfig set-config-epoch setslot`) {
		names[name] = true
	}
	return names
}()

// nodeHash turns a node's or cluster's id into the form that Redis uses for ids: 40 hexadecimal digits.
func nodeHash(id string) string {
	sum := sha1.Sum([]byte(id))
	return hex.EncodeToString(sum[:])
}

func clusterMyID(c *conn, args [][]byte) (fsm.Reply, error) {
	return fsm.BulkString(nodeHash(c.server.role.selfID(c.socket))), nil
}

// clusterFailover handles CLUSTER FAILOVER, and answers once this node is the leader. It refuses the options FORCE and
// TAKEOVER. In Redis they promote a replica without its master's or a majority's consent, which here would lose writes.
func clusterFailover(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args) > 3 {
		return nil, fsm.ErrSyntax
	}
	if len(args) == 3 {
		switch option := strings.ToUpper(string(args[2])); option {
		case "FORCE", "TAKEOVER":
			return nil, fsm.NewError("ERR", option+" is not supported: only a quorum can elect a leader")
		}
		return nil, fsm.ErrSyntax
	}
	if err := c.server.node.Lead(c.ctx); err != nil {
		return nil, err
	}
	return fsm.OK, nil
}

// clusterForget handles CLUSTER FORGET. It accepts the id that CLUSTER NODES shows, or the id that operators gave the
// node. One command removes the node from the whole cluster, whereas in a Redis Cluster it has to be sent to every
// node.
func clusterForget(c *conn, args [][]byte) (fsm.Reply, error) {
	for _, m := range c.server.store.Status().Members {
		if id := string(args[2]); id == m.ID || id == nodeHash(m.ID) {
			if err := c.server.node.Forget(c.ctx, m.ID); err != nil {
				return nil, err
			}
			return fsm.OK, nil
		}
	}
	return nil, fsm.NewError("ERR", "Unknown node "+string(args[2]))
}

// clusterMeet handles CLUSTER MEET, and only explains how to join. In Redis a client connects two nodes. In Holdfast
// the new node has to ask to join, because only it knows whether it may give up the data on its disk.
func clusterMeet(*conn, [][]byte) (fsm.Reply, error) {
	return nil, fsm.NewError("ERR", "a node joins the cluster by itself: start it with --join and the bus address of any member")
}

func clusterInfo(c *conn, args [][]byte) (fsm.Reply, error) {
	status := c.server.store.Status()
	var b strings.Builder
	add := func(name string, value any) { b.WriteString(infoLine(name, value)) }
	if c.emulates() {
		c.server.role.shard(c.socket).info(add)
	} else {
		unshardedInfo(&status, add)
	}
	c.server.role.addClusterInfo(&status, add)
	return verbatim(b.String()), nil
}

func unshardedInfo(status *Status, add adder) {
	state := "ok"
	if status.LeaderID == "" {
		state = "fail"
	}
	add("cluster_enabled", 0)
	add("cluster_state", state)
	add("cluster_slots_assigned", 0)
	add("cluster_slots_ok", 0)
	add("cluster_slots_pfail", 0)
	add("cluster_slots_fail", 0)
	add("cluster_known_nodes", len(status.Members))
	add("cluster_size", status.Voters)
	add("cluster_current_epoch", status.Term)
	add("cluster_my_epoch", status.Term)
}

// clusterNodes handles CLUSTER NODES. It lists the members in the line format of Redis:
//
//	<id> <ip:port@bus-port,hostname> <flags> <master> <ping-sent> <pong-received> <epoch> <link-state>
//
// Unless Redis Cluster is emulated, every member is a master without slots, and its hostname is the id that operators
// gave it. Two flags indicate trouble:
//
//   - "fail?": this node cannot reach the member. Other nodes may reach it.
//   - "fail": the member's keyspace differs from that of a majority.
func clusterNodes(c *conn, args [][]byte) (fsm.Reply, error) {
	if c.emulates() {
		return sharded(shardNodes)(c, args)
	}
	status := c.server.store.Status()
	var b strings.Builder
	for _, m := range status.Members {
		address := c.dataAddress(m)
		if c.agent.opened {
			// An agent is asking on behalf of a client whose network path is unknown here, so use the member's default
			// address.
			address = m.Client
		}
		host, port, err := net.SplitHostPort(address)
		flags, link := "master", "connected"
		if m.Self {
			flags = "myself,master"
		}
		busHost, busPort, busErr := net.SplitHostPort(m.Bus)
		if busErr != nil {
			busPort = "0"
		}
		if err != nil { // no address of the member is known for this client
			host, port = busHost, "0"
			flags += ",noaddr"
		}
		if !m.Self && !m.Reachable {
			flags, link = flags+",fail?", "disconnected"
		}
		if m.Diverged {
			flags += ",fail"
		}
		fmt.Fprintf(&b, "%s %s:%s@%s,%s %s - 0 0 %d %s\n",
			nodeHash(m.ID), host, port, busPort, m.ID, flags, status.Term, link)
	}
	return verbatim(b.String()), nil
}

func clusterKeySlot(c *conn, args [][]byte) (fsm.Reply, error) {
	return fsm.Int(int64(hashslot.Of(string(args[2])))), nil
}
