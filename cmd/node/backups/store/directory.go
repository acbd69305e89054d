package store

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/internal/atomicfile"
)

// directory is a store in the file system.
type directory string

// PartialSuffix ends the name of a file that is being written to a directory, or that a killed node has left.
const PartialSuffix = ".partial"

func (d directory) Address(name string) string { return filepath.Join(string(d), name) }

func (d directory) Put(_ context.Context, name string, r io.Reader, _ int64) error {
	folder, base := filepath.Dir(d.Address(name)), filepath.Base(name)
	if err := d.make(folder); err != nil {
		return err
	}
	file, err := os.CreateTemp(folder, base+".*"+PartialSuffix) // two nodes may write one name at a change of leader
	if err != nil {
		return err
	}
	_, err = io.Copy(&syncingWriter{file: file}, r)
	return atomicfile.Finish(atomicfile.System{}, file, file.Name(), d.Address(name), err)
}

// make creates the directory or a folder in it. A folder gets the directory's mode, since nodes may write as different users.
func (d directory) make(folder string) error {
	if _, err := os.Stat(folder); err == nil {
		return nil
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if top, err := os.Stat(string(d)); err == nil {
		os.Chmod(folder, top.Mode()) // some network file systems have no modes
	}
	return atomicfile.SyncDir(string(d))
}

// syncingWriter syncs a file in small parts. The Raft log may share the disk, and its fsyncs would wait behind a large one.
type syncingWriter struct {
	file     *os.File
	unsynced int
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	w.unsynced += n
	if err == nil && w.unsynced >= 2<<20 {
		w.unsynced = 0
		err = w.file.Sync()
	}
	return n, err
}

func (d directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.Address(name))
}

func (d directory) List(_ context.Context, folder, after string) (names []string, err error) {
	files, err := os.ReadDir(d.Address(folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if name := folder + file.Name(); name > after {
			names = append(names, name)
		}
	}
	return names, err
}

func (d directory) Remove(_ context.Context, name string) error {
	if err := os.Remove(d.Address(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
