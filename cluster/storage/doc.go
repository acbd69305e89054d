// Package storage is a node's on-disk state: everything that Raft persists, and the node's identity. It knows nothing
// of other nodes. Start at Open in storage.go, which opens all files in order and refuses those with which a node must
// not start.
//
//	stable*     term and vote, with a checksum per value
//	log_*       the segmented write-ahead log (raft-wal), and the guards around it
//	snapshot_*  the snapshot files
//	identity*   the directory's owner and cluster version, which lock out earlier releases
//	fs*         the file system interface, which tests simulate
//
// # Damaged files
//
// Every file is verified at startup, and the effects of a crash are repaired: a torn write is truncated from the end of
// the log, an unfinished snapshot is removed, and a missing segment is added to the list. A corrupt snapshot is
// harmless if the log or a newer snapshot covers it. The records of the committed position and of the peers' positions
// only help to detect old copies of data directories, so a corrupt one is logged and ignored.
//
// Any other corruption aborts startup, because the node must not continue with less than it has acknowledged. The error
// names the file, the offset and the remedy. Two cases are indistinguishable from a torn write and go undetected:
// corruption of the log's last batch, and the loss of its newest segment. An operating system error also aborts
// startup, but is not treated as corruption and removes nothing.
package storage
