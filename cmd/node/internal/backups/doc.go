// Package backups makes a cluster's scheduled backups, and finds the one that a new cluster starts from.
//
//	schedule.go  when the leader makes one, and when it counts
//	record.go    the outcome, which the cluster replicates
//	restore.go   loads the latest one, or a named one
//	name.go      what a backup's name says, and retention
//	archive.go   writes and reads one backup; encryption
//	store*.go    a directory or an S3 bucket
package backups
