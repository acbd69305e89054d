package rpc

import (
	"time"

	"holdfast/fsm/wire"
)

// DiskReport is the answer to Disk.
type DiskReport struct {
	Full, Stalled bool
	TypicalWrite  time.Duration // 0 if unknown
	LeaderTerm    uint64        // the term in which the node leads; 0 if it does not
}

// Encode appends the report.
func (r DiskReport) Encode(e *wire.Encoder) {
	e.Bool(r.Full)
	e.Bool(r.Stalled)
	e.Uint(uint64(r.TypicalWrite.Microseconds()))
	e.Uint(r.LeaderTerm)
}

// ReadDiskReport reads what Encode has appended.
func ReadDiskReport(d *wire.Decoder) DiskReport {
	return DiskReport{Full: d.Bool(), Stalled: d.Bool(), TypicalWrite: time.Duration(d.Uint()) * time.Microsecond, LeaderTerm: d.Uint()}
}
