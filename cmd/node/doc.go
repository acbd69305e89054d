// Holdfast is a Redis-compatible store, replicated with Raft. This command runs a node or an agent, and contains the
// operator's tools.
//
// main.go lists the subcommands. Begin reading at serve.go. A new flag for nodes goes into settings.go.
//
//	serve*             starting and stopping a node
//	agent*             starting and stopping an agent; package sidecar joins its client side to its node side
//	check*             holdfast check, a dry run of the start of a node or an agent
//	settings*          a node's flags, and the configurations built from them
//	listeners*         opening the client, Sentinel and HTTP ports
//	internal/cli       how flags are read from the command line, environment variables and the settings file
//	internal/local     holdfast local
//	internal/failover  holdfast drill, whose results holdfast/internal/drill measures and evaluates
//	internal/portkind  a tool's error message when an address names the wrong kind of port
//	internal/setup     holdfast init
//	internal/install   holdfast install
//	internal/systemd   the sockets that systemd keeps while an agent restarts
//	internal/tools     the other subcommands, such as status, import, backup and recover
package main
