package roster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
)

// absenceFile holds the absences that are not over, for a cluster of one node and for a restart of all nodes at once. It
// exists only while there are any. It is written in the background and without fsync, because a disk that hangs must
// not hold up the status, and the loss of the file loses only a warning.
type absenceFile struct {
	path string
	log  *slog.Logger

	mu        sync.Mutex
	wanted    []byte // what the file should hold; nil if it should not exist
	isWriting bool
}

// Remember loads the absences from a file, which need not exist, and keeps them there from now on.
func (r *Roster) Remember(path string) {
	var records []Absence
	content, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(content, &records)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.log.Warn("cannot read the list of silent agents", "file", path, "error", err)
		records = nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.absences.merge(records)
	r.absences.file = &absenceFile{path: path, log: r.log, wanted: content}
}

// save has the file brought up to date, and does not wait for that.
func (s *absences) save() {
	if s.file == nil {
		return
	}
	var content []byte
	if open := s.selected(func(a *Absence) bool { return !a.Over }); len(open) > 0 {
		slices.SortFunc(open, func(a, b Absence) int { return cmp.Or(a.Heard.Compare(b.Heard), cmp.Compare(a.hash(), b.hash())) })
		content, _ = json.Marshal(open) // cannot fail: an Absence has only types that JSON can encode
	}
	s.file.set(content)
}

func (f *absenceFile) set(content []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if bytes.Equal(content, f.wanted) {
		return
	}
	f.wanted = content
	if !f.isWriting {
		f.isWriting = true
		go f.catchUp(content)
	}
}

// catchUp writes content, and then whatever has been set meanwhile.
func (f *absenceFile) catchUp(content []byte) {
	for isWriting := true; isWriting; {
		if err := f.write(content); err != nil && !errors.Is(err, fs.ErrNotExist) {
			f.log.Warn("cannot save the list of silent agents", "file", f.path, "error", err)
		}
		f.mu.Lock()
		isWriting = !bytes.Equal(content, f.wanted)
		content, f.isWriting = f.wanted, isWriting
		f.mu.Unlock()
	}
}

func (f *absenceFile) write(content []byte) error {
	if content == nil {
		return os.Remove(f.path)
	}
	temporary := f.path + ".new"
	if err := os.WriteFile(temporary, content, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, f.path)
}
