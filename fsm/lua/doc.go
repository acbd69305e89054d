// Package lua is a deterministic, sandboxed and metered interpreter for Redis scripts. A script can reach only
// what its caller provides; the package knows no keys or commands. The language is Lua 5.1 with Redis's error
// messages, and without coroutines.
//
// There is no bytecode. The parser compiles a script to Go closures, one per node of the syntax tree, and
// meters each node. A script must behave identically on every node of the cluster, so nothing here depends on time,
// addresses or map iteration order.
//
// A script goes from the cache in program.go through lexer.go and parser.go, and runs in vm.go within the bounds of limits.go.
// environment.go lists the libraries, which all scripts share and none can change. Each library has a file of its own.
package lua
