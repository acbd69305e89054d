package lua

// field returns the expression object[key], for the already parsed syntax ".name" or "[key]".
func (p *parser) field(object, key expression, line int) expression {
	at := p.site(line)
	at.label = object.label
	name, ok := key.value.(string)
	if !ok {
		name = "?"
	}
	get, getKey := object.eval, key.eval
	e := evaluated(func(f *frame) Value { return f.vm.index(get(f), getKey(f), at) })
	if t, ok := object.value.(*Table); ok && key.value != nil { // a constant table is a read-only library, so its member is a constant too
		if v := t.get(key.value); v != nil {
			e = constant(v)
		}
	}
	p.nodes += 2 // charge the script two extra steps, because a table lookup is slower than other syntax nodes
	e.label, e.object, e.key, e.at = label{"field", name}, get, getKey, at
	return p.node(e, object, key)
}

const errReadOnly = "Attempt to modify a readonly table"

// maxMetaHops is the most tables that one lookup or assignment may pass through by following __index or __newindex.
const maxMetaHops = 100

// index returns object[key], following the metamethod __index.
func (vm *VM) index(object, key Value, at *site) Value {
	for hops := range maxMetaHops {
		vm.Charge(5 * min(hops, 1))
		var handler Value
		switch o := object.(type) {
		case *Table:
			v := vm.get(o, key)
			if v != nil || o.meta == nil {
				return v
			}
			handler = o.meta.Get("__index")
			if handler == nil {
				return nil
			}
		case string:
			return vm.get(vm.env.strings, key)
		default:
			vm.failOperand(at, "index", object)
		}
		if fn, ok := handler.(*Function); ok {
			return first(vm.callMetamethod(fn, at, object, key))
		}
		object = handler
	}
	vm.fail(at, "loop in gettable")
	return nil
}

// setIndex performs object[key] = value, following the metamethod __newindex.
func (vm *VM) setIndex(object, key, value Value, at *site) {
	for hops := range maxMetaHops {
		vm.Charge(5 * min(hops, 1))
		t, ok := object.(*Table)
		if !ok {
			vm.failOperand(at, "index", object)
		}
		var handler Value
		if t.meta != nil && vm.get(t, key) == nil {
			handler = t.meta.Get("__newindex")
		}
		if handler == nil {
			vm.set(t, key, value, at)
			return
		}
		if fn, ok := handler.(*Function); ok {
			vm.callMetamethod(fn, at, object, key, value)
			return
		}
		object = handler
	}
	vm.fail(at, "loop in settable")
}

// get returns t[key] without using metamethods, and charges the script steps for the lookup.
func (vm *VM) get(t *Table, key Value) Value {
	vm.chargeAccess(t, key)
	if s, ok := key.(string); ok {
		vm.chargeKey(t, s)
		vm.chargeSearch(t)
		return t.Get(s)
	}
	if len(t.entries) > 0 {
		vm.chargeSearch(t)
	}
	return t.get(key)
}

// element returns t[i] for a native function, without using metamethods. It charges the script steps only for a lookup
// in the hash part; the caller is expected to charge for accesses to the array part.
func (vm *VM) element(t *Table, i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	vm.Supplement(searchSteps(t))
	return t.get(float64(i))
}

// chargeSearch charges the script steps for looking up a key in the hash part of a table (Table.entries).
func (vm *VM) chargeSearch(t *Table) { vm.Surcharge(searchSteps(t)) }

func searchSteps(t *Table) int {
	if n := len(t.entries); n <= cachedEntries {
		return min(n, fewEntries)
	}
	return 50
}

// cachedEntries is the number of entries up to which a table is assumed to fit in the processor's cache.
const cachedEntries = 10_000

// chargeKey charges the script steps for hashing and comparing a table key of more than 64 bytes.
func (vm *VM) chargeKey(t *Table, key string) {
	if len(key) > 64 {
		vm.Charge(len(key) / 16)
		vm.Supplement(len(key) / 128 * min(len(t.entries), fewEntries))
	}
}

