// Package storage is what a node keeps on its disk: everything that raft stores, and the node's
// identity. It knows nothing of other nodes. Begin reading in storage.go: Open opens all files in
// the right order, and says what makes a node refuse to start.
//
// Term and vote:
//
//	stable.go           what a node must not forget, each value with a checksum
//	bolt_check.go       finds damage in a Bolt file
//
// The write-ahead log (raft-wal), which consists of segments:
//
//	log_files.go        creates a segment's file in advance
//	log_writes.go       writes zeros ahead of short entries, for faster fsyncs
//	log_segments.go     the format of a segment; tells damage from an interrupted write
//	log_list.go         the list of segments
//	log_rotation.go     adds a segment that is missing from the list after a crash
//	log_tail.go         the last segment; gives memory back when it is full
//	log_cache.go        keeps the newest entries in memory
//	log_late_sync.go    the leader's fsync runs while it sends the entry
//	log_sizes.go        how many entries fit into so many bytes
//	log_long.go         keeps the long entries that raft reads out of the memory
//
// Snapshots:
//
//	snapshot_store.go   writes a snapshot in small parts, and opens it
//	snapshot_files.go   the format of a snapshot's files; finds damaged ones, and removes them if it can
//
// The rest:
//
//	identity.go         whose data directory it is: node.json
//	recovery.go         new files for a node that is left of a lost cluster
//	health.go           whether the disk is full, has stalled, or is slow
//	fs.go               the file system; tests replace it by a simulated one
//	fs_direct_linux.go  writes the log past the page cache
//	fs_buffers_linux.go the memory for these writes
//
// # Damaged files
//
// All files are read at the start. What a crash can leave is repaired: the remains of an
// interrupted write are cut off the end of the log, an unfinished snapshot is removed, and a
// missing segment is added to the list. A damaged snapshot does no harm if the log or a newer
// snapshot has everything in it.
//
// Any other damage stops the start. The error names the file, where it is damaged, and what to do:
// the node must not continue with less than it has acknowledged. Two cases look like an interrupted
// write and are not noticed: damage to the last batch of the log, and the loss of its newest
// segment.
package storage
