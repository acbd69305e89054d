package maxmemory

import "holdfast/cluster/internal/bus"

// The keys may use the fraction keysPart of a node's memory after processBytes is subtracted, but at least
// minKeysBytes. The rest is for:
//
//   - the process itself (processBytes);
//   - garbage, which grows until the next collection;
//   - old values that a snapshot still needs while new ones replace them;
//   - log entries, and the clients' buffers.
const (
	processBytes = 64 << 20
	keysPart     = 0.5
	minKeysBytes = 16 << 20
)

// NodeBytes returns how much memory a node needs for keys of the given size.
func NodeBytes(keys int64) int64 { return int64(min(float64(keys)/keysPart, 1<<62)) + processBytes }

// perNode returns a node's share, in bytes, of its host's memory m, which the nodes on one host divide equally. nodes
// has the memory of all nodes of the cluster, including that node.
func perNode(m bus.Memory, nodes []bus.Memory) int64 {
	sharing := int64(0)
	for _, other := range nodes {
		if other.Host == m.Host {
			sharing++
		}
	}
	return m.Bytes / max(sharing, 1)
}

// forKeys returns how many bytes the keys may use on the node with the memory m, or 0 if that is not known. nodes has
// the memory of all nodes of the cluster.
func forKeys(m bus.Memory, nodes []bus.Memory) int64 {
	if m.Keys > 0 || m.Bytes == 0 {
		return m.Keys
	}
	return max(int64(float64(perNode(m, nodes)-processBytes)*keysPart), minKeysBytes)
}

// memoryOf returns the memory that each member reports in its hello. It skips members whose hello is the zero value,
// because they have not been heard from.
func memoryOf(members []bus.Hello) (nodes []bus.Memory) {
	for _, m := range members {
		if m.NodeID != "" {
			nodes = append(nodes, m.Memory)
		}
	}
	return nodes
}

// nextMemoryLimit returns the memory limit for the keys in bytes: what the node with the least memory can hold. present
// is the current limit, and 0 means no limit. The limit falls at once, but rises only when all members' memory is
// known. The second result names the node that has caused a change, or is "".
func nextMemoryLimit(present int64, members []bus.Hello) (limit int64, because string) {
	nodes := memoryOf(members)
	exact := false // whether an operator has configured the smallest of the nodes' limits, which otherwise derives from a host's memory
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
	case allKnown && (exact || more > present/20):
		// Ignore an increase of up to 5 % if the limit derives from a host's memory, which varies a little between
		// starts.
		return limit, because
	}
	return present, ""
}
