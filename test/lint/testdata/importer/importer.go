// Package importer only mentions the types of fsm that lead to its state: see TestImportingFSMIsCheap.
package importer

import "holdfast/fsm"

var (
	Builder  *fsm.Builder
	Key      *fsm.DumpedKey
	Machine  *fsm.Machine
	Replay   *fsm.Replay
	Request  *fsm.Request
	Snapshot *fsm.Snapshot
)
