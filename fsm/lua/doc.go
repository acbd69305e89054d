// Package lua is a deterministic, sandboxed and metered interpreter for Redis scripts. A script can reach only what its
// caller provides; the package knows no keys or commands. The language is Lua 5.1 with Redis's error messages, and
// without coroutines.
//
// There is no bytecode. The parser compiles a script to Go closures, one per node of the syntax tree. A script goes
// from the cache in program.go through lexer.go and parser.go, and runs in vm.go within the bounds of limits.go.
// environment.go lists the libraries, each of which has a file of its own.
//
// # Determinism and limits
//
// Every node of the cluster runs a script when it applies the log entry, and again when it replays the log. All runs
// must give the same result, and must finish. A timeout would stop each run at a different point, so the interpreter
// counts steps and bytes instead of measuring time. These rules hold:
//
//  1. Nothing depends on time, addresses or map order. Tables iterate in a defined order, tostring shows no address,
//     os.clock is derived from the step count, and the host seeds math.random. From cluster version 7 on, no result
//     depends on the architecture either: see VM.UsePortableMath. Otherwise the nodes would store different data.
//  2. No run affects another. Each gets a new VM, and the shared Environment is read-only. Otherwise a node that was
//     restored from a snapshot would lack what earlier scripts had left behind.
//  3. All work is charged in steps. Entering a block charges one step per syntax node in it, and an operation whose
//     time depends on its data calls VM.Charge in proportion. An uncharged operation would let a script block every
//     node for far longer than its limit suggests.
//  4. Memory is charged with VM.Allocate before it is allocated, and VM.enter bounds the use of Go's stack. A Go
//     process cannot recover from running out of either, so the script would kill every node, and again on each replay.
//  5. A charge depends only on what the script does. Even garbage collection and cache misses are charged by a model
//     (heap.go). With a measured cost, a script near a limit would finish on one node and fail on another.
//  6. Exceeding a limit panics with a LimitError, which pcall cannot catch, or a script could keep running. The host
//     must recover the panic and roll back the script's writes.
//  7. Charges and fixed limits change only with the cluster version, or an old log would replay differently. VM.Charge
//     counts from version 2 on, VM.Surcharge from version 3, and VM.Supplement from version 4. Version 7 adds
//     portableSteps.
//
// TestEnvironmentNeverChanges, TestLimitsBoundTime and TestLimitsBoundStack guard these rules. The comment on scriptRun
// in package fsm explains the host's part: the cost of commands, and the rollback. See
// docs/internals/keyspace.md#scripts.
package lua
