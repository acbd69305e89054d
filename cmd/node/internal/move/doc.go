// Package move takes an application from Redis to a cluster without downtime. docs/internals/agents.md has the protocol.
//
//	gate.go            the keys at the source through which agents and the command cooperate
//
// In an agent, a Relay sends commands to the source until the switch:
//
//	relay.go           where a command goes, and what an agent does about a hold
//	relay_conn.go      connections to the source
//	relay_commands.go  a group of requests as one transaction, with its marks; WATCH
//	relay_upstream.go  the relay as resp sees it; blocking commands
//	relay_pubsub.go    subscriptions at the source
//
// In holdfast migrate, a Mover copies and switches:
//
//	mover.go           start, switch and abort
//	mover_cluster.go   the cluster's record of the move
//	mover_source.go    the gate and the marks
//	mover_copy.go      copying, and the search for writes without an agent
package move
