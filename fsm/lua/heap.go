package lua

import "holdfast/fsm/internal/pieces"

// heap estimates what the size of a script's data costs, from cluster version 4 on. An operation that takes nanoseconds
// among a thousand objects takes ten times as long among millions: the garbage collector marks each of them again and
// again, and the processor waits for memory. A script with little data is charged for neither.
type heap struct {
	made int // objects
	held int // of those, the ones that a table or a function may keep alive

	crowded int                 // VM.memory below which the data may not fit into the processor's cache; 0 before version 4
	lastID  uint32              // of a table or a function
	probes  uint32              // searches in the indexes of tables
	cache   *[cacheLines]uint32 // a model of that cache, direct-mapped
}

const (
	markShift = 23 // a new byte costs a step once a script holds 1<<markShift objects

	cachedBytes = 1 << 18 // the second level: the third is shared with other machines in a cloud
	cacheLines  = 1 << 9
	lineSlots   = 16 // elements or entries that are cached together
	lineObjects = 4  // those that were made in a row are neighbours in memory
	missSteps   = 50
)

// hold counts objects that are kept alive. One may be stored many times, so no more count than were made.
func (vm *VM) hold(objects int) { vm.held = min(vm.held+objects, vm.made) }

// holdValue is hold for a value that is stored in a table.
func (vm *VM) holdValue(v Value) {
	switch v.(type) {
	case string, *Table, *Function:
		vm.hold(1)
	}
}

// collect charges for the share of a collection that so many new bytes cause, which marks all that the script holds.
func (vm *VM) collect(bytes int) { vm.Supplement(bytes * vm.held >> markShift) }

// newID numbers a new table or function, which is in the cache.
func (vm *VM) newID() uint32 {
	vm.lastID++
	if vm.isCrowded() {
		vm.fetch(vm.lastID, 0)
	}
	return vm.lastID
}

func (vm *VM) isCrowded() bool { return vm.memory < vm.crowded }

// reach charges for the place of a key in a table, unless the script has used it or a neighbour lately.
func (vm *VM) reach(t *Table, key Value) {
	if vm.isCrowded() {
		vm.fetchKey(t, key) // so that reach is inlined
	}
}

func (vm *VM) fetchKey(t *Table, key Value) { vm.Charge(vm.fetch(t.id, vm.slot(t, key))) }

// slot returns about where a key is in the memory of a table.
func (vm *VM) slot(t *Table, key Value) uint32 {
	if k, ok := key.(float64); ok && k >= 1 && k <= float64(len(t.array)) {
		return uint32(k)
	}
	if t.index == nil || len(t.entries) > cachedEntries { // searchSteps has the misses of a larger one
		return 0
	}
	vm.probes++ // stands in for the hash of the key, which differs from node to node
	return vm.probes % uint32(len(t.entries))
}

// fetch brings a slot of an object into the cache, and returns the steps that this takes.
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

// makeRoom doubles the memory of a long table that is full. The built-in append would add only a quarter, and so copy the
// table five times over, without a pause: see package pieces. Before version 4 a list has to grow that way, because table.sort goes
// on in the old memory if its comparison moves it.
func (vm *VM) makeRoom(t *Table) {
	if n := len(t.array); n >= longTable && n == cap(t.array) && vm.limits.Supplements {
		t.array = pieces.Grow(t.array, n)
	}
	if n := len(t.entries); n >= longTable && n == cap(t.entries) {
		t.entries = pieces.Grow(t.entries, n)
	}
}
