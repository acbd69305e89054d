package fsm

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"holdfast/fsm/session"
)

// restorer reads an RDB file into a new machine.
type restorer struct {
	*Machine
	reader     functionReader // collects the file's function libraries
	checksOnly bool           // the file is only being checked, and the machine will be discarded
	loader     *loader        // holds the current database's keys as long as they arrive in hash order; else nil
	workers    *loadWorkers   // goroutines for bulk loading, or nil to add keys one by one; if set, call finishLoading after the last key
}

// Restore replaces the state with that of an RDB file that WriteTo or Redis has written. Expired keys are kept until an
// entry reaps them. On failure, the error names the offset in the file, and the machine keeps its old state.
func (m *Machine) Restore(r io.Reader) error { return m.RestoreWith(r, 0, nil) }

// RestoreWith is like Restore, but uses the given number of helper goroutines. Each helper wraps its work in a call of
// run, which must call the function work exactly once.
func (m *Machine) RestoreWith(r io.Reader, helpers int, run func(work func())) error {
	s := &restorer{Machine: New(), workers: startLoadWorkers(helpers, run)}
	defer s.workers.stop()
	if err := readRDB(r, rdbVisitor{aux: s.aux, key: s.key, library: s.reader.add}); err != nil {
		return err
	}
	if err := s.finish(); err != nil {
		return err
	}
	m.Adopt(s.Machine)
	return nil
}

// DropKeys frees all keys before another state is loaded, so that two copies need not fit into memory. The rest of the
// state stays, such as the index, the users and the settings. Until Restore or Adopt has succeeded, reads get no
// replies, and neither snapshots nor the results of entries may be used.
func (m *Machine) DropKeys() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for db := range m.dbs {
		m.dbs[db] = newDatabase(&m.rollback)
	}
	m.keysDropped = true
	m.publishProgress()
}

// KeysDropped reports whether DropKeys has been called, and no other state has been loaded since. It takes no lock.
func (m *Machine) KeysDropped() bool { return m.progress.keysDropped.Load() }

// finish completes and validates the restored state once the whole file has been read.
func (s *restorer) finish() error {
	s.finishLoading()
	for _, d := range s.dbs {
		session.Loader{Index: &d.sessions}.Finish()
	}
	if db, what := s.lastInUse(); db >= s.wantedDatabases() {
		return fmt.Errorf("database %d has %s, but only %d databases exist", db, what, s.wantedDatabases())
	}
	s.resize(s.wantedDatabases())
	all, err := newFunctions(s.reader.libraries)
	if err == nil {
		s.functions.set(nil, all)
	}
	return err
}

// CheckSnapshot returns an error that wraps ErrUnsupported if Restore would refuse a file because a later release has
// written it. It reads only up to the first key, and ignores damage.
func CheckSnapshot(r io.Reader) error {
	s := &restorer{Machine: New(), checksOnly: true}
	stop := func(rdbKey) error { return io.EOF }
	if err := readRDB(r, rdbVisitor{aux: s.aux, key: stop}); errors.Is(err, ErrUnsupported) {
		return err
	}
	return nil
}

// key adds a key that was read from the file to the new machine.
func (s *restorer) key(k rdbKey) error {
	if k.foreign != "" {
		return fmt.Errorf("it is a %s, which Holdfast does not support", k.foreign)
	}
	if k.db >= uint64(len(s.dbs)) {
		return fmt.Errorf("database %d out of range: %d databases exist", k.db, len(s.dbs))
	}
	db, hash := s.dbs[k.db], hashOf(k.key)
	slot := slot{hash: hash, deadline: k.deadline}
	if k.idle >= 0 {
		slot.used, slot.uses = max(0, s.steady(s.clock)-k.idle).seconds(), k.uses
	}
	if s.loader != nil && (s.loader.db != db || !s.loader.follows(hash)) {
		s.finishLoading()
	}
	if s.workers != nil && s.loader == nil && db.keys.keys == 0 {
		s.loader = &loader{db: db, workers: s.workers}
	}
	if s.loader != nil {
		s.loader.add(slot, k.key, k.value)
		return nil
	}
	if old := db.keys.get(hash, k.key); !old.missing() {
		return errors.New("duplicate key")
	}
	slot.object = newObject(k.key, k.value)
	db.put(slot, 0)
	return nil
}

func (s *restorer) finishLoading() {
	if s.loader != nil {
		s.loader.finish()
		s.loader = nil
	}
}

// aux restores one AUX field. It ignores fields whose names lack auxPrefix, and returns ErrUnsupported for an unknown
// field that has it.
func (s *restorer) aux(name string, data []byte) (err error) {
	if p, suffix := partOf(name); p != nil {
		err = p.decode(s, suffix, data)
	} else if strings.HasPrefix(name, auxPrefix) {
		err = ErrUnsupported
	}
	if err != nil {
		return fmt.Errorf("field %.64s: %w", name, err)
	}
	if s.version > LatestVersion {
		return fmt.Errorf("cluster version %d: %w", s.version, ErrUnsupported)
	}
	// Create the databases that the cluster version and the settings call for. In the file, the AUX fields with the
	// version and the settings precede all content of databases.
	s.resize(max(len(s.dbs), s.wantedDatabases()))
	return nil
}
