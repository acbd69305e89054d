package fsm

import (
	"encoding/binary"
	"errors"

	"holdfast/fsm/internal/rdbenc"
)

// SnapshotCheck finds out whether what is written to it is a whole snapshot, by the checksum at its end.
type SnapshotCheck struct {
	crc  uint64 // of everything before tail
	tail []byte // the last bytes: up to 8, which may be the checksum
}

func (c *SnapshotCheck) Write(p []byte) (int, error) {
	const checksum = 8
	if len(p) < checksum {
		c.tail = append(c.tail, p...)
		over := max(len(c.tail)-checksum, 0)
		c.crc = rdbenc.UpdateCRC(c.crc, c.tail[:over])
		c.tail = append(c.tail[:0], c.tail[over:]...)
		return len(p), nil
	}
	c.crc = rdbenc.UpdateCRC(rdbenc.UpdateCRC(c.crc, c.tail), p[:len(p)-checksum])
	c.tail = append(c.tail[:0], p[len(p)-checksum:]...)
	return len(p), nil
}

// Err returns why the snapshot is not whole, or nil. Call it at the end.
func (c *SnapshotCheck) Err() error {
	if len(c.tail) < 8 || binary.LittleEndian.Uint64(c.tail) != c.crc {
		return errors.New("the snapshot is truncated or corrupt: checksum mismatch")
	}
	return nil
}
