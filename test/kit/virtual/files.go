package virtual

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ReadFile is os.ReadFile on this disk.
func (d *Disk) ReadFile(path string) ([]byte, error) {
	f, err := d.Open(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(f)
}

// WriteFile gives a file new content, and creates its directory if there is none.
func (d *Disk) WriteFile(path string, data []byte) error {
	if err := d.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	f, err := d.Open(path, os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Sync()
}

// Glob is filepath.Glob on this disk.
func (d *Disk) Glob(pattern string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var paths []string
	for path := range d.names {
		matches, err := filepath.Match(pattern, path)
		if err != nil {
			return nil, err
		}
		if matches {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths, nil
}

// Damage flips a bit of a file, or cuts off its end. No process may use the disk.
func (d *Disk) Damage(dice *rand.Rand) (path, what string) {
	var paths []string
	for name, i := range d.names {
		if !i.dir && len(i.data) > 0 && strings.Contains(name, "/raft/") && !strings.Contains(name, "spare") && !strings.HasSuffix(name, ".new") {
			paths = append(paths, name)
		}
	}
	slices.Sort(paths)
	path = paths[dice.IntN(len(paths))]
	i := d.names[path]
	used := len(strings.TrimRight(string(i.data), "\x00")) // without the zeros of reserved space
	if used == 0 {
		return path, path + " was empty"
	}
	at := dice.IntN(used)
	if dice.IntN(3) == 0 {
		i.data, i.durable = i.data[:at], i.durable[:at]
		return path, fmt.Sprintf("%s cut off at %d of %d", path, at, used)
	}
	bit := dice.IntN(8)
	i.data[at] ^= 1 << bit
	i.durable[at] = i.data[at]
	return path, fmt.Sprintf("%s: bit %d of byte %d of %d flipped", path, bit, at, used)
}
