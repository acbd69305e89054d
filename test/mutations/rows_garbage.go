package main

// garbageMutations make the garbage collector costly for a full node, or let a flat hash differ from a tree.
var garbageMutations = []mutation{
	{
		name: "garbage: collect as often with many keys as with few",
		file: "cmd/node/internal/proc/gc.go", old: "gcPercent(int64(liveHeap()), t.keys)", new: "gcPercent(int64(liveHeap()), 0)",
		pkg: "cmd/node/internal/proc", test: "TestTunerFollowsTheKeys",
	}, {
		name: "garbage: add its room to what a snapshot holds",
		file: "cmd/node/internal/proc/gc.go", old: "keys*keysPercent/100-live", new: "keys*keysPercent/100-keys",
		pkg: "cmd/node/internal/proc", test: "TestHeapUsesTheMemoryThatIsReservedForGarbage",
	}, {
		name: "garbage: keep the size of the keys from the collector",
		file: "cluster/internal/maxmemory/limiter.go", old: "l.OnUse(memory.Used)", new: "l.OnUse(0)",
		pkg: "cluster", test: "TestMemoryUsed",
	}, {
		name: "garbage: trim a large heap every few seconds",
		file: "cmd/node/internal/proc/trim.go", old: "max(worthTrimming, now.live/liveDivisor)", new: "worthTrimming",
		pkg: "cmd/node/internal/proc", test: "TestTrimsUnderLightTrafficMarkLittle",
	}, {
		name: "garbage: leave a flat hash in the order of insertion",
		file: "fsm/hash_flat.go", old: "h.packed = sorted", new: "",
		pkg: "fsm", test: "TestFlatHashIsLikeATree",
	}, {
		name: "garbage: count less memory for a flat hash than for a tree",
		file: "fsm/hash_flat.go", old: "bytes += sizeClass(len(record))", new: "bytes += len(record)",
		pkg: "fsm", test: "TestFlatHashIsLikeATree",
	}, {
		name: "garbage: let a loaded hash keep the loader's buffer",
		file: "fsm/hash_rdb.go", old: "b.h.packed, b.h.packed.Copy()", new: "b.h.packed, b.h.packed",
		pkg: "fsm", test: "TestLoadedHashesShareNoMemory",
	},
}
