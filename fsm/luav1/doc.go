// Package luav1 runs the scripts in log entries of cluster version 1.
//
// That version ran scripts on gopher-lua, and its limits count that interpreter's instructions. No other interpreter
// can tell on which side of a limit a script ended, so this package keeps the original, defects included. It is frozen:
// any change, also of the version of gopher-lua, can change what an old log replays to. Every later version uses
// package lua.
//
// A script is compiled in compile.go and runs in run.go. Each library that Redis adds to Lua has a file of its name.
package luav1
