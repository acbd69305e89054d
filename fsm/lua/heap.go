package lua

import "holdfast/fsm/internal/pieces"

// heap is a deterministic model of how a script slows down as its data grows. An operation that takes nanoseconds among
// a thousand objects takes ten times as long among millions, because the garbage collector marks each object
// repeatedly, and the processor misses its cache. From cluster version 4 on, the script is charged steps for both
// effects, unless it has little data.
type heap struct {
	made int // number of objects that the script has allocated
	held int // number of allocated objects that a table or a function may keep alive

	// cacheThreshold is the remaining memory budget (VM.memory) below which the script's data may exceed the
	// processor's cache. It is 0 before cluster version 4, so that no cache misses are charged.
	cacheThreshold int
	lastID         uint32              // last id given to a table or a function; ids stand in for addresses
	probes         uint32              // lookups in any Table.index so far; replaces a key's hash in the model of the CPU cache
	cache          *[cacheLines]uint32 // direct-mapped model of the processor's cache: the line held in each position
}

const (
	collectionShift = 23 // allocating a byte costs one step when the script holds 1<<collectionShift objects

	cachedBytes = 1 << 18 // assumed size of the L2 cache; L3 is ignored, because virtual machines share it
	cacheLines  = 1 << 9
	lineSlots   = 16 // consecutive elements or entries of a table that share one line in the model of the CPU cache
	lineObjects = 4  // objects created in a row that share one line in the model of the CPU cache
	missSteps   = 50
)

// hold adds objects to heap.held, the number of objects that the script keeps alive. One object may be stored many
// times, so the total is capped at the number of objects allocated.
func (vm *VM) hold(objects int) { vm.held = min(vm.held+objects, vm.made) }

// holdValue counts v as kept alive, if it is a string, a table or a function. It is called when v is stored in a table.
func (vm *VM) holdValue(v Value) {
	switch v.(type) {
	case string, *Table, *Function:
		vm.hold(1)
	}
}

// chargeCollection charges the script steps for the garbage collection that allocating the given bytes causes. The
// charge is proportional to the objects that the script keeps alive, because a collection marks them all.
func (vm *VM) chargeCollection(bytes int) { vm.Supplement(bytes * vm.held >> collectionShift) }

// newID returns the id for a new table or function, which stands in for its address in the model of the processor's
// cache. It also loads the object into that model.
func (vm *VM) newID() uint32 {
	vm.lastID++
	if vm.exceedsCache() {
		vm.fetch(vm.lastID, 0)
	}
	return vm.lastID
}

func (vm *VM) exceedsCache() bool { return vm.memory < vm.cacheThreshold }

// chargeAccess charges the script steps for a cache miss on accessing t[key], unless the model of the processor's cache
// holds that slot or the script's data is small.
func (vm *VM) chargeAccess(t *Table, key Value) {
	if vm.exceedsCache() {
		vm.fetchKey(t, key) // a separate function, so that chargeAccess can be inlined
	}
}

func (vm *VM) fetchKey(t *Table, key Value) { vm.Charge(vm.fetch(t.id, vm.slot(t, key))) }

// slot returns the approximate position of a key within a table's memory, for the model of the processor's cache.
func (vm *VM) slot(t *Table, key Value) uint32 {
	if k, ok := key.(float64); ok && k >= 1 && k <= float64(len(t.array)) {
		return uint32(k)
	}
	if t.index == nil || len(t.entries) > cachedEntries {
		// For a table with more than cachedEntries entries, searchSteps already includes the steps for CPU cache
		// misses.
		return 0
	}
	vm.probes++ // a counter stands in for the key's hash, which differs from node to node
	return vm.probes % uint32(len(t.entries))
}

// fetch records an access in the model of the processor's cache. id identifies a table or a function, and slot a
// position within it. It returns the steps to charge: missSteps for a cache miss, and 0 for a hit.
func (vm *VM) fetch(id, slot uint32) (steps int) {
	if vm.cache == nil {
		vm.cache = new([cacheLines]uint32)
	}
	const spread = 2654435761 // Knuth's multiplicative hash
	line := id/lineObjects*spread + slot/lineSlots
	cached := &vm.cache[line%cacheLines]
	if *cached == line {
		return 0
	}
	*cached = line
	return missSteps
}

const longTable = 1024

// makeRoom doubles the capacity of a long table's array part or hash part if that part is full. The built-in append
// would add only a quarter, which copies the table five times in total, and cannot be preempted while it copies: see
// package pieces.
//
// Before cluster version 4 the array part must still grow by append, because a script can observe when it is
// reallocated: if a comparison function makes the array grow, table.sort keeps sorting the old copy.
func (vm *VM) makeRoom(t *Table) {
	if n := len(t.array); n >= longTable && n == cap(t.array) && vm.limits.Supplements {
		t.array = pieces.Grow(t.array, n)
	}
	if n := len(t.entries); n >= longTable && n == cap(t.entries) {
		t.entries = pieces.Grow(t.entries, n)
	}
}
