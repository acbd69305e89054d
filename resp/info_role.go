package resp

import (
	"fmt"
	"strings"
	"time"

	"holdfast/fsm"
)

// masterGrace is how long a node without a leader still reports the role master. An election takes less, and clients wait
// for it without an error, so a load balancer should not react.
const masterGrace = 2 * time.Second

// isCutOff reports whether this node has been without a leader for longer than masterGrace, or since its start.
func (s *Server) isCutOff(status *Status) bool {
	since := s.accounts.leaderless.Load()
	return status.LeaderID == "" && (!s.accounts.known.Load() || since != 0 && time.Since(time.Unix(0, since)) > masterGrace)
}

// replication is the Redis replication role that ROLE and INFO show to a client. The real Raft role is in INFO's
// section Raft.
type replication struct {
	isReplica bool
	master    place  // a replica's master; empty if the replica has lost it
	replicas  places // a master's replicas
}

// replication returns the role to show to the connection. Every node appears as a master without replicas, because
// every node accepts writes, and a client that is told "replica" may refuse to write to it. A node that is cut off (see
// isCutOff) appears as a replica that has lost its master: it serves only stale reads, and fails a load balancer's
// check for role:master. While Redis Cluster is emulated, the roles are those that CLUSTER NODES shows.
func (c *conn) replication(status *Status) replication {
	if !c.seesRoles() {
		return replication{isReplica: c.server.isCutOff(status)}
	}
	sh := c.server.role.shard(c.socket)
	if sh.primary.id == sh.self {
		return replication{replicas: sh.replicas}
	}
	return replication{isReplica: true, master: sh.primary}
}

// masterAddress returns the address of a replica's master.
func (r replication) masterAddress() (host string, port int64) {
	if r.master.id == "" {
		return "?", 0
	}
	host, text := r.master.split()
	return host, portNumber(text)
}

// roleCommand handles ROLE. It shows the index of the last applied log entry as the replication offset.
func roleCommand(c *conn, _ [][]byte) (fsm.Reply, error) {
	status := c.server.store.Status()
	c.warnOfReordering(&status)
	r := c.replication(&status)
	var b fsm.Builder
	if !r.isReplica {
		b.Array(3)
		b.BulkString("master")
		b.Int(int64(status.AppliedIndex))
		b.Array(len(r.replicas))
		for _, replica := range r.replicas {
			host, port := replica.split()
			b.Append(bulkStrings([]string{host, port, fmt.Sprint(status.AppliedIndex)}))
		}
		return b.Reply(), nil
	}
	host, port := r.masterAddress()
	link, offset := "connected", int64(status.AppliedIndex)
	if r.master.id == "" {
		link, offset = "connect", -1
	}
	b.Array(5)
	b.BulkString("slave")
	b.BulkString(host)
	b.Int(port)
	b.BulkString(link)
	b.Int(offset)
	return b.Reply(), nil
}

func infoReplication(c *conn, status *Status, add adder) {
	r := c.replication(status)
	if r.isReplica {
		host, port := r.masterAddress()
		link := "up"
		if r.master.id == "" {
			link = "down"
		}
		add("role", "slave")
		add("master_host", host)
		add("master_port", port)
		add("master_link_status", link)
	} else {
		add("role", "master")
	}
	add("connected_slaves", len(r.replicas))
	for i, replica := range r.replicas {
		host, port := replica.split()
		add(fmt.Sprint("slave", i), fmt.Sprintf("ip=%s,port=%s,state=online,offset=%d,lag=0", host, port, status.AppliedIndex))
	}
	add("master_failover_state", "no-failover")
	add("master_replid", nodeHash(status.ClusterID))
	add("master_replid2", strings.Repeat("0", 40))
	add("master_repl_offset", status.AppliedIndex)
	add("second_repl_offset", -1)
	add("repl_backlog_active", 0)
	add("repl_backlog_size", 0)
	add("repl_backlog_first_byte_offset", 0)
	add("repl_backlog_histlen", 0)
}
