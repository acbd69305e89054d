package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
	"holdfast/internal/hashslot"
)

// With Config.EmulateCluster, a server describes itself as a Redis Cluster of one shard that owns all slots. The
// description only tells clients where to connect: any node serves any key, so a client whose slot map is out of date
// needs no MOVED.

// shard is the single emulated Redis Cluster shard, as one client is told of it. Every reply about slots or roles
// derives from it.
type shard struct {
	primary  place  // the node that owns all slots; empty at a node that is cut off, so that its clients ask another node
	replicas places // the members other than the primary that this node can reach
	absent   places // the members that this node cannot reach; all members if it is cut off
	self     string
	epoch    uint64
	cutOff   bool
}

// emulates reports whether the server presents itself to this connection as a Redis Cluster. It never does so to an
// agent, since the agent's own setting decides what its clients see.
func (c *conn) emulates() bool { return c.server.cfg.EmulateCluster && !c.agent.opened }

// mode returns the server mode that INFO and HELLO show to this connection.
func (c *conn) mode() string {
	switch {
	case c.port == sentinelPort:
		return "sentinel"
	case c.emulates():
		return "cluster"
	}
	return "standalone"
}

// serving returns the primary followed by the replicas, or nil if there is no primary.
func (sh shard) serving() places {
	if sh.primary.id == "" {
		return nil
	}
	return append(places{sh.primary}, sh.replicas...)
}

// role returns the role of the node with this id in Redis's words: "master" or "slave".
func (sh shard) role(id string) string {
	if id == sh.primary.id {
		return "master"
	}
	return "slave"
}

// sharded returns the handler of a CLUSTER subcommand that makes sense only with slots, and so fails unless Redis
// Cluster is emulated. Cluster clients begin with such a subcommand, and its error keeps them out of Cluster mode; see
// also refuseProbe.
func sharded(run func(c *conn, sh shard, args [][]byte) (fsm.Reply, error)) handler {
	return func(c *conn, args [][]byte) (fsm.Reply, error) {
		if !c.emulates() {
			return nil, errNoCluster
		}
		sh := c.server.role.shard(c.socket)
		if sh.primary.id == "" {
			return nil, errNoPrimary
		}
		return run(c, sh, args)
	}
}

var errNoPrimary = fsm.NewError("CLUSTERDOWN", "The cluster is down")

func clusterSlots(_ *conn, sh shard, _ [][]byte) (fsm.Reply, error) {
	nodes := sh.serving()
	var b fsm.Builder
	b.Array(1)
	b.Array(2 + len(nodes))
	b.Int(0)
	b.Int(hashslot.Count - 1)
	for _, node := range nodes {
		host, port := node.split()
		b.Array(4)
		b.BulkString(host)
		b.Int(portNumber(port))
		b.BulkString(nodeHash(node.id))
		b.Map(0)
	}
	return b.Reply(), nil
}

func clusterShards(c *conn, sh shard, _ [][]byte) (fsm.Reply, error) {
	nodes := slices.Concat(sh.serving(), sh.absent)
	offset := int64(c.server.store.Status().AppliedIndex)
	var b fsm.Builder
	b.Array(1)
	b.Map(2)
	b.BulkString("slots")
	b.Array(2)
	b.Int(0)
	b.Int(hashslot.Count - 1)
	b.BulkString("nodes")
	b.Array(len(nodes))
	for _, node := range nodes {
		host, port := node.split()
		health := "online"
		if sh.absent.has(node.id) {
			health = "fail"
		}
		var m mapBuilder
		m.key("id").BulkString(nodeHash(node.id))
		m.key("port").Int(portNumber(port))
		if c.isSecure() {
			m.key("tls-port").Int(portNumber(port))
		}
		m.key("ip").BulkString(host)
		m.key("endpoint").BulkString(host)
		m.key("role").BulkString(newerRole(sh.role(node.id)))
		m.key("replication-offset").Int(offset)
		m.key("health").BulkString(health)
		b.Append(m.reply())
	}
	return b.Reply(), nil
}

// newerRole returns a role as HELLO and CLUSTER SHARDS spell it, with "replica" in place of "slave".
func newerRole(role string) string { return strings.Replace(role, "slave", "replica", 1) }

func portNumber(port string) int64 {
	n, _ := strconv.ParseInt(port, 10, 64)
	return n
}

func clusterReplicas(_ *conn, sh shard, args [][]byte) (fsm.Reply, error) {
	others := slices.Concat(sh.replicas, sh.absent)
	switch id := string(args[2]); {
	case slices.ContainsFunc(others, func(node place) bool { return nodeHash(node.id) == id }):
		return nil, fsm.NewError("ERR", "The specified node is not a master")
	case id != nodeHash(sh.primary.id):
		return nil, fsm.NewError("ERR", fmt.Sprintf("Unknown node %.128s", id))
	}
	return bulkStrings(sh.lines(others)), nil
}

func clusterMyShardID(c *conn, _ shard, _ [][]byte) (fsm.Reply, error) {
	return fsm.BulkString(nodeHash(c.server.role.Membership().ClusterID)), nil
}

// shardNodes handles CLUSTER NODES while Redis Cluster is emulated. Unlike in Redis, the command fails without a
// primary, because Lettuce asks all nodes and may adopt a list without slots.
func shardNodes(_ *conn, sh shard, _ [][]byte) (fsm.Reply, error) {
	lines := sh.lines(slices.Concat(sh.serving(), sh.absent))
	return verbatim(strings.Join(lines, "\n") + "\n"), nil
}

// lines returns one line of CLUSTER NODES for each of the nodes. It leaves the hostname out, because some clients would
// dial it.
func (sh shard) lines(nodes places) (lines []string) {
	for _, node := range nodes {
		flags, master, link := sh.role(node.id), "-", "connected"
		if node.id == sh.primary.id {
			link += fmt.Sprintf(" 0-%d", hashslot.Count-1)
		} else {
			master = nodeHash(sh.primary.id)
		}
		switch {
		case node.id == sh.self:
			flags = "myself," + flags
		case sh.absent.has(node.id):
			flags, link = flags+",fail", "disconnected"
		}
		host, port := node.split()
		lines = append(lines, fmt.Sprintf("%s %s:%s@0 %s %s 0 0 %d %s", nodeHash(node.id), host, port, flags, master, sh.epoch, link))
	}
	return lines
}

// info adds the shard's lines of CLUSTER INFO, with the field names of Redis.
func (sh shard) info(add adder) {
	state, size := "ok", min(len(sh.serving()), 1)
	if sh.cutOff || size == 0 {
		state = "fail"
	}
	add("cluster_enabled", 1)
	add("cluster_state", state)
	add("cluster_slots_assigned", size*hashslot.Count)
	add("cluster_slots_ok", size*hashslot.Count)
	add("cluster_slots_pfail", 0)
	add("cluster_slots_fail", 0)
	add("cluster_known_nodes", len(sh.serving())+len(sh.absent))
	add("cluster_size", size)
	add("cluster_current_epoch", sh.epoch)
	add("cluster_my_epoch", sh.epoch)
}
