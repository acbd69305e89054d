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

// directory is a Store in the file system. Its value is the directory's path.
type directory string

// PartialSuffix is the suffix of the temporary file that Put writes in a directory. A node that is killed during a
// write leaves such a file behind.
const PartialSuffix = ".partial"

func (d directory) Address(name string) string { return filepath.Join(string(d), name) }

func (d directory) Put(_ context.Context, name string, r io.Reader, _ int64) error {
	folder, base := filepath.Dir(d.Address(name)), filepath.Base(name)
	if err := d.make(folder); err != nil {
		return err
	}
	// The temporary name is unique, because the old and the new leader may write the same file at once.
	file, err := os.CreateTemp(folder, base+".*"+PartialSuffix)
	if err != nil {
		return err
	}
	_, err = io.Copy(&syncingWriter{file: file}, r)
	return atomicfile.Finish(atomicfile.System{}, file, file.Name(), d.Address(name), err)
}

// make creates folder, which is the store's directory or a subdirectory of it, if it does not exist. A subdirectory
// gets the mode of the store's directory, because the nodes may write as different users.
func (d directory) make(folder string) error {
	if _, err := os.Stat(folder); err == nil {
		return nil
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if top, err := os.Stat(string(d)); err == nil {
		os.Chmod(folder, top.Mode()) // error ignored: some network file systems have no modes
	}
	return atomicfile.SyncDir(string(d))
}

// syncingWriter writes to a file and fsyncs it after every 2 MiB. The Raft log may be on the same disk, and its fsyncs
// would be delayed by one large fsync.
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
