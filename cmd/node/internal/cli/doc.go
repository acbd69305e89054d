// Package cli reads the program's flags alike from the command line, the environment and a settings file.
//
// The parser of NewParser reads the command line, Read finds the source that counts for each flag, and Readings.Apply stores the
// values. No message repeats a value, which may be a misplaced password.
//
//	sources, file, values  where a value comes from, and how its flag's type and placeholder decide its syntax
//	ignored, image         the warnings of values that have no effect, and the variables that the Dockerfile sets
//	reach*                 the flags with which the tools and the agent reach a cluster
//	upgrade                the readings of earlier releases, which stay in force on their data
//	usage, suggest         what to say about a wrong command line
//	advice                 what to say about a redis.conf
//	completion, template   the commands that are derived from the flags, as man is
//	flags*, secret         the groups of flags that the tools share with a node or an agent
//
// The tests that need the program's whole command line are in package main.
package cli
