package lua

import (
	"fmt"
	"math"
)

// The fixed limits of a script. Limits count operations (steps) and bytes instead of time, so that every node stops a
// script at the same point.
//
// The limits, and the steps and bytes that each operation is charged against them, determine the outcome of entries
// that are already in a log. Changing either takes a new cluster version, with the old values kept for earlier entries:
// see docs/internals/formats.md#cluster-versions.
const (
	// maxSteps and maxMemory (in bytes) apply unless SetLimits is called. That is the case at cluster version 2, at
	// later versions until the configurable limits are in force, and while a function library is loaded to register its
	// functions.
	maxSteps  = 30_000_000
	maxMemory = 48 << 20

	// maxLevels bounds a script's use of Go's stack, in estimated Go stack frames: see VM.enter.
	maxLevels = 200_000

	// parseBytes is the memory charged per byte of source that a script compiles at run time. It is high enough to
	// cover sources that compile to unusually much memory.
	parseBytes = 100
)

// Limits holds the step and memory budgets of one run of a script, and says whether the additional step costs of
// cluster version 4 apply.
type Limits struct {
	// Steps is the most steps that the script may take; errors call them instructions. A step is the evaluation of one
	// node of the syntax tree, at most about 7 ns. Slower operations are charged as several steps.
	Steps int

	// Memory bounds the total bytes that the script allocates, whether or not it still uses them, minus those passed to
	// VM.Free: outgrown buffers, and the arguments and encoded reply of each redis.call. Other garbage, such as
	// temporary strings, stays charged.
	Memory int

	// StepsSetting and MemorySetting name the settings from which Steps and Memory come, for the text of a LimitError.
	StepsSetting, MemorySetting string

	// Supplements enables the additional step costs that cluster version 4 introduced: see VM.Supplement.
	Supplements bool
}

// SetLimits replaces the fixed limits with l, and enables the accounting of cluster version 3: see Surcharge and Free.
// It must be called before anything is charged.
func (vm *VM) SetLimits(l Limits) {
	vm.limits = l
	vm.steps, vm.memory = l.Steps, l.Memory
	vm.surcharges = true
	if l.Supplements {
		vm.cacheThreshold = l.Memory - cachedBytes
	}
}

// LimitError describes the limit that a script has exceeded. VM.Charge and VM.Allocate panic with it, and no pcall
// catches it. The caller of VM.Run must recover the panic and undo what the script has changed.
type LimitError string

func (e LimitError) Error() string { return "Script exceeded the limit of " + string(e) }

// Charge subtracts steps from the script's budget, and panics with a LimitError if the budget is exceeded.
func (vm *VM) Charge(steps int) {
	vm.steps -= steps
	if vm.steps < 0 {
		vm.exceeded()
	}
}

// Surcharge subtracts steps from the script's budget like Charge, for the costs that cluster version 3 added to those
// of version 2. It has no effect unless SetLimits was called.
func (vm *VM) Surcharge(steps int) {
	if vm.surcharges {
		vm.Charge(steps)
	}
}

// Supplement subtracts steps from the script's budget like Charge, for the costs that cluster version 4 added to those
// of version 3. It has no effect unless Limits.Supplements is set.
func (vm *VM) Supplement(steps int) {
	if vm.limits.Supplements {
		vm.Charge(steps)
	}
}

// Supplements reports whether the additional step costs of cluster version 4 apply, so that VM.Supplement has an
// effect.
func (vm *VM) Supplements() bool { return vm.limits.Supplements }

// ChargeCopies subtracts steps from the script's budget for a string of the given length in bytes that is about to be
// copied without preemption, which can stall the whole node: see package pieces. The first 16 MiB cost no steps, and a
// string of about 80 MB uses up the default step limit. It applies from cluster version 4 on.
func (vm *VM) ChargeCopies(bytes int) {
	const harmless = 16 << 20
	vm.Supplement(4 * max(0, bytes-harmless))
}

// chargeMagnitude subtracts extra steps from the script's budget if the operand f is so small or so large that an
// intermediate result may be subnormal. Intel's processors handle subnormal numbers in microcode, at more than a
// hundred cycles each. It applies from cluster version 4 on.
func (vm *VM) chargeMagnitude(f float64) {
	const least, most = 0x1p-160, 0x1p160 // within these bounds, even the cube of a quotient of two numbers is not subnormal
	f = math.Abs(f)
	if f < least && f != 0 || f > most && f <= math.MaxFloat64 {
		vm.Supplement(200)
	}
}

// Work returns the number of steps (instructions) charged so far.
func (vm *VM) Work() int { return vm.limits.Steps - vm.steps }

// Allocate charges for a new object of the given size: its bytes against the memory limit, and steps for filling and
// garbage-collecting them. It panics with a LimitError if a limit is exceeded, and must be called before the memory is
// allocated.
func (vm *VM) Allocate(bytes int) {
	vm.made += min(bytes, 1)
	vm.enlarge(bytes)
}

// enlarge is like Allocate, for the growth of an existing object: it charges the bytes, but does not count a new
// object.
func (vm *VM) enlarge(bytes int) {
	vm.memory -= bytes
	if vm.memory < 0 || bytes < 0 {
		vm.memory = -1
		vm.exceeded()
	}
	vm.Charge(bytes / 16)
	vm.Surcharge(bytes / 16)
	vm.chargeCollection(bytes)
}

// Free returns bytes that are known to be garbage to the script's memory budget; a negative number takes from the
// budget instead. It has no effect unless SetLimits was called.
func (vm *VM) Free(bytes int) {
	if vm.surcharges {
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
