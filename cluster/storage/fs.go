package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"holdfast/internal/atomicfile"
)

// FS is the file system in which a node keeps its files; tests use a simulated one. Errors are those of package os,
// such as fs.ErrNotExist for a missing file.
type FS interface {
	// Open opens a file like os.OpenFile. Only the node's user may access the files that it creates.
	Open(path string, flag int) (File, error)
	// Reserve creates a file of zeros and allocates its blocks. The content is durable when Reserve returns, but the
	// name is not until SyncDir.
	Reserve(path string, size int64) error
	// List returns the names in a directory.
	List(dir string) ([]string, error)
	Size(path string) (int64, error)
	MkdirAll(dir string) error
	Rename(from, to string) error
	Remove(path string) error
	RemoveAll(path string) error
	// SyncDir makes the names in a directory durable.
	SyncDir(dir string) error

	// Lock keeps other processes out of a directory until the lock is closed. It creates the directory if necessary. An
	// error other than an fs.PathError means that another process holds the lock.
	Lock(dir string) (io.Closer, error)
	// Stable opens a key-value file, such as the one for Raft's term and vote. A value is durable when Set returns.
	Stable(path string) (StableStore, error)
	// Snapshots opens Raft's snapshot store in dir/snapshots, which keeps the newest retain snapshots.
	Snapshots(dir string, retain int, log hclog.Logger) (raft.SnapshotStore, error)
}

// logWrites is a flag of FS.Open for a file that is used as a log: it is accessed only with ReadAt and WriteAt, and a
// write may zero the bytes that follow it. An FS may ignore the flag.
const logWrites = 1 << 30

// File is a file that FS.Open has opened.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Seeker
	io.Closer
	Sync() error
	// Datasync makes the file's content and size durable, but not its other metadata (fdatasync).
	Datasync() error
}

// StableStore is a raft.StableStore in a file. For a missing key it returns
// raftboltdb.ErrKeyNotFound.
type StableStore interface {
	raft.StableStore
	io.Closer
}

// SystemFS is the operating system's file system.
type SystemFS struct{}

type systemFile struct{ *os.File }

func (f systemFile) Datasync() error { return datasync(f.File) }

func (SystemFS) Open(path string, flag int) (File, error) {
	f, err := os.OpenFile(path, flag&^logWrites, 0o600)
	if err != nil {
		return nil, err
	}
	if flag&logWrites != 0 {
		return withDirectWrites(systemFile{f}), nil
	}
	return systemFile{f}, nil
}

func (SystemFS) Reserve(path string, size int64) error {
	f, err := fs.New().Create(filepath.Dir(path), filepath.Base(path), uint64(size))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (SystemFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	return names, err
}

func (SystemFS) Size(path string) (int64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (SystemFS) Stat(path string) (os.FileInfo, error) { return os.Stat(path) }

func (SystemFS) MkdirAll(dir string) error    { return os.MkdirAll(dir, 0o700) }
func (SystemFS) Rename(from, to string) error { return os.Rename(from, to) }
func (SystemFS) Remove(path string) error     { return os.Remove(path) }
func (SystemFS) RemoveAll(path string) error  { return os.RemoveAll(path) }

func (SystemFS) SyncDir(dir string) error { return atomicfile.SyncDir(dir) }

func (SystemFS) Lock(dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, explainPermission(dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, LockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, explainPermission(dir, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if err != syscall.EWOULDBLOCK {
			return nil, &os.PathError{Op: "lock", Path: f.Name(), Err: err}
		}
		return nil, fmt.Errorf("the data directory %s is in use by another process: give every node a directory of its own (--dir)", dir)
	}
	return f, nil
}

func (SystemFS) Stable(path string) (StableStore, error) {
	s, err := openBoltStore(path)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (SystemFS) Snapshots(dir string, retain int, log hclog.Logger) (raft.SnapshotStore, error) {
	s, err := raft.NewFileSnapshotStoreWithLogger(dir, retain, log)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// readFile returns the content of a file.
func readFile(disk FS, path string) ([]byte, error) {
	size, err := disk.Size(path)
	if err != nil {
		return nil, err
	}
	f, err := disk.Open(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, size)
	n, err := io.ReadFull(f, data)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		err = nil // the file has shrunk since its size was read; return what is there
	}
	return data[:n], err
}

// writeFileSync replaces a file atomically and durably: after a crash it has either the old or the new content. Only
// one goroutine at a time may replace the same file.
func writeFileSync(disk FS, path string, data []byte) error {
	unfinished := path + ".tmp"
	f, err := disk.Open(unfinished, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return atomicfile.Finish(disk, f, unfinished, path, err)
}
