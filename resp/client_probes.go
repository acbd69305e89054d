package resp

import (
	"slices"
	"strings"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// refuseProbe returns the error of a standalone Redis if a command is a probe by which a known tool would mistake this
// server for a Redis Cluster or a Sentinel. Operators need CLUSTER INFO and CLUSTER NODES, and Sentinel clients need
// SENTINEL MASTERS, so only the tools below get the error. Each sets its client or library name before it probes. An
// agent makes this check itself, because its node never sees the name.
//
//   - StackExchange.Redis takes any answer to CLUSTER NODES for a cluster, and then finds no slots.
//   - RedisInsight takes any answer to SENTINEL MASTERS for a Sentinel, and cluster_state:ok for a cluster, for which
//     it then needs CLUSTER SLOTS. A database that it has saved as a Sentinel database connects without these probes.
func (c *conn) refuseProbe(r *row, args [][]byte) error {
	asksCluster := (r.full == "cluster|nodes" || r.full == "cluster|info") && !c.emulates()
	asksSentinel := r.full == "sentinel|masters" && c.port == clientPort
	if !asksCluster && !asksSentinel {
		return nil
	}
	info := c.profile.currentInfo()
	insight := strings.HasPrefix(info.name, "redisinsight-")
	switch {
	case insight && asksSentinel:
		return fsm.ErrUnknownCommand(args)
	case insight, r.full == "cluster|nodes" && strings.HasPrefix(info.libName, "SE.Redis"):
		return errNoCluster
	}
	return nil
}

// seesRoles reports whether ROLE, INFO and HELLO show the connection the primary and replica roles of the emulated
// Redis Cluster shard. The GLIDE library never sees them: its standalone client refuses a node that is not a master,
// and its Cluster client takes the roles from CLUSTER SLOTS.
func (c *conn) seesRoles() bool {
	return c.emulates() && !strings.HasPrefix(c.profile.currentInfo().libName, "Glide")
}

// warnOfReordering logs a warning if the client seems to be StackExchange.Redis in Sentinel mode, which reorders
// commands after a node restarts. It is called for ROLE, with which that library checks the master that a sentinel has
// named, because the library does not identify itself at the Sentinel port. It warns only if the given Status lists
// another member with a Sentinel port, which an agent's Status never does.
func (c *conn) warnOfReordering(now *Status) {
	hasSentinelPort := func(m status.Member) bool { return !m.Self && m.Ports.Sentinel != status.Listeners{} }
	isStackExchange := strings.HasPrefix(c.profile.currentInfo().libName, "SE.Redis")
	if isStackExchange && !c.emulates() && slices.ContainsFunc(now.Members, hasSentinelPort) {
		c.server.limitedLog.Warn("StackExchange.Redis in Sentinel mode reorders commands after a node restarts; connect it to an agent",
			"client", c.address(), "see", "docs/guide/connect.md#the-sentinel-port")
	}
}
