// Package luav1 runs the scripts in log entries of cluster version 1.
//
// That version ran scripts on gopher-lua, and its limits count that interpreter's instructions. No other interpreter
// can tell whether a script stayed within such a limit, so this package keeps the original implementation, bugs
// included. It is frozen: any change, including one of gopher-lua's version, can change the state to which an old log
// replays. All later cluster versions use package lua.
//
// A script is compiled in compile.go and runs in run.go. Each library that Redis adds to Lua has a file of the same
// name.
package luav1
