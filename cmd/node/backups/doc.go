// Package backups makes a cluster's scheduled backups and the archive of its log, and restores a state from them.
// docs/internals/transfer.md#backups explains the design.
//
// Writing begins in schedule.go, which every node runs, and the files term* have what only a leader does. Reading begins in
// restore.go, which chooses a backup and loads it before replay.go applies the archive. Both directions learn from catalog.go how the
// files of a destination fit together.
package backups
