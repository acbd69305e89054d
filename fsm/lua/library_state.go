package lua

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/zeebo/xxh3"
)

// This file lets the host find out whether a function keeps state in its library: in the variables and tables that the
// library's top-level code has created, and in whatever is stored there later.

// WroteLibrary reports whether anything has been assigned to a variable or a table of the library since Load.
func (vm *VM) WroteLibrary() bool { return vm.wroteLibrary }

// StepsLeft returns how many steps the script may still take.
func (vm *VM) StepsLeft() int { return vm.steps }

// Compared returns the string constants that the program compares with == or ~=, in the order of its source.
func (p *Program) Compared() []string { return p.main.compared }

func (p *parser) noteCompared(operands ...expression) {
	for _, e := range operands {
		if text, ok := e.value.(string); ok && p.env.loading != nil {
			p.compared = append(p.compared, text)
		}
	}
}

// Steps for visiting an object, and for visiting or copying one of its values.
const (
	objectSteps = 30
	valueSteps  = 4
)

// walk visits the tables, functions and variables that some functions can reach, breadth first, and hashes them.
type walk struct {
	vm      *VM
	objects []any          // each *Table, *Function and *cell, in the order in which the walk has met them
	numbers map[any]uint64 // the position of each object in objects
	hashed  []byte
}

func (vm *VM) walk(roots []*Function) *walk {
	w := &walk{vm: vm, numbers: map[any]uint64{}}
	for _, root := range roots {
		w.value(root)
	}
	for i := 0; i < len(w.objects); i++ {
		w.enter(w.objects[i])
	}
	return w
}

// enter visits the values that an object holds.
func (w *walk) enter(object any) {
	switch o := object.(type) {
	case *cell:
		w.value(o.value)
	case *Function:
		if o.code != nil {
			w.hash('f', uint64(o.code.number))
		}
		for _, c := range o.cells {
			w.value(c)
		}
	case *Table:
		if o.readOnly {
			break
		}
		w.vm.Charge(len(o.array) + len(o.entries))
		o.Each(func(key, value Value) bool {
			w.value(key)
			w.value(value)
			return true
		})
		if o.meta != nil {
			w.value(o.meta)
		}
	}
	w.hash('.', 0)
}

// value hashes a value. An object is hashed by its number in the walk, so equal structures have equal hashes.
func (w *walk) value(v any) {
	w.vm.Charge(valueSteps)
	switch v := v.(type) {
	case float64:
		w.hash('n', math.Float64bits(v))
	case string:
		w.vm.Charge(len(v) / 32)
		w.hash('s', xxh3.HashString(v))
	case *Table, *Function, *cell:
		number, met := w.numbers[v]
		if !met {
			w.vm.Charge(objectSteps)
			number = uint64(len(w.objects))
			w.numbers[v], w.objects = number, append(w.objects, v)
		}
		w.hash('o', number)
	default:
		w.hash('c', xxh3.HashString(displayString(v)))
	}
}

func (w *walk) hash(kind byte, bits uint64) {
	const piece = 1 << 10
	w.hashed = binary.LittleEndian.AppendUint64(append(w.hashed, kind), bits)
	if len(w.hashed) >= piece {
		w.hashed = binary.LittleEndian.AppendUint64(w.hashed[:0], xxh3.Hash(w.hashed))
	}
}

// Digest returns a hash of everything that some functions can reach, and charges the script for computing it. Two loads
// of one library have the same digests until a call changes one of them.
func (vm *VM) Digest(roots ...*Function) uint64 { return xxh3.Hash(vm.walk(roots).hashed) }

// State is a copy of everything that some functions can reach and change.
type State struct {
	Digest uint64 // as VM.Digest returns it

	tables []savedTable
	cells  []savedCell
	json   jsonSettings
	values int // the number of values in tables and cells
}

type savedTable struct {
	table *Table
	copy  Table
}

type savedCell struct {
	cell  *cell
	value Value
}

// Save copies the state of some functions, and the VM's settings of cjson. It charges the script for the copy.
func (vm *VM) Save(roots []*Function) *State {
	w := vm.walk(roots)
	s := &State{Digest: xxh3.Hash(w.hashed), json: *vm.jsonSettings()}
	for _, object := range w.objects {
		switch o := object.(type) {
		case *cell:
			vm.Allocate(32)
			s.cells = append(s.cells, savedCell{o, o.value})
			s.values++
		case *Table:
			if !o.readOnly {
				vm.Allocate(tableBytes + elementBytes*len(o.array) + entryBytes*len(o.entries))
				s.tables = append(s.tables, savedTable{o, o.clone()})
				s.values += objectSteps/valueSteps + len(o.array) + 2*len(o.entries)
			}
		}
	}
	return s
}

func (t *Table) clone() Table {
	c := *t
	c.array, c.entries, c.index = slices.Clone(t.array), slices.Clone(t.entries), maps.Clone(t.index)
	return c
}

// Restore returns the saved functions to their saved state, for a call in this VM, which it charges for that.
func (vm *VM) Restore(s *State) {
	vm.Charge(valueSteps * s.values)
	for _, saved := range s.tables {
		*saved.table = saved.copy.clone()
	}
	for _, saved := range s.cells {
		saved.cell.value = saved.value
	}
	vm.json = new(s.json)
}

// Handlers returns the string keys under which the saved tables hold functions.
func (s *State) Handlers() (names []string) {
	for _, saved := range s.tables {
		for _, e := range saved.copy.entries {
			name, isName := e.key.(string)
			if _, isFunction := e.value.(*Function); isName && isFunction {
				names = append(names, name)
			}
		}
	}
	return names
}
