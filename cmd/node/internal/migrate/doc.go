// Package migrate takes an application from Redis to a cluster, and back, without downtime. docs/internals/transfer.md#migration has the protocol.
//
// Agents and the command holdfast migrate cooperate through keys at the source, which gate.go describes. Each subcommand has a file
// of its name.
//
//	relay*     the Relay of an agent, which sends each command to the side that is the truth
//	migrator*  what the subcommands share: their claim to the migration, copying, comparing and the checks
package migrate
