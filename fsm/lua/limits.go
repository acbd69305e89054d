package lua

import (
	"fmt"
	"math"
)

// The limits of a script count what it does instead of time, so that every node stops it at the same place.
//
// A limit, and what anything is charged, decide the outcome of entries that are already in a log. Changing either
// takes a new cluster version, with the old values kept for earlier entries: see docs/internals/formats.md#cluster-versions.
const (
	// maxSteps and maxMemory hold unless SetLimits is called: at cluster version 2, and while a library is registered.
	maxSteps  = 30_000_000
	maxMemory = 48 << 20

	// maxLevels bounds the use of Go's stack, see VM.enter.
	maxLevels = 200_000

	// parseBytes is the memory of a compiled script for each byte of its source, in bad cases.
	parseBytes = 100
)

// Limits bound one run.
type Limits struct {
	// Steps is the largest number of steps. A step is the evaluation of one node of the syntax tree: at most about
	// 7 ns. Whatever takes longer is charged as several.
	Steps int

	// Memory bounds the bytes that a script allocates, whether it still uses them or not, less those passed to Free.
	Memory int

	// The settings behind the two, for errors.
	StepsSetting, MemorySetting string

	// Supplements selects the charges of cluster version 4: see VM.Supplement.
	Supplements bool
}

// SetLimits replaces the fixed limits, and selects the charges of cluster version 3: see Surcharge and Free. It must be
// called before anything is charged.
func (vm *VM) SetLimits(l Limits) {
	vm.limits = l
	vm.steps, vm.memory = l.Steps, l.Memory
	vm.exact = true
	if l.Supplements {
		vm.crowded = l.Memory - cachedBytes
	}
}

// LimitError is the limit that a script has exceeded. Charge and Allocate panic with it, and no
// pcall catches it. The caller of VM.Run must recover the panic and undo what the script has changed.
type LimitError string

func (e LimitError) Error() string { return "Script exceeded the limit of " + string(e) }

// Charge counts steps, and ends the script if there are too many.
func (vm *VM) Charge(steps int) {
	vm.steps -= steps
	if vm.steps < 0 {
		vm.exceeded()
	}
}

// Surcharge is Charge for what cluster version 2 undercharges. It counts only after SetLimits.
func (vm *VM) Surcharge(steps int) {
	if vm.exact {
		vm.Charge(steps)
	}
}

// Supplement is Charge for what cluster version 3 undercharges. It counts only with Limits.Supplements.
func (vm *VM) Supplement(steps int) {
	if vm.limits.Supplements {
		vm.Charge(steps)
	}
}

// Supplements reports whether Supplement counts.
func (vm *VM) Supplements() bool { return vm.limits.Supplements }

// ChargeCopies is Supplement for a text that is about to be copied in one piece, during which the node may stand still: see
// package pieces. The default limit admits no more than 80 MB that way.
func (vm *VM) ChargeCopies(bytes int) {
	const harmless = 16 << 20
	vm.Supplement(4 * max(0, bytes-harmless))
}

// chargeMagnitude is Supplement for computing with a number so small or so large that a step of the computation may be
// subnormal. Intel's processors handle those in microcode, at more than a hundred cycles for each.
func (vm *VM) chargeMagnitude(f float64) {
	const least, most = 0x1p-160, 0x1p160 // even the cube of their quotient is normal
	f = math.Abs(f)
	if f < least && f != 0 || f > most && f <= math.MaxFloat64 {
		vm.Supplement(200)
	}
}

// Work returns the number of instructions so far.
func (vm *VM) Work() int { return vm.limits.Steps - vm.steps }

// Allocate counts bytes of memory, and the time that it takes to fill and to collect them. It ends
// the script if there are too many. It must be called before memory is allocated.
func (vm *VM) Allocate(bytes int) {
	vm.made += min(bytes, 1)
	vm.enlarge(bytes)
}

// enlarge is Allocate for a part of an object that is counted already.
func (vm *VM) enlarge(bytes int) {
	vm.memory -= bytes
	if vm.memory < 0 || bytes < 0 {
		vm.memory = -1
		vm.exceeded()
	}
	vm.Charge(bytes / 16)
	vm.Surcharge(bytes / 16)
	vm.collect(bytes)
}

// Free takes back bytes that are known to be garbage; a negative number adds to those in use. It counts only after
// SetLimits.
func (vm *VM) Free(bytes int) {
	if vm.exact {
		vm.memory += bytes
		vm.Allocate(0)
	}
}

// MemoryLeft returns how many bytes the script may still allocate.
func (vm *VM) MemoryLeft() int { return vm.memory }

func (vm *VM) exceeded() {
	limit, setting := fmt.Sprintf("%d instructions", vm.limits.Steps), vm.limits.StepsSetting
	if vm.memory < 0 {
		limit, setting = fmt.Sprintf("%d bytes of memory", vm.limits.Memory), vm.limits.MemorySetting
	}
	if setting != "" {
		limit += " (" + setting + ")"
	}
	panic(LimitError(limit))
}
