package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// statFS is implemented by an FS whose Stat results can tell, through os.SameFile, whether the file at a path was
// replaced.
type statFS interface {
	Stat(path string) (fs.FileInfo, error)
}

// presence notices that the data directory was deleted, moved or replaced. Writes and fsyncs of open files still
// succeed then, but the next start would not find the files. presence therefore checks that the paths still lead to the
// files that are open.
type presence struct {
	disk statFS // nil if the FS does not implement statFS; nothing is checked then

	mu    sync.Mutex
	files []presentFile // the files that exist as long as the node runs: node.json, stable.db and segments.db
	tail  presentFile   // the last segment of the log
}

type presentFile struct {
	path string
	info fs.FileInfo // identifies the file that was opened; nil if any file at the path is acceptable
}

// watch adds the file at path to the checked files. It must be a file that stays open as long as the node runs.
func (p *presence) watch(path string) error {
	if p.disk == nil {
		return nil
	}
	info, err := p.disk.Stat(path)
	p.files = append(p.files, presentFile{path, info})
	return err
}

// watchTail makes the log's new last segment the one that is checked. It must be called before the previous segment may
// be removed.
func (p *presence) watchTail(path string) error {
	if p.disk == nil {
		return nil
	}
	info, err := p.disk.Stat(path)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tail = presentFile{path, info}
	return err
}

func (p *presence) currentTail() presentFile {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tail
}

// absent returns the path of a checked file that is gone, or "" if all are present. If it returns an error, the answer
// is unknown.
func (p *presence) absent() (string, error) {
	if p.disk == nil {
		return "", nil
	}
	for _, f := range p.files {
		if gone, err := p.isGone(f); gone || err != nil {
			return f.path, err
		}
	}
	for {
		tail := p.currentTail()
		gone, err := p.isGone(tail)
		if !gone {
			return "", err
		}
		if p.currentTail().path == tail.path { // if the last segment has changed, the log itself removed the old one: check again
			return tail.path, nil
		}
	}
}

func (p *presence) isGone(f presentFile) (bool, error) {
	info, err := p.disk.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE) {
		return true, nil
	}
	return err == nil && f.info != nil && !os.SameFile(info, f.info), err
}

// watchFiles registers node.json, stable.db and segments.db for CheckPresence.
func (s *Storage) watchFiles(c Config) error {
	// Any file at the path of node.json is acceptable, because Identity.Save replaces it.
	s.presence.files = append(s.presence.files, presentFile{path: filepath.Join(c.Dir, identityFile)})
	return errors.Join(s.presence.watch(filepath.Join(s.dir, stableFile)), s.presence.watch(filepath.Join(s.dir, walDir, segmentListFile)))
}

// CheckPresence checks that the node's files are still in the data directory, and records the result for Health.Gone.
// It may block for as long as the file system does.
func (s *Storage) CheckPresence() {
	switch path, err := s.presence.absent(); {
	case err != nil:
	case path == "":
		s.health.setGone(nil)
	default:
		s.health.setGone(fmt.Errorf("%w while the node runs (%s is not the file that it opened), "+
			"so the node stores nothing and does not vote. If it was moved, move it back. Otherwise do not stop the node before "+
			"\"holdfast backup\" has saved the keys, or a majority is ready without it", ErrGone, path))
	}
}
