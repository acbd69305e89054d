package setup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"holdfast/internal/atomicfile"
)

const folderMode = 0o700

// write brings the folders up to date. It treats an edited file as dpkg treats a conffile: that stays, and if its content would have
// changed, the new one goes beside it.
func (d *deployment) write(files map[string][]byte) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := d.update(name, files[name]); err != nil {
			return err
		}
		d.Checksums[name] = checksum(files[name])
	}
	for name := range d.Checksums {
		if files[name] == nil && filepath.IsLocal(name) {
			if err := d.withdraw(name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *deployment) update(name string, data []byte) error {
	path := filepath.Join(d.Out, name)
	present, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case bytes.Equal(present, data), checksum(data) == d.Checksums[name]:
		return nil
	case checksum(present) != d.Checksums[name]:
		d.Edited = append(d.Edited, name)
		path += ".new"
	}
	if folder := filepath.Dir(name); folder != "." && !slices.Contains(d.Changed, folder) {
		d.Changed = append(d.Changed, folder)
	}
	return writeFile(path, data)
}

// withdraw removes a file that no host needs any more, unless it was edited.
func (d *deployment) withdraw(name string) error {
	path, written := filepath.Join(d.Out, name), d.Checksums[name]
	delete(d.Checksums, name)
	if present, err := os.ReadFile(path); err != nil || checksum(present) != written {
		return nil
	}
	defer os.Remove(filepath.Dir(path)) // fails unless it is empty
	return os.Remove(path)
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// writeFile replaces a file at once and durably. Only its owner may read it.
func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), folderMode); err != nil {
		return err
	}
	return atomicfile.Write(path, data)
}
