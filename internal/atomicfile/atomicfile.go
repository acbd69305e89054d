// Package atomicfile replaces files so that a crash or a power cut leaves either the old or the new content, and so that the
// new content is durable when the call returns.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
)

// Write atomically and durably replaces or creates the file at path. Only the file's owner may read it.
func Write(path string, data []byte) error {
	return Replace(path, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// Replace is like Write, but fill writes the content, to a hidden temporary file beside path. If fill fails, the old
// file stays.
func Replace(path string, fill func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	return Finish(System{}, f, f.Name(), path, fill(f))
}

// Finish completes an atomic replacement, for callers that choose their own file system or temporary name. It closes f,
// which is open under the name temp in the directory of path. If writeErr is nil, f is synced and replaces path;
// otherwise f is removed.
func Finish(disk FS, f File, temp, path string, writeErr error) error {
	err := writeErr
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = disk.Rename(temp, path)
	}
	if err != nil {
		disk.Remove(temp)
		return err
	}
	return disk.SyncDir(filepath.Dir(path))
}

// File is the open temporary file that Finish syncs and closes.
type File interface {
	Sync() error
	Close() error
}

// FS has the operations that Finish needs from a real or a simulated file system.
type FS interface {
	Rename(from, to string) error
	Remove(path string) error
	SyncDir(dir string) error
}

// System implements FS with the operating system's file system.
type System struct{}

func (System) Rename(from, to string) error { return os.Rename(from, to) }
func (System) Remove(path string) error     { return os.Remove(path) }
func (System) SyncDir(dir string) error     { return SyncDir(dir) }

// SyncDir fsyncs a directory, which makes the creation, renaming and removal of its entries durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
