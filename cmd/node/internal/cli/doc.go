// Package cli reads the flags of holdfast in the same way from the command line, the environment and a settings file.
// It builds on the parser kong.
//
// The parser from NewParser reads the command line, Read picks the source with the highest precedence for each flag,
// and Readings.Apply stores the values. No error message repeats an invalid value, which may be a misplaced password.
//
//	sources, file*, values  where a value comes from, and how its flag's type and placeholder decide its syntax
//	ignored, image          warnings about values that have no effect, and the variables that the Dockerfile sets
//	cluster_flags*          the flags with which the tools and the agent connect to a cluster
//	upgrade                 the parsing rules of earlier releases, which stay in force on data that they wrote
//	usage, suggest          error messages for an invalid command line
//	advice                  error messages for the directives of a redis.conf
//	completion, template    the subcommands that are generated from the flags; man generates the man page
//	flags*, secret          the groups of flags that the tools share with a node or an agent
//
// The tests that need the binary's whole command line are in package main.
package cli
