package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cmd/node/backups/store"
)

// memoryStore is a destination that is fast enough for a month, and has a lock and faults.
type memoryStore struct {
	lock time.Duration // for which a file can be neither removed nor replaced

	mu    sync.Mutex
	dice  *rand.Rand
	names []string // sorted
	files map[string]storedFile
	past  map[string]storedFile // the removed ones but the log's
	fault storeFault
}

type storedFile struct {
	data []byte
	at   time.Time
	cut  bool
	gone time.Time // when it was removed
}

type storeFault int

const (
	working        storeFault = iota
	down                      // every request fails
	refusesBackups            // the small files still arrive
	cutsBackups               // and reports success
	flaky                     // requests fail at random: an upload leaves a partial file, or arrives all the same
)

var (
	errStore  = errors.New("the store has a fault")
	errLocked = errors.New("the file is locked")
)

func newMemoryStore(lock time.Duration, seed uint64) *memoryStore {
	return &memoryStore{lock: lock, dice: rand.New(rand.NewPCG(seed, 1)), files: map[string]storedFile{}, past: map[string]storedFile{}}
}

func (s *memoryStore) set(fault storeFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
}

func (s *memoryStore) contents() (files, past map[string]storedFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.files), maps.Clone(s.past)
}

func (s *memoryStore) check(ctx context.Context) error {
	if s.fault == down || s.fault == flaky && s.dice.IntN(10) == 0 {
		return errStore
	}
	return ctx.Err()
}

func (s *memoryStore) isLocked(name string) bool {
	file, exists := s.files[name]
	return exists && time.Since(file.at) < s.lock
}

func (s *memoryStore) add(name string, data []byte) {
	if i, found := slices.BinarySearch(s.names, name); !found {
		s.names = slices.Insert(s.names, i, name)
	}
	s.files[name] = storedFile{data: data, at: time.Now(), cut: s.fault == cutsBackups}
}

func (s *memoryStore) Put(ctx context.Context, name string, r io.Reader, _ int64) error {
	data, err := io.ReadAll(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(err, s.check(ctx)); err != nil {
		return err
	}
	isBackup := strings.HasPrefix(name, "holdfast-")
	switch {
	case s.isLocked(name):
		return errLocked
	case s.fault == refusesBackups && isBackup:
		return errStore
	case s.fault == cutsBackups && isBackup:
		data = data[:len(data)/2]
	case s.fault == flaky && s.dice.IntN(4) == 0:
		name += fmt.Sprintf(".%d%s", s.dice.Uint32(), store.PartialSuffix)
		err = errStore
	case s.fault == flaky && s.dice.IntN(4) == 0:
		err = errStore
	}
	s.add(name, data)
	return err
}

func (s *memoryStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(ctx); err != nil {
		return nil, err
	}
	file, exists := s.files[name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(file.data)), nil
}

func (s *memoryStore) List(ctx context.Context, folder, after string) (names []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, _ := slices.BinarySearch(s.names, max(folder, after+"\x00"))
	for _, name := range s.names[first:] {
		file, inFolder := strings.CutPrefix(name, folder)
		if !inFolder || strings.Contains(file, "/") { // the folders sort after the files at the top
			break
		}
		names = append(names, name)
	}
	return names, s.check(ctx)
}

func (s *memoryStore) Remove(ctx context.Context, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(ctx); err != nil {
		return err
	}
	if s.isLocked(name) {
		return errLocked
	}
	i, found := slices.BinarySearch(s.names, name)
	if !found {
		return nil
	}
	if file := s.files[name]; !strings.Contains(name, ".zst") {
		file.gone = time.Now()
		s.past[name] = file
	}
	s.names = slices.Delete(s.names, i, i+1)
	delete(s.files, name)
	return nil
}

func (s *memoryStore) Address(name string) string { return "memory/" + name }
