// Package lua is a deterministic, sandboxed and metered interpreter for Redis scripts. A script can reach only
// what its caller provides; the package knows no keys or commands. The language is Lua 5.1 with Redis's error
// messages, and without coroutines.
//
// There is no bytecode. The parser compiles a script to Go closures, one per node of the syntax tree, and
// meters each node:
//
//	program.go      the cache of compiled scripts, and their "#!lua" line; flags.go has its flags
//	lexer.go        tokens
//	parser.go       blocks, variables, and the limits of nesting
//	statements.go   statements
//	expressions.go  expressions, functions and table constructors
//	operators.go    arithmetic, comparisons, "..", with their metamethods
//	fields.go       t[k], and assignments; whatever writes to a table
//	call.go         calls, and frame.go the variables of one
//
// The runtime:
//
//	vm.go           VM: one script, and the errors that it raises
//	limits.go       instructions, memory and stack depth; heap.go has what large data costs
//	value.go        values; table.go has tables, buffer.go string buffers
//	environment.go  the libraries, shared by all scripts and read-only
//
// The libraries are in base.go, string.go, format.go, pattern.go, tablelib.go and math.go. Redis adds
// cjson.go, cmsgpack.go, struct.go and bit.go. Their functions read arguments by arguments.go.
//
// A script must behave identically on every node, so nothing here depends on time, addresses or map
// iteration order.
package lua
