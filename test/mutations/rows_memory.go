package main

const (
	containers = "fsm/internal/container"
	liveHeap   = "TestLiveHeapFollowsCountedMemory"
)

// memoryMutations let a node take more memory than maxmemory counts, or keep a limit that has changed.
var memoryMutations = []mutation{
	{
		name: "memory: keep the capacity of a packed collection that shrinks",
		file: containers + "/packed.go", old: "p.b = Fit(p.b)", new: "",
		pkg: "fsm", test: liveHeap + "/small_hashes/60",
	}, {
		name: "memory: keep the capacity of a tree's leaf",
		file: containers + "/tree.go", old: "Fit(slices.Delete(n.items, i, i+1))\n\t\treturn", new: "slices.Delete(n.items, i, i+1)\n\t\treturn",
		pkg: containers, test: "TestLeavesGiveBackCapacity",
	}, {
		name: "memory: overwrite a string in much more room than it needs",
		file: "fsm/string_edit.go", old: "container.Oversized(len(key)+len(b),", new: "container.Oversized(2*(len(key)+len(b)),",
		pkg: "fsm", test: liveHeap + "/long_strings/1",
	}, {
		name: "memory: keep old entries alive in the buffers for decoding",
		file: "fsm/entry.go", old: "clear(s.args)", new: "",
		pkg: "fsm", test: "TestStateKeepsNoEntry",
	}, {
		name: "memory: leave the survivors of a mass deletion on their pages",
		file: "fsm/internal/pagemap/pagemap.go", old: "return used > 0 &&", new: "return used == 0 &&",
		pkg: "fsm", test: "TestDefragFreesPages/strings",
	}, {
		name: "memory: never defragment",
		file: "cluster/internal/maxmemory/limiter.go", old: "go l.watchFragmentation()", new: "",
		pkg: "cluster", test: "TestFragmentedNodeDefragments",
	}, {
		name: "memory: ignore that a follower's memory has changed",
		file: "cluster/internal/bus/peers_memory.go", old: "p.lastHello.Memory = m", new: "",
		pkg: "cluster", test: "TestResizedNodeLimitsMemory",
	}, {
		name: "memory: let the collector use the whole host in spite of maxmemory",
		file: "cmd/node/internal/proc/gc.go", old: "if t.Target == nil {", new: "if true || t.Target == nil {",
		pkg: "cmd/node/internal/proc", test: "TestSoftLimitFollowsMemoryAndTarget",
	},
}
