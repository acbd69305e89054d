package lua

import "holdfast/fsm/internal/pieces"

var tableLibrary = map[string]Value{
	"concat":   tableConcat,
	"foreach":  tableForeach,
	"foreachi": tableForeachIndex,
	"getn":     func(vm *VM, args []Value) []Value { return vm.one(number(float64(len(vm.tableArg(args, 1).array)))) },
	"insert":   tableInsert,
	"maxn":     tableMaxN,
	"remove":   tableRemove,
	"setn":     func(vm *VM, args []Value) []Value { vm.tableArg(args, 1); vm.Fail("'setn' is obsolete"); return nil },
	"sort":     tableSort,
}

func tableConcat(vm *VM, args []Value) []Value {
	separator := ""
	if argument(args, 2) != nil { // as in Lua, an invalid separator is reported before an invalid table
		separator = vm.stringArg(args, 2)
	}
	t := vm.tableArg(args, 1)
	first, last := vm.optionalInt(args, 3, 1), vm.optionalInt(args, 4, len(t.array))
	count := max(0, min(last-first+1, len(t.array)))
	vm.Allocate(16 * count)
	parts := make([]string, 0, count)
	for i := first; i <= last; i++ {
		v := vm.element(t, i)
		text, ok := vm.text(v)
		if !ok {
			vm.Fail("invalid value (%s) at index %d in table for 'concat'", typeName(v), i)
		}
		vm.Charge(5)
		vm.Allocate(16 + len(text) + len(separator))
		parts = append(parts, text)
	}
	return vm.one(pieces.Join(parts, separator))
}

// tableForeach implements table.foreach: it calls a function with each key and value, until the function returns a
// non-nil result.
func tableForeach(vm *VM, args []Value) []Value {
	t, f := vm.tableArg(args, 1), vm.functionArg(args, 2)
	for p := (position{}); ; {
		vm.nextEntry(t, &p)
		if p.key == nil {
			return nil
		}
		if result := first(vm.call(f, []Value{p.key, p.value}, nil)); result != nil {
			return vm.one(result)
		}
	}
}

func tableForeachIndex(vm *VM, args []Value) []Value {
	t, f := vm.tableArg(args, 1), vm.functionArg(args, 2)
	for i := 1; i <= len(t.array); i++ {
		if result := first(vm.call(f, []Value{number(float64(i)), t.get(float64(i))}, nil)); result != nil {
			return vm.one(result)
		}
	}
	return nil
}

func tableMaxN(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	vm.Charge(len(t.entries) / 2)
	highest := float64(len(t.array))
	for _, e := range t.entries {
		if k, ok := e.key.(float64); ok && e.value != nil {
			highest = max(highest, k)
		}
	}
	return vm.one(number(highest))
}

func tableInsert(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	n := len(t.array)
	switch len(args) {
	case 2:
		vm.set(t, float64(n+1), args[1], nil)
		return nil
	case 3:
	default:
		vm.Fail("wrong number of arguments to 'insert'")
	}
	at, value := vm.intArg(args, 2), args[2]
	if at >= 1 && at <= n {
		vm.set(t, float64(n+1), t.array[n-1], nil)
		vm.Charge((n - at) / 5)
		vm.Surcharge((n - at) / 3)
		copy(t.array[at:n], t.array[at-1:n-1])
	} else {
		for i := n + 1; i > at; i-- { // a position outside the array: shift element by element, as Lua does
			vm.Charge(10)
			vm.set(t, float64(i), t.get(float64(i-1)), nil)
		}
	}
	vm.set(t, float64(at), value, nil)
	return nil
}

func tableRemove(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	n := len(t.array)
	at := vm.optionalInt(args, 2, n)
	if at < 1 || at > n {
		return nil
	}
	vm.checkWritable(t, nil)
	value := t.array[at-1]
	vm.Charge((n - at) / 5)
	vm.Surcharge((n - at) / 3)
	copy(t.array[at-1:], t.array[at:])
	vm.set(t, float64(n), nil, nil)
	return vm.one(value)
}

// sorter implements table.sort with exactly the algorithm of Lua 5.1, so that even an inconsistent comparison function
// gives the same result on every node, and as in Redis.
type sorter struct {
	vm   *VM
	list []Value
	less Value   // the script's comparison function; nil to compare with "<"
	args []Value // reused buffer for the two arguments of less
}

func tableSort(vm *VM, args []Value) []Value {
	t := vm.tableArg(args, 1)
	s := &sorter{vm: vm, list: t.array, args: make([]Value, 2)}
	if argument(args, 2) != nil {
		s.less = vm.functionArg(args, 2)
	}
	if len(s.list) > 1 {
		vm.checkWritable(t, nil)
		s.sort(1, len(s.list))
		t.trim()
	}
	return nil
}

// at returns the element at the one-based index i, or nil if i is out of range.
func (s *sorter) at(i int) Value {
	if i < 1 || i > len(s.list) {
		return nil
	}
	return s.list[i-1]
}

func (s *sorter) swap(i, j int) { s.list[i-1], s.list[j-1] = s.list[j-1], s.list[i-1] }

func (s *sorter) isLess(a, b Value) bool {
	s.vm.Charge(5)
	if len(s.list) > cachedEntries && isString(a) {
		// Deduct more from the script's instruction budget in a long list, whose strings miss the processor's cache.
		s.vm.Supplement(8)
	}
	if s.less == nil {
		return s.vm.less(a, b, nil)
	}
	s.args[0], s.args[1] = a, b
	return isTruthy(first(s.vm.call(s.less, s.args, nil)))
}

// sort sorts the elements from low to high, inclusive, with quicksort. The pivot is the median of the first, the middle
// and the last element.
func (s *sorter) sort(low, high int) {
	for low < high {
		if s.isLess(s.at(high), s.at(low)) {
			s.swap(low, high)
		}
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if s.isLess(s.at(middle), s.at(low)) {
			s.swap(middle, low)
		} else if s.isLess(s.at(high), s.at(middle)) {
			s.swap(middle, high)
		}
		if high-low == 2 {
			return
		}
		pivot := s.at(middle)
		s.swap(middle, high-1)
		i := s.partition(pivot, low, high)
		s.swap(high-1, i)
		if i-low < high-i { // recurse into the smaller part only, to bound the depth of the stack
			s.sort(low, i-1)
			low = i + 1
		} else {
			s.sort(i+1, high)
			high = i - 1
		}
	}
}

// partition moves the elements between low and high that are less than pivot to the left, and returns the index at
// which the other elements begin.
func (s *sorter) partition(pivot Value, low, high int) int {
	i, j := low, high-1
	for {
		for i++; s.isLess(s.at(i), pivot); i++ {
			if i > high {
				s.vm.Fail("invalid order function for sorting")
			}
		}
		for j--; s.isLess(pivot, s.at(j)); j-- {
			if j < low {
				s.vm.Fail("invalid order function for sorting")
			}
		}
		if i > high {
			s.vm.Fail("invalid order function for sorting")
		}
		if j < i {
			return i
		}
		s.swap(i, j)
	}
}
