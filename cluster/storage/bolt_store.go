package storage

import (
	"fmt"
	"os"
	"runtime/debug"
	"sync/atomic"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// boltStore is a Bolt file that can be written on a full disk, and that survives a failing one.
//
// Bolt never overwrites a page that is in use, and grows its file without allocating blocks, so any write could need
// free space. boltStore therefore allocates the file far ahead of Bolt's needs.
//
// Bolt reads through a memory map, where a disk error is a fault that would end the process. boltStore turns it into an
// error. After that, or after a failed write, it refuses every call: Bolt may still hold its locks, or show a value that
// is not durable.
type boltStore struct {
	*raftboltdb.BoltStore
	path string

	allocated atomic.Int64          // how many bytes at the beginning of the file have their blocks
	failure   atomic.Pointer[error] // why the store refuses every call; nil while it works
	panicked  atomic.Bool
}

// A Bolt file has at least minBoltBytes allocated, and boltHeadroom times the size of its largest value. Bolt needs
// less than half of that: for the value, its predecessor, and the gaps that earlier and shorter values have left.
const (
	minBoltBytes = 128 << 10
	boltHeadroom = 16
)

func openBoltStore(path string) (*boltStore, error) {
	store, err := openBolt(path, nil)
	if err != nil {
		return nil, err
	}
	s := &boltStore{BoltStore: store, path: path}
	size, _ := SystemFS{}.Size(path) // an earlier release may have left holes anywhere in the file
	s.allocate(max(size, minBoltBytes))
	return s, nil
}

// allocate tries to give the first size bytes of the file their blocks. A failure is no error, because the blocks are
// not needed yet, and the next Set tries again.
func (s *boltStore) allocate(size int64) {
	if size <= s.allocated.Load() {
		return
	}
	f, err := os.OpenFile(s.path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if allocateBlocks(f, size) == nil {
		s.allocated.Store(size)
	}
}

func (s *boltStore) Set(key, value []byte) error {
	units := boltHeadroom*len(value)/minBoltBytes + 1
	s.allocate(int64(units) * minBoltBytes)
	return s.use(func() error {
		if err := s.BoltStore.Set(key, value); err != nil {
			return s.fail(fmt.Errorf("store %s in %s: %w", key, s.path, err))
		}
		return nil
	})
}

func (s *boltStore) Get(key []byte) (value []byte, err error) {
	err = s.use(func() (err error) {
		value, err = s.BoltStore.Get(key)
		return err
	})
	return value, err
}

// use calls Bolt unless the store has failed, and turns a panic or a memory fault into an error.
func (s *boltStore) use(call func() error) (err error) {
	if failure := s.failure.Load(); failure != nil {
		return *failure
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if problem := recover(); problem != nil {
			s.panicked.Store(true)
			err = s.fail(fmt.Errorf("%s cannot be read: %v", s.path, problem))
		}
	}()
	return call()
}

func (s *boltStore) fail(err error) error {
	s.failure.Store(&err)
	return err
}

// Close closes the file, except after a panic in Bolt, whose Close could then wait for its own locks forever.
func (s *boltStore) Close() error {
	if s.panicked.Load() {
		return nil
	}
	return s.BoltStore.Close()
}
