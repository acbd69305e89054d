package lua

// frame is the activation record of one call of a Lua function.
type frame struct {
	vm      *VM
	locals  []Value // local variables by slot; one that an inner function captures is boxed in a *cell
	cells   []*cell // upvalues: the variables captured from enclosing functions
	varargs []Value // the extra arguments of a vararg function, which "..." yields
	results []Value
	next    *Function // the callee g of a pending tail call "return g(x)", whose arguments are in results
	site    *site     // call site of this function, or of the native function that has called it
	direct  bool      // this function was called from Lua code, and not from a native function
	caller  *frame    // the calling frame; in an unused frame, the next one in the free list VM.frames
}

// declare initializes a new local variable. If an inner function captures it, the variable gets a fresh cell.
func (f *frame) declare(v *variable, value Value) {
	if v.boxed {
		f.vm.Allocate(32)
		value = &cell{value, f.vm.loading}
	}
	f.locals[v.slot] = value
}

// assign sets the local variable in a slot, or its cell if an inner function has captured it.
func (f *frame) assign(slot int, value Value) {
	if c, ok := f.locals[slot].(*cell); ok {
		c.value = value
	} else {
		f.locals[slot] = value
	}
}
