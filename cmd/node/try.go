package main

// tryCommands run and test a cluster.
type tryCommands struct{}
