// Package fuzztest has what the fuzz targets of the cluster's decoders share.
package fuzztest

import (
	"bytes"
	"runtime"
	"testing"

	"holdfast/fsm"
)

// MaxBytes is the longest input that a target tries.
const MaxBytes = 64 << 10

// Bounded fails a test unless f takes memory in proportion to the length of the message that it decodes.
func Bounded(t *testing.T, data []byte, f func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > uint64(2<<20+500*len(data)) {
		t.Errorf("%d bytes were allocated for %d", allocated, len(data))
	}
}

// Call returns the command in a line, for a database.
func Call(db uint8, line string) fsm.Call { return fsm.Call{DB: db, Args: bytes.Fields([]byte(line))} }
