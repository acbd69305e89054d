package main

import "holdfast/cmd/node/internal/setup"

// setupCommands prepare a deployment.
type setupCommands struct {
	Init setup.Command `cmd:"" help:"Write the settings, certificates and secrets for each host of a production cluster."`
}
