package maxmemory

import "holdfast/cluster/internal/bus"

// Keys get a part of a node's memory. The rest is for
//   - the program itself (programBytes),
//   - garbage, which grows until the next collection,
//   - old values that a snapshot still needs while new ones replace them,
//   - log entries, and the buffers of clients.
const (
	programBytes = 64 << 20
	keysPart     = 0.5
	minKeysBytes = 16 << 20
)

// perNode returns this node's part of its host's memory. nodes are all nodes of the cluster, with this one.
func perNode(m bus.Memory, nodes []bus.Memory) int64 {
	sharing := int64(0)
	for _, other := range nodes {
		if other.Host == m.Host {
			sharing++
		}
	}
	return m.Bytes / max(sharing, 1)
}

// forKeys returns how many bytes the keys may take on this node, or 0 if that is not known.
func forKeys(m bus.Memory, nodes []bus.Memory) int64 {
	if m.Keys > 0 || m.Bytes == 0 {
		return m.Keys
	}
	return max(int64(float64(perNode(m, nodes)-programBytes)*keysPart), minKeysBytes)
}

// memoryOf returns the memory of the members that are known. The hello of any other is empty.
func memoryOf(members []bus.Hello) (nodes []bus.Memory) {
	for _, m := range members {
		if m.NodeID != "" {
			nodes = append(nodes, m.Memory)
		}
	}
	return nodes
}

// nextMemoryLimit returns how many bytes the keys may take from now on: as many as on the node with the least
// memory. present is the limit until now. 0 means no limit. because is the node that made the limit change.
func nextMemoryLimit(present int64, members []bus.Hello) (limit int64, because string) {
	nodes := memoryOf(members)
	exact := false // an operator has set the limit
	for _, m := range members {
		if bytes := forKeys(m.Memory, nodes); bytes > 0 && (limit == 0 || bytes < limit) {
			limit, because, exact = bytes, m.NodeID, m.Memory.Keys > 0
		}
	}
	allKnown := len(nodes) == len(members)
	more := limit - present
	switch {
	case limit == 0 || more == 0:
	case more < 0:
		return limit, because
	case allKnown && (exact || more > present/20): // a machine has a little more or less after each start
		return limit, because
	}
	return present, ""
}