// chargeIndex charges the script steps for hashing all string keys of a table whose Table.index has just been rebuilt.
func (vm *VM) chargeIndex(t *Table) {
	for _, e := range t.entries {
		vm.Supplement(textLength(e.key) / 32)
	}
}

// checkWritable raises an error if t is read-only, as the tables that all scripts share are. It must be called before
// any change of a table.
func (vm *VM) checkWritable(t *Table, at *site) {
	if t.readOnly {
		vm.fail(at, errReadOnly)
	}
	if t.id <= vm.lastLibraryID {
		vm.wroteLibrary = true
	}
}

// set performs t[key] = value without using metamethods, and charges the script steps for the work and memory for the
// table's growth.
func (vm *VM) set(t *Table, key, value Value, at *site) {
	vm.checkWritable(t, at)
	switch k := key.(type) {
	case nil:
		vm.fail(at, "table index is nil")
	case float64:
		if k != k {
			vm.fail(at, "table index is NaN")
		}
	case string:
		vm.chargeKey(t, k)
	}
	vm.chargeSearch(t)
	vm.chargeAccess(t, key)
	if len(t.array)+len(t.entries) >= longTable {
		vm.makeRoom(t)
	}
	entries, indexed := len(t.entries), t.index != nil
	switch t.put(key, value) {
	case newElement:
		vm.enlarge(elementBytes)
		vm.Surcharge(8)
		// appending costs more steps in a long array, because the garbage collector scans all its elements
		vm.Supplement(len(t.array) >> 20)
	case newEntry:
		vm.enlarge(entryBytes)
		if !vm.surcharges || t.index != nil {
			// Charge the script steps for updating the map t.index. From cluster version 3 on, a table without that map
			// is exempt.
			vm.Charge(100)
		}
		if t.index != nil && (!indexed || len(t.entries) <= entries) {
			vm.chargeIndex(t)
		}
		vm.holdValue(key)
	}
	vm.holdValue(value)
}

// Set performs t[key] = value without using metamethods, and charges the script for it. It is for native functions
// outside this package, such as redis.call.
func (vm *VM) Set(t *Table, key, value Value) { vm.set(t, key, value, nil) }

// Bytes that count against a script's memory limit for a table, for an element of its array part, and for an entry of
// its hash part. The last two are averages, because a table grows in large steps.
const (
	tableBytes   = 96
	elementBytes = 32
	entryBytes   = 112
)

// NewTable returns an empty table, and charges the script for its memory. list is the initial capacity of the array
// part, and entries that of the hash part.
func (vm *VM) NewTable(list, entries int) *Table {
	vm.Allocate(tableBytes + 16*list + 32*entries)
	vm.Surcharge(10)
	t := &Table{id: vm.newID()}
	if list > 0 {
		t.array = make([]Value, 0, list)
	}
	if entries > 0 {
		t.entries = make([]entry, 0, entries)
	}
	return t
}

// assignment returns the statement "target = value", where get evaluates the value.
func assignment(target expression, get func(f *frame) Value) statement {
	if variable := target.variable; target.isVariable {
		return func(f *frame) flow {
			variable.set(f, get(f))
			return proceed
		}
	}
	object, key, at := target.object, target.key, target.at
	return func(f *frame) flow {
		t, k := object(f), key(f)
		f.vm.setIndex(t, k, get(f), at)
		return proceed
	}
}

// assignments returns the statement a, b[c], ... = x, y, ...: all expressions are evaluated before
// the first variable changes.
func assignments(targets []expression, values []operand) statement {
	n := len(targets)
	return func(f *frame) flow {
		f.vm.Supplement(2 * n)
		free := f.vm.locals
		places := f.vm.newLocals(3 * n) // the n targets' objects, then their n keys, then the n new values
		for i, target := range targets {
			if target.object != nil {
				places[i], places[n+i] = target.object(f), target.key(f)
			}
		}
		results := places[2*n:]
		f.evaluate(values, results)
		for i := n - 1; i >= 0; i-- {
			if target := &targets[i]; target.isVariable {
				target.variable.set(f, results[i])
			} else {
				f.vm.setIndex(places[i], places[n+i], results[i], target.at)
			}
		}
		f.vm.locals = free
		return proceed
	}
}
