// Package backups makes a cluster's scheduled backups, archives its Raft log, and restores a state from both. The
// comment on the type archiver explains the log archive; see also docs/internals/transfer.md#backups.
//
// Writing begins in schedule.go, which every node runs; the files term*.go hold the work of the leader. Restoring
// begins in restore.go, which chooses and loads a backup before replay.go applies the archived entries. Both directions
// use catalog.go to learn how the files of a destination fit together, and name.go defines the names of those files.
package backups
