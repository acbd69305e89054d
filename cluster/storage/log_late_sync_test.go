package storage

import (
	"math"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// slowDisk takes a second for each fsync of the log, once it is slow. Nothing else may happen to the
// log meanwhile.
type slowDisk struct {
	FS
	t       *testing.T
	slow    atomic.Bool
	broken  atomic.Bool // every fsync fails
	syncing atomic.Int32
	synced  atomic.Int32
}

type slowFile struct {
	File
	disk *slowDisk
}

type watchedStore struct {
	StableStore
	disk *slowDisk
}

func (d *slowDisk) during(what string) {
	if d.syncing.Load() > 0 {
		d.t.Errorf("%s during an fsync", what)
	}
}

func (d *slowDisk) Open(path string, flag int) (File, error) {
	f, err := d.FS.Open(path, flag)
	if err != nil || filepath.Ext(path) != ".wal" {
		return f, err
	}
	return slowFile{f, d}, nil
}

func (d *slowDisk) Stable(path string) (StableStore, error) {
	s, err := d.FS.Stable(path)
	return watchedStore{s, d}, err
}

func (s watchedStore) Set(key, value []byte) error {
	s.disk.during("the list of segments was written")
	return s.StableStore.Set(key, value)
}

func (f slowFile) WriteAt(b []byte, at int64) (int, error) {
	f.disk.during("a batch was written")
	return f.File.WriteAt(b, at)
}

func (f slowFile) Close() error {
	f.disk.during("a segment was closed")
	return f.File.Close()
}

func (f slowFile) Datasync() error {
	f.disk.syncing.Add(1)
	defer f.disk.syncing.Add(-1)
	f.disk.synced.Add(1)
	if f.disk.slow.Load() {
		time.Sleep(time.Second) // wall time: the disk is slow only in virtual time
	}
	if f.disk.broken.Load() {
		return syscall.EIO
	}
	return f.File.Datasync()
}

// withSlowLog runs a test in virtual time, with the log of a leader. The log is empty.
func withSlowLog(t *testing.T, test func(s *Storage, disk *slowDisk, health *Health, leads *atomic.Bool)) {
	synctest.Test(t, func(t *testing.T) {
		config := testConfig(t)
		disk := &slowDisk{FS: SystemFS{}, t: t}
		config.FS = disk
		health := &Health{Latency: func(string, time.Time) {}, Fatal: func(err error) { t.Error(err) }, StallAfter: time.Second / 2}
		s, err := Open(config, "c", true, health)
		if err != nil {
			t.Fatal(err)
		}
		var leads atomic.Bool
		leads.Store(true)
		s.SyncLate(leads.Load)
		disk.slow.Store(true)
		test(s, disk, health, &leads)
		s.Close()
	})
}

// batch returns entries of these types.
func batch(first uint64, types ...raft.LogType) (entries []*raft.Log) {
	for i, kind := range types {
		entries = append(entries, &raft.Log{Index: first + uint64(i), Term: 1, Type: kind, Data: make([]byte, 1000)})
	}
	return entries
}

// Only a leader's commands may be stored before they are on the disk. How long the disk takes is
// measured nevertheless.
func TestSyncedLate(t *testing.T) {
	withSlowLog(t, func(s *Storage, _ *slowDisk, health *Health, leads *atomic.Bool) {
		next := uint64(1)
		for _, test := range []struct {
			name  string
			leads bool
			types []raft.LogType
			late  bool
		}{
			{"a command", true, []raft.LogType{raft.LogCommand}, true},
			{"commands", true, []raft.LogType{raft.LogCommand, raft.LogCommand}, true},
			{"a follower's command", false, []raft.LogType{raft.LogCommand}, false},
			{"a no-op", true, []raft.LogType{raft.LogNoop}, false},
			{"a barrier", true, []raft.LogType{raft.LogBarrier}, false},
			{"a configuration", true, []raft.LogType{raft.LogConfiguration}, false},
			{"a command and a barrier", true, []raft.LogType{raft.LogCommand, raft.LogBarrier}, false},
		} {
			leads.Store(test.leads)
			began := time.Now()
			if err := s.Log.StoreLogs(batch(next, test.types...)); err != nil {
				t.Fatal(err)
			}
			durable := uint64(math.MaxUint64)
			if test.late {
				durable = next - 1
			}
			if took := time.Since(began); took > 0 == test.late || s.Durable() != durable {
				t.Errorf("%s: stored after %v, with entries up to %d on the disk", test.name, took, s.Durable())
			}
			next += uint64(len(test.types))
			if test.late {
				time.Sleep(3 * time.Second / 4)
				if number, _ := health.Stalled(); number == 0 {
					t.Errorf("%s: a stalled disk is not noticed", test.name)
				}
			}
			if err := s.WaitDurable(next - 1); err != nil || time.Since(began) != time.Second {
				t.Errorf("%s: on the disk after %v: %v", test.name, time.Since(began), err)
			}
		}
		for range recentWrites {
			s.Log.StoreLogs(batch(next, raft.LogCommand))
			next++
		}
		s.WaitDurable(next)
		synctest.Wait()
		if took := health.recent[0].took; took != time.Second {
			t.Errorf("a write has taken %v", took)
		}
	})
}

// During a late fsync, nothing is written to the log: no batch, and no list of segments.
func TestOneWriteAtATime(t *testing.T) {
	withSlowLog(t, func(s *Storage, disk *slowDisk, _ *Health, _ *atomic.Bool) {
		began := time.Now()
		for next := uint64(1); next <= 200; next++ { // several segments
			if err := s.Log.StoreLogs(batch(next, raft.LogCommand)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()                                     // until the fsync has begun
		if err := s.Log.DeleteRange(200, 200); err != nil { // it writes the index of the last segment
			t.Error(err)
		}
		if err := s.Log.StoreLogs(batch(200, raft.LogCommand)); err != nil {
			t.Error(err)
		}
		if err := s.Log.DeleteRange(150, 200); err != nil {
			t.Error(err)
		}
		if err := s.Log.StoreLogs(batch(150, raft.LogCommand)); err != nil {
			t.Error(err)
		}
		if err := s.Log.DeleteRange(1, 100); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took < 200*time.Second {
			t.Errorf("200 writes have taken %v", took)
		}
		s.Log.StoreLogs(batch(151, raft.LogCommand)) // and close the log
	})
}

// If a late fsync fails, the node has to end, and nothing more is stored.
func TestLateSyncFails(t *testing.T) {
	withSlowLog(t, func(s *Storage, disk *slowDisk, health *Health, _ *atomic.Bool) {
		var fatal error
		health.Fatal = func(err error) { fatal = err }
		disk.broken.Store(true)
		if err := s.Log.StoreLogs(batch(1, raft.LogCommand)); err != nil {
			t.Fatal(err)
		}
		if err := s.WaitDurable(1); err == nil {
			t.Error("an entry counts as durable that is not")
		}
		synctest.Wait()
		if fatal == nil {
			t.Error("the node goes on")
		}
		disk.broken.Store(false)
		if s.Log.StoreLogs(batch(2, raft.LogCommand)) == nil || s.Log.DeleteRange(1, 1) == nil || s.Durable() != 0 {
			t.Errorf("the log goes on, with entries up to %d on the disk", s.Durable())
		}
	})
}

// After the process was killed, the next one may read what the disk does not have yet. It must not
// take that for stored.
func TestSyncedAtStart(t *testing.T) {
	config := testConfig(t)
	disk := &slowDisk{FS: SystemFS{}, t: t}
	config.FS = disk
	for _, fresh := range []bool{true, false} {
		disk.synced.Store(0)
		s, err := openStorage(config, fresh)
		if err != nil {
			t.Fatal(err)
		}
		if !fresh && disk.synced.Load() == 0 {
			t.Error("the log was not synced")
		}
		if fresh {
			s.Log.StoreLogs(batch(1, raft.LogCommand))
		}
		s.Close()
	}
}
