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

	"holdfast/cmd/node/internal/cli"
	"holdfast/internal/atomicfile"
	"holdfast/resp/text"
)

// recordDir holds the checksum of each file as the last installation supplied it. A file that no longer matches was
// edited on the host. The installers of release 0.3.0 use this directory too, so the checksums have the format of
// sha256sum.
const recordDir = etc + "/.installed"

// extensions lists the extensions of the files that get installed, in the order of installation. The manifest, which
// records the version of the folder from "holdfast init", comes first: even after an interruption, "holdfast install"
// then refuses an earlier version of that folder. Settings come last, because they name the other files.
var extensions = []string{manifestExtension, ".acl", ".secret", ".password", ".key", ".crt", ".env", ".conf"}

const manifestExtension = ".manifest"

// file is one file of the folder that is being installed, together with its counterpart in /etc/holdfast.
type file struct {
	name, path       string
	offered, present []byte // the contents in the folder and on the host; present is nil if the host lacks the file
	record           []byte // the checksums in recordDir; nil unless an earlier version of this folder installed the file
	isEdited         bool   // whether the file was edited on the host, in which case it is not replaced
	isDeferred       bool   // whether the file belongs to a later step, in which case it is not touched
}

type fileSet []file

func isSettings(name string) bool {
	return slices.Contains([]string{".conf", ".env", cli.LocalSuffix}, filepath.Ext(name))
}

func checksum(data []byte) []byte { return fmt.Appendf(nil, "%x  -\n", sha256.Sum256(data)) }

// compareFiles reads each installable file of folder and its counterpart on the host. Edits on the host are preserved
// only if isUpdate, that is, if the host has an earlier version of the same folder: keeping another node's edited files
// would mix two identities.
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
	return !f.isEdited && !f.isDeferred && (f.present == nil || !bytes.Equal(f.present, f.offered))
}

// changed returns the names of the files that get replaced or created, except for manifests.
func (files fileSet) changed() (names []string) {
	for _, f := range files {
		if f.changes() && filepath.Ext(f.name) != manifestExtension {
			names = append(names, f.name)
		}
	}
	return names
}

// mayHaveNewSettings reports whether the settings or the first ACL users may differ from those with which the service has started.
// That includes a file that was edited on the host, because the edit may be more recent than the start.
func (files fileSet) mayHaveNewSettings() bool {
	return slices.ContainsFunc(files, func(f file) bool {
		return (isSettings(f.name) || filepath.Ext(f.name) == ".acl") && (f.changes() || f.isEdited)
	})
}

// source returns the path of the contents that the file name will have after the installation: in the folder if it gets
// replaced, and otherwise on the host. It is a fileLocator.
func (files fileSet) source(name string) string {
	for _, f := range files {
		if f.name == name && f.changes() {
			return f.path
		}
	}
	return onHost(name)
}

// commit installs the files with the group gid. It first saves copies that only root may read. NAME.new gets the
// folder's version of a file that was edited on the host. NAME.old gets a file that is about to be replaced, if no
// earlier version of this folder installed it, or if it has a backup key that would be lost.
func (files fileSet) commit(gid int) error {
	if err := os.MkdirAll(recordDir, 0o700); err != nil {
		return err
	}
	files = slices.DeleteFunc(slices.Clone(files), func(f file) bool { return f.isDeferred })
	for _, f := range files {
		if err := f.keepOtherVersion(); err != nil {
			return err
		}
	}
	return files.replace(gid)
}

func (f file) keepOtherVersion() error {
	path := onHost(f.name)
	os.Chmod(path+".old", 0o600) // release 0.3.0 left the saved copy NAME.old readable by the group
	if f.isEdited && (exists(path+".new") || !bytes.Equal(f.record, checksum(f.offered))) {
		fmt.Printf("Warning: %s was edited on this host, so it lacks the folder's changes. Merge them from %[1]s.new, and delete that.\n", path)
		return atomicfile.Write(path+".new", f.offered)
	}
	losesKey := f.name == "backup.key" && !bytes.Contains(f.offered, f.present) // older backups still need the previous key
	if f.changes() && f.present != nil && (len(f.record) == 0 || losesKey) {
		fmt.Printf("The previous %s is kept as %[1]s.old.\n", path)
		return atomicfile.Write(path+".old", f.present)
	}
	return nil
}

// replace installs the changed files in such a way that the service could start after each step. While a certificate is
// replaced, its key file therefore holds both the old and the new private key.
func (files fileSet) replace(gid int) error {
	defer hideFromAgent(files.changed()) // runs even after a failure, since some files may have been replaced by then
	var keys fileSet
	for _, f := range files {
		if f.changes() && hasPrivateKey(f.present) && filepath.Ext(f.name) == ".key" {
			final := f
			f.offered = slices.Concat(asUTF8(f.present), []byte("\n"), asUTF8(f.offered))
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

// replace atomically installs the file, unless it was edited on the host, and updates its checksum in recordDir. It
// first records both the old and the new checksum, so that no interruption makes the file look edited.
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

// revert restores the previous contents of the files that commit has replaced.
func (files fileSet) revert(gid int) error {
	var previous fileSet
	for _, f := range files {
		if f.changes() && f.present != nil {
			previous = append(previous, file{name: f.name, offered: f.present, present: f.offered})
		}
	}
	return previous.replace(gid)
}

func hasPrivateKey(data []byte) bool { return bytes.Contains(asUTF8(data), []byte("PRIVATE KEY")) }

// asUTF8 converts the contents of a text file to UTF-8. It returns data unchanged if it is not text.
func asUTF8(data []byte) []byte {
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
