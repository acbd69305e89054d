package fsm

import (
	"encoding/binary"
	"errors"

	"holdfast/fsm/internal/rdbenc"
)

// SnapshotCheck is an io.Writer that verifies a snapshot file against the checksum at the file's end.
type SnapshotCheck struct {
	crc  uint64 // CRC-64 of all bytes written, except those still held in the field tail
	tail []byte // the last bytes written, up to 8, which may turn out to be the checksum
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

// Err returns an error if the snapshot is truncated or corrupt. Call it after writing the whole file.
func (c *SnapshotCheck) Err() error {
	if len(c.tail) < 8 || binary.LittleEndian.Uint64(c.tail) != c.crc {
		return errors.New("the snapshot is truncated or corrupt: checksum mismatch")
	}
	return nil
}
