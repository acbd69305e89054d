package install

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"holdfast/internal/atomicfile"
	"holdfast/resp/text"
)

// recordDir has the checksum of each file as the last folder had it. The installers of release 0.3.0 use it too, so it has the
// format of sha256sum.
const recordDir = etc + "/.installed"

// extensions are those of the files that get installed, in that order. The manifest comes first, so that an interrupted
// installation refuses an older folder. Settings come last, because they name the other files.
var extensions = []string{manifestExtension, ".acl", ".secret", ".password", ".key", ".crt", ".env", ".conf"}

const manifestExtension = ".manifest"

// file is one file of the folder.
type file struct {
	name, path       string
	offered, present []byte // present is nil if the host lacks the file
	record           []byte // nil if the host's file is not from this folder
	isEdited         bool   // on the host, so it stays
}

type fileSet []file

func isSettings(name string) bool {
	return filepath.Ext(name) == ".conf" || filepath.Ext(name) == ".env"
}

func checksum(data []byte) []byte { return fmt.Appendf(nil, "%x  -\n", sha256.Sum256(data)) }

// compareFiles honours edits only in an update, because those of another node's files would mix two identities.
func compareFiles(folder string, isUpdate bool) (files fileSet, err error) {
	for _, extension := range extensions {
		names, _ := fs.Glob(os.DirFS(folder), "[^.]*"+extension)
		for _, name := range names {
			f := file{name: name, path: filepath.Join(folder, name)}
			f.offered, err = text.ReadFile(f.path)
			if err != nil {
				return nil, err
			}
			f.present, err = text.ReadFile(onHost(name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			if isUpdate {
				f.record, _ = os.ReadFile(filepath.Join(recordDir, name))
			}
			isKnown := f.present == nil || bytes.Equal(f.present, f.offered) || bytes.Contains(f.record, checksum(f.present))
			f.isEdited = !isKnown && len(f.record) > 0 && extension != manifestExtension
			files = append(files, f)
		}
	}
	return files, nil
}

func (f file) changes() bool {
	return !f.isEdited && (f.present == nil || !bytes.Equal(f.present, f.offered))
}

// changed names the files of the service that get replaced or created.
func (files fileSet) changed() (names []string) {
	for _, f := range files {
		if f.changes() && filepath.Ext(f.name) != manifestExtension {
			names = append(names, f.name)
		}
	}
	return names
}

// source is the view of the result.
func (files fileSet) source(name string) string {
	for _, f := range files {
		if f.name == name && f.changes() {
			return f.path
		}
	}
	return onHost(name)
}

// commit keeps a copy of each version that does not end up in force, which only root may read, and replaces the files.
func (files fileSet) commit(gid int) error {
	if err := os.MkdirAll(recordDir, 0o700); err != nil {
		return err
	}
	for _, f := range files {
		if err := f.keepOtherVersion(); err != nil {
			return err
		}
	}
	return files.replace(gid)
}

func (f file) keepOtherVersion() error {
	path := onHost(f.name)
	os.Chmod(path+".old", 0o600) // release 0.3.0 let the group read it
	if f.isEdited && (exists(path+".new") || !bytes.Equal(f.record, checksum(f.offered))) {
		fmt.Printf("Warning: %s was edited on this host, so it lacks the folder's changes. Merge them from %[1]s.new, and delete that.\n", path)
		return atomicfile.Write(path+".new", f.offered)
	}
	losesKey := f.name == "backup.key" && !bytes.Contains(f.offered, f.present) // which older backups need
	if f.changes() && f.present != nil && (len(f.record) == 0 || losesKey) {
		fmt.Printf("The previous %s is kept as %[1]s.old.\n", path)
		return atomicfile.Write(path+".old", f.present)
	}
	return nil
}

// replace lets the service start after each step. While a certificate is replaced, the key file therefore has both keys.
func (files fileSet) replace(gid int) error {
	defer hideFromAgent(files.changed()) // also after a failure, which may have replaced some
	var keys fileSet
	for _, f := range files {
		if f.changes() && hasPrivateKey(f.present) && filepath.Ext(f.name) == ".key" {
			final := f
			f.offered = slices.Concat(plain(f.present), []byte("\n"), plain(f.offered))
			final.present = f.offered
			keys = append(keys, final)
		}
		if err := f.replace(gid); err != nil {
			return err
		}
	}
	for _, f := range keys {
		if err := f.replace(gid); err != nil {
			return err
		}
	}
	return nil
}

// replace records both checksums first, so that no interruption makes the file look edited.
func (f file) replace(gid int) (err error) {
	path, record := onHost(f.name), filepath.Join(recordDir, f.name)
	mode := fs.FileMode(0o640)
	if filepath.Ext(f.name) == ".crt" && !hasPrivateKey(f.offered) {
		mode = 0o644
	}
	switch {
	case f.isEdited:
	case f.changes():
		if err := atomicfile.Write(record, slices.Concat(checksum(f.present), checksum(f.offered))); err != nil {
			return err
		}
		err = atomicfile.Replace(path, func(temp *os.File) error {
			_, err := temp.Write(f.offered)
			return cmp.Or(err, temp.Chown(0, gid), temp.Chmod(mode))
		})
	default:
		err = cmp.Or(os.Chown(path, 0, gid), os.Chmod(path, mode))
	}
	if err != nil || !f.changes() && bytes.Equal(f.record, checksum(f.offered)) {
		return err
	}
	return atomicfile.Write(record, checksum(f.offered))
}

// revert puts back the files that commit has replaced.
func (files fileSet) revert(gid int) error {
	var previous fileSet
	for _, f := range files {
		if f.changes() && f.present != nil {
			previous = append(previous, file{name: f.name, offered: f.present, present: f.offered})
		}
	}
	return previous.replace(gid)
}

func hasPrivateKey(data []byte) bool { return bytes.Contains(plain(data), []byte("PRIVATE KEY")) }

// plain returns a file as UTF-8, or as it is if it is not text.
func plain(data []byte) []byte {
	decoded, err := text.Decode(data)
	if err != nil {
		return data
	}
	return []byte(decoded)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
