//go:build long && unix

package crc_test

import (
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"holdfast/fsm"
	"holdfast/fsm/crc"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/paired"
)

// raftChecksum is the second checksum of a snapshot, which a node keeps beside the file.
type raftChecksum struct{ sum uint64 }

var ecma = crc.MakeTable(crc64.ECMA)

func (c *raftChecksum) Write(p []byte) (int, error) {
	c.sum = ecma.Update(c.sum, p)
	return len(p), nil
}

// BenchmarkSnapshot writes a snapshot of sessions to a file and loads it, with and without the assembly path. Times are per key.
func BenchmarkSnapshot(b *testing.B) {
	if !*crc.CanFold {
		b.Skip("the processor has no carry-less multiplication")
	}
	defer func() { *crc.CanFold = true }()
	const keys = 200_000
	m := conversation.NewMachine()
	dice, session := rand.NewChaCha8([32]byte{}), make([]byte, 300)
	for i := range keys {
		dice.Read(session)
		m.Run(0, []string{"SET", fmt.Sprintf("session:%032d", i), string(session), "EX", "3600"})
	}
	file, err := os.Create(filepath.Join(b.TempDir(), "state.bin"))
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	write := func() error {
		emptied := file.Truncate(0)
		_, err := m.Snapshot().WriteTo(io.MultiWriter(io.NewOffsetWriter(file, 0), new(raftChecksum)))
		return errors.Join(emptied, err, file.Sync())
	}
	load := func() error {
		return fsm.New().Restore(io.TeeReader(io.NewSectionReader(file, 0, 1<<40), new(raftChecksum)))
	}
	if err := write(); err != nil {
		b.Fatal(err)
	}
	for name, work := range map[string]func() error{"write": write, "load": load} {
		b.Run(name, func(b *testing.B) {
			paired.Compare(b, keys, func(tuned bool) func() {
				*crc.CanFold = tuned
				runtime.GC()
				return func() {
					if err := work(); err != nil {
						b.Fatal(err)
					}
				}
			})
		})
	}
}
