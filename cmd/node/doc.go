// Holdfast is a Redis-compatible store, replicated with Raft. This command runs a node or an agent, and has the operators' tools.
//
// main.go lists the commands. Begin reading at serve.go. A node's new flag goes into settings.go.
//
//	serve*             starting and stopping a node
//	agent*             starting and stopping an agent, whose halves package sidecar joins
//	check*             their starts, as far as those change nothing
//	settings*          a node's flags, and the configurations that they make
//	internal/cli       how flags are read from the command line, variables and the settings file
//	internal/local     holdfast local
//	internal/failover  holdfast drill, for which holdfast/internal/drill measures and judges
//	internal/portkind  what a tool says at the wrong kind of port
//	internal/setup     holdfast init
//	internal/install   holdfast install
//	internal/systemd   the sockets that systemd keeps while an agent restarts
//	internal/tools     the other commands, such as status, import, backup and recover
package main
