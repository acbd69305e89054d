package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Recovery turns the data directory of a stopped node, a survivor of a lost cluster, into that of a member of a new
// cluster. Everything that belongs to the cluster's identity changes atomically:
//
//  1. Prepare writes all new files beside the old ones.
//  2. Commit writes node.json with the ids of the new cluster and the lost one. This is the commit point: before it the
//     node is unchanged, and after it the node refuses to start until Finish has completed.
//  3. Finish swaps the files. It can be repeated after a crash.
//
// The old files are kept as a data directory of their own: see OldDir.
type Recovery struct {
	Identity Identity // the node's identity; its Replaces is set if an earlier Recovery was interrupted after Commit

	config Config
	lock   io.Closer
}

// recoveryDir is the subdirectory of the data directory in which a Recovery keeps its working copy and the prepared
// files.
const recoveryDir = "recovery"

// OpenRecovery locks the data directory of a stopped node for a recovery. It leaves the node's files unchanged, and
// only removes the working files of an earlier attempt that was not committed.
func OpenRecovery(c Config) (*Recovery, error) {
	if _, err := readIdentity(c); errors.Is(err, fs.ErrNotExist) {
		// A missing node.json must be detected before the call of Lock, which would create a missing data directory.
		return nil, fmt.Errorf("there is no node in %s: give the data directory of a surviving node (--dir)", c.Dir)
	} else if err != nil {
		return nil, explainPermission(c.Dir, err)
	}
	lock, err := c.FS.Lock(c.Dir)
	switch {
	case errors.As(err, new(*fs.PathError)):
		return nil, err
	case err != nil: // replace Lock's error, whose advice is meant for a starting node
		return nil, fmt.Errorf("stop the node first: the data directory %s is in use by another process", c.Dir)
	}
	r := &Recovery{config: c, lock: lock}
	r.Identity, err = readIdentity(c)
	if err == nil && r.Identity.Replaces == "" {
		err = r.dropWork()
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return r, nil
}

func (r *Recovery) work(names ...string) string {
	return filepath.Join(append([]string{r.config.Dir, recoveryDir}, names...)...)
}

func (r *Recovery) dropWork() error { return r.config.FS.RemoveAll(r.work()) }

// Close removes the files that were prepared but not committed, and unlocks the data directory.
func (r *Recovery) Close() error {
	var err error
	if r.Identity.Replaces == "" {
		err = r.dropWork()
	}
	return errors.Join(err, r.lock.Close())
}

// Read opens a copy of the node's storage, because opening the original would change its files. Close removes the copy.
// Snapshots are hard-linked rather than copied, so they need no further space.
func (r *Recovery) Read() (*Storage, error) {
	c := r.config
	c.Dir = r.work("copy")
	err := copyFiles(filepath.Join(r.config.Dir, RaftDir), filepath.Join(c.Dir, RaftDir))
	if err != nil {
		return nil, fmt.Errorf("copy the log: %w", explainPermission(r.config.Dir, err))
	}
	if r.Identity.LogStore == boltFormat {
		err = copyBoltLog(c)
	}
	var s *Storage
	if err == nil {
		s, err = Open(c, r.Identity.ClusterID, false, &Health{})
	}
	if isDamage(err) { // the error names a file in the copy, so rewrite it with the original path
		return nil, fmt.Errorf("the data in %s cannot be used. Keep it, and try another surviving node. The reason: %s",
			r.config.Dir, strings.ReplaceAll(withoutAdvice(err), c.Dir, r.config.Dir))
	}
	return s, err
}

// copyFiles copies a RaftDir recursively. Finished snapshots never change, so they are hard-linked where possible. The
// log's spare file is omitted.
func copyFiles(from, to string) error {
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		target := filepath.Join(to, relative)
		switch {
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		case strings.HasPrefix(relative, "wal-spare"):
			return nil
		case strings.HasPrefix(relative, "snapshots") && os.Link(path, target) == nil:
			return nil
		}
		return copyFile(path, target)
	})
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// Prepare creates, beside the old files, the storage for a member of the cluster clusterID. fill writes the state into
// it. The node will start in the given term, without having voted.
func (r *Recovery) Prepare(clusterID string, term uint64, fill func(*Storage) error) error {
	c := r.config
	c.Dir = r.work("new")
	err := c.FS.MkdirAll(c.Dir)
	if err != nil {
		return err
	}
	s, err := Open(c, clusterID, true, &Health{})
	if err != nil {
		return err
	}
	err = s.Stable.SetUint64(termKey, term)
	if err == nil {
		err = fill(s)
	}
	if err == nil {
		err = s.MarkBegun()
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	return filepath.WalkDir(r.work(), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			err = c.FS.SyncDir(path)
		}
		return err
	})
}

// Commit makes the node a member of the cluster that Prepare was called for. From then on the node refuses to start
// until Finish has completed.
func (r *Recovery) Commit(clusterID string) error {
	id := r.Identity
	id.ClusterID, id.Replaces = clusterID, id.ClusterID
	if err := r.config.FS.SyncDir(r.config.Dir); err != nil { // make the prepared files durable before node.json commits to them
		return err
	}
	r.Identity = id // Adopt the new identity even if Save fails: node.json may have been written, and Close must then keep the new files.
	return id.Save(r.config)
}

// OldDir returns the directory in which Finish keeps the files of the lost cluster clusterID. A node that is started
// with that data directory is again a member of the lost cluster.
func (r *Recovery) OldDir(clusterID string) string {
	return filepath.Join(r.config.Dir, "lost-"+clusterID)
}

// Finish replaces the old files by the prepared ones. It then runs the given callback, and if that succeeds, allows the
// node to start again. It can be repeated after a crash.
func (r *Recovery) Finish(last func() error) error {
	if err := r.exchange(); err != nil {
		return fmt.Errorf("replace the old files: %w", err)
	}
	if err := last(); err != nil {
		return err
	}
	if err := r.dropWork(); err != nil {
		return err
	}
	id := r.Identity
	id.Replaces, id.LogStore = "", logFormat // the new log is always a WAL; until the files were swapped, LogStore described the old log
	if err := id.Save(r.config); err != nil {
		return err
	}
	r.Identity = id
	return nil
}

// exchange moves the old files to OldDir, and then the prepared files into their place. Because of that order, the
// files that exist show how far an interrupted call has come.
func (r *Recovery) exchange() error {
	disk := r.config.FS
	present, fresh := filepath.Join(r.config.Dir, RaftDir), r.work("new", RaftDir)
	if found, err := exists(disk, fresh); !found {
		return err // nil if an earlier call has already moved the prepared files into place
	}
	found, err := exists(disk, present)
	if err != nil {
		return err
	}
	if found {
		old := r.config
		old.Dir = r.OldDir(r.Identity.Replaces)
		id := r.Identity
		id.ClusterID, id.Replaces = id.Replaces, ""
		if err := disk.MkdirAll(old.Dir); err != nil {
			return err
		}
		if err := id.Save(old); err != nil {
			return err
		}
		if err := r.move(present, filepath.Join(old.Dir, RaftDir)); err != nil {
			return err
		}
	}
	return r.move(fresh, present)
}

// move renames a directory, durably.
func (r *Recovery) move(from, to string) error {
	disk := r.config.FS
	if err := disk.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(disk.SyncDir(filepath.Dir(to)), disk.SyncDir(filepath.Dir(from)), disk.SyncDir(r.config.Dir))
}
