// Holdfast is a Redis-compatible store, replicated with Raft. This command runs a node or an agent, and has the operators' tools.
//
// main.go lists the commands, and most have a file of their name. Begin reading at serve.go. A node's new flag goes into settings.go.
//
//	serve*        starting and stopping a node
//	agent*        starting and stopping an agent, whose halves package sidecar joins
//	settings*     the flags, and how they are read from the command line, variables and the settings file
//	credentials*  the bus's secret or certificates, and password files
//	backup*       writing an RDB file, and the scheduled backups of package backups
//	import*       importing keys from files (package transfer), backups and running servers (package keycopy)
//	sessions*     finding the web framework whose sessions a store holds, and revoking sessions
//	recover*      rebuilding a cluster from a surviving node
package main
