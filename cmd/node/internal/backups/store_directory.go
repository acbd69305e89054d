package backups

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"holdfast/cluster/storage"
)

// directory is a store in the file system.
type directory string

const partialSuffix = ".partial"

func (d directory) address(name string) string { return filepath.Join(string(d), name) }

func (d directory) put(ctx context.Context, name string, r io.Reader) error {
	names, err := d.list(ctx)
	if err != nil {
		return err
	}
	for _, left := range names { // by a node that was killed
		if whole, ok := strings.CutSuffix(left, partialSuffix); ok && entryName.MatchString(whole) {
			os.Remove(d.address(left))
		}
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(d.address(name+partialSuffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if _, err = io.Copy(&syncingWriter{file: file}, r); err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), d.address(name)); err != nil {
		return err
	}
	return storage.SystemFS{}.SyncDir(string(d))
}

// syncingWriter syncs a file in small parts. The Raft log may share the disk, and its fsyncs would wait behind a large one.
type syncingWriter struct {
	file     *os.File
	unsynced int
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if w.unsynced += n; err == nil && w.unsynced >= 2<<20 {
		w.unsynced, err = 0, w.file.Sync()
	}
	return n, err
}

func (d directory) get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.address(name))
}

func (d directory) list(context.Context) (names []string, err error) {
	files, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		names = append(names, file.Name())
	}
	return names, err
}

func (d directory) remove(_ context.Context, name string) error {
	if err := os.Remove(d.address(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
