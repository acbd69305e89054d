package main

// setupCommands prepare a deployment.
type setupCommands struct{}
