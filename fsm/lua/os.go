package lua

// osLibrary holds the library "os", which has only os.clock, as in Redis 7.4.
var osLibrary = map[string]Value{"clock": osClock}

// osClock implements os.clock, the script's run time in seconds. Every node must get the same value, so it is computed
// from the steps charged so far, at 10 ns each.
func osClock(vm *VM, _ []Value) []Value {
	const stepSeconds = 10e-9
	return vm.Results(float64(vm.Work()) * stepSeconds)
}
