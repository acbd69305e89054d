package rpc

import (
	"time"

	"holdfast/fsm/wire"
)

// DiskReport describes the condition of a node's disk. It is the response to the Disk RPC.
type DiskReport struct {
	Full, Stalled bool
	TypicalWrite  time.Duration // typical duration of a write to the log; 0 if unknown
	LeaderTerm    uint64        // the term in which the node leads; 0 if it does not lead or its disk has stalled
}

// Encode appends the report to e, with TypicalWrite in microseconds.
func (r DiskReport) Encode(e *wire.Encoder) {
	e.Bool(r.Full)
	e.Bool(r.Stalled)
	e.Uint(uint64(r.TypicalWrite.Microseconds()))
	e.Uint(r.LeaderTerm)
}

// ReadDiskReport decodes a report that DiskReport.Encode has written.
func ReadDiskReport(d *wire.Decoder) DiskReport {
	return DiskReport{Full: d.Bool(), Stalled: d.Bool(), TypicalWrite: time.Duration(d.Uint()) * time.Microsecond, LeaderTerm: d.Uint()}
}
