package main

import (
	"holdfast/cmd/node/internal/failover"
	"holdfast/cmd/node/internal/local"
)

// tryCommands run and test a cluster.
type tryCommands struct {
	Local local.Command    `cmd:"" help:"Run three nodes on this machine, and kill, freeze or restart them."`
	Drill failover.Command `cmd:"" help:"Test failover, on a cluster of its own or on a deployed one."`
}
