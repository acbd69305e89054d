package storage

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// WriteTimer measures the disk while the log is idle, by overwriting one block of a scratch file as the log does with
// its preallocated segments. The file has no name, so it vanishes with the process. A WriteTimer is not safe for concurrent
// use.
type WriteTimer struct {
	storage *Storage
	file    File // nil until the first measurement
}

// NewWriteTimer returns a WriteTimer for the data directory's disk. The caller must close it.
func (s *Storage) NewWriteTimer() *WriteTimer { return &WriteTimer{storage: s} }

// Time returns how long a small durable write takes, or 0 if the disk is unfit or the write fails. It leaves it to the log
// to report such a disk.
func (t *WriteTimer) Time() time.Duration {
	if t.storage.health.Unfit() != nil || t.file == nil && t.open() != nil {
		return 0
	}
	began := time.Now()
	if t.write() != nil {
		return 0
	}
	return time.Since(began)
}

// open creates the file, and allocates its block.
func (t *WriteTimer) open() (err error) {
	path := filepath.Join(t.storage.dir, "timer.wal")
	file, err := t.storage.fs.Open(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	t.file = file
	return errors.Join(t.storage.fs.Remove(path), t.write())
}

func (t *WriteTimer) write() error {
	if _, err := t.file.WriteAt(make([]byte, 4096), 0); err != nil {
		return err
	}
	return t.file.Datasync()
}

// Close releases the file.
func (t *WriteTimer) Close() {
	if t.file != nil {
		t.file.Close()
	}
}
