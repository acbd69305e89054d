package lua

import (
	"math"
	"slices"
)

// Table is a Lua table. Its iteration order depends only on the operations applied to it, so it is the same on every
// node: first the keys 1, 2, 3, ... of the array part, then the other keys in insertion order.
type Table struct {
	array    []Value         // array part: the values of the keys from 1 on; the last value is never nil
	entries  []entry         // hash part: all other keys with their values, in insertion order
	index    map[Value]int32 // position of each key in entries; nil while there are at most fewEntries
	deleted  int             // number of entries with a nil value, which stay in place until Table.add compacts them
	meta     *Table          // the metatable, or nil
	readOnly bool            // set for the tables that all scripts share, such as libraries, and for _G: see VM.checkWritable
	id       uint32          // stands in for the table's address in the model of the processor's cache: see VM.fetch
}

type entry struct{ key, value Value }

// fewEntries is the number of entries up to which a linear search is faster than the map Table.index.
const fewEntries = 8

// get returns the value of a key, or nil.
func (t *Table) get(key Value) Value {
	switch k := key.(type) {
	case string:
		return t.Get(k)
	case float64:
		if i := int(k); uint(i-1) < uint(len(t.array)) && float64(i) == k {
			return t.array[i-1]
		}
	}
	if i := t.find(key); i >= 0 {
		return t.entries[i].value
	}
	return nil
}

// Get returns the value of a string key, or nil. It uses no metamethods, and does not count against the script's
// limits.
func (t *Table) Get(key string) Value {
	if t.index != nil {
		if i, ok := t.index[key]; ok {
			return t.entries[i].value
		}
		return nil
	}
	for i := range t.entries {
		if k, ok := t.entries[i].key.(string); ok && k == key {
			return t.entries[i].value
		}
	}
	return nil
}

// find returns the index of a key in t.entries, or -1.
func (t *Table) find(key Value) int {
	if t.index != nil {
		if i, ok := t.index[key]; ok {
			return int(i)
		}
		return -1
	}
	for i := range t.entries {
		if t.entries[i].key == key {
			return i
		}
	}
	return -1
}

// growth says which part of a table has grown in Table.put, so that the caller can charge the script for the memory.
type growth uint8

const (
	nothing    growth = iota
	newElement        // a value was appended to the array part
	newEntry
)

// put sets t[key] without using metamethods or counting against the script's limits, and reports which part of the
// table has grown. key must be neither nil nor NaN.
func (t *Table) put(key, value Value) growth {
	if k, ok := key.(float64); ok {
		if i := int(k); float64(i) == k {
			switch {
			case uint(i-1) < uint(len(t.array)):
				t.array[i-1] = value
				if value == nil {
					t.trim()
				}
				return nothing
			case i == len(t.array)+1 && value != nil:
				t.push(value)
				return newElement
			}
		}
	}
	i := t.find(key)
	switch {
	case i < 0 && value == nil:
		return nothing
	case i < 0:
		t.add(key, value)
		return newEntry
	}
	e := &t.entries[i]
	if e.value == nil && value != nil {
		t.deleted--
	} else if e.value != nil && value == nil {
		t.deleted++
	}
	e.value = value
	return nothing
}

// trim removes trailing nil values from the array part.
func (t *Table) trim() {
	n := len(t.array)
	for n > 0 && t.array[n-1] == nil {
		n--
	}
	t.array = t.array[:n]
}

// push appends a value to the array part, and moves the values of the directly following integer keys there from the
// hash part.
func (t *Table) push(value Value) {
	for value != nil {
		t.array = append(t.array, value)
		value = nil
		if len(t.entries) > t.deleted {
			value = t.take(float64(len(t.array) + 1))
		}
	}
}

// take removes a key from the hash part, so that it can move to the array part, and returns its value, or nil if it has
// none.
func (t *Table) take(key Value) (value Value) {
	i := t.find(key)
	if i < 0 || t.entries[i].value == nil {
		return nil
	}
	value = t.entries[i].value
	t.entries[i] = entry{key: movedKey}
	delete(t.index, key)
	t.deleted++
	return value
}

// movedKey replaces the key of an entry whose value has moved to the array part. It equals no Lua value.
var movedKey Value = struct{}{}

// add appends an entry with a new key to the hash part. If there are at least fewEntries entries and more than half of
// them are deleted, it compacts them first.
func (t *Table) add(key, value Value) {
	if len(t.entries) >= fewEntries && t.deleted > len(t.entries)/2 {
		t.entries = slices.DeleteFunc(t.entries, func(e entry) bool { return e.value == nil })
		t.index, t.deleted = nil, 0
	}
	t.entries = append(t.entries, entry{key, value})
	switch n := len(t.entries); {
	case t.index != nil:
		t.index[key] = int32(n - 1)
	case n > fewEntries:
		t.index = make(map[Value]int32, 2*n)
		for i, e := range t.entries {
			t.index[e.key] = int32(i)
		}
	}
}

// position is the state of an iteration with Table.next: the current key and value, and where they are stored.
type position struct {
	key, value Value
	entry      int // index of the key in Table.entries, if it is in the hash part
	skipped    int // number of empty slots that the last Table.next has skipped, for which the script is charged steps
}

// next advances p to the table's next key and value, like Lua's next. A nil key starts the iteration, and the key is
// nil again after the last one. It returns false if p's key is not in the table, unless that key is an integer from 1
// to 2^31, which may have been removed from the end of the array part.
func (t *Table) next(p *position) bool {
	i := 0 // next position: an index in the array part, or len(t.array) plus an index in t.entries
	switch f, isNumber := p.key.(float64); {
	case p.key == nil:
	case isNumber && f >= 1 && f <= float64(len(t.array)) && f == math.Trunc(f):
		i = int(f)
	case p.entry < len(t.entries) && t.entries[p.entry].key == p.key:
		i = p.entry + 1 + len(t.array)
	default:
		// A missing integer key is no error: it may have been at the end of the array part, which has shrunk since.
		i = t.find(p.key)
		if i < 0 && (!isNumber || f < 1 || f > 1<<31 || f != math.Trunc(f)) {
			return false
		}
		i += 1 + len(t.array)
	}
	start := i
	for ; i < len(t.array); i++ {
		if v := t.array[i]; v != nil {
			*p = position{number(float64(i + 1)), v, 0, i - start}
			return true
		}
	}
	for i -= len(t.array); i < len(t.entries); i++ {
		if e := &t.entries[i]; e.value != nil {
			*p = position{e.key, e.value, i, i + len(t.array) - start}
			return true
		}
	}
	*p = position{skipped: i + len(t.array) - start}
	return true
}

// At returns t[i], or nil. It uses no metamethods, and does not count against the script's limits.
func (t *Table) At(i int) Value { return t.get(float64(i)) }

// Each calls visit for every key and value in the table's iteration order, until visit returns false.
func (t *Table) Each(visit func(key, value Value) bool) {
	for i, v := range t.array {
		if v != nil && !visit(number(float64(i+1)), v) {
			return
		}
	}
	for _, e := range t.entries {
		if e.value != nil && !visit(e.key, e.value) {
			return
		}
	}
}

// Count returns the number of keys in t, and charges the script steps for counting them.
func (vm *VM) Count(t *Table) (n int) {
	vm.Charge((len(t.array) + len(t.entries)) / 2)
	t.Each(func(Value, Value) bool { n++; return true })
	return n
}
