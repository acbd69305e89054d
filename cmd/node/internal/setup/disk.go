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

	"holdfast/cmd/node/internal/install"
	"holdfast/internal/atomicfile"
)

const folderMode = 0o700

// write saves the output of holdfast init: first the folder private/, which holds the deployment's plan, and then the
// other folders. files maps paths below --out to their contents. Saving private/ first lets the next run complete an
// interrupted one.
func (d *deployment) write(files map[string][]byte) error {
	d.IsNew = len(d.Checksums) == 0
	d.affected = map[string][]string{}
	for _, f := range d.folders() {
		if d.Checksums[filepath.Join(f.name, f.rendered[0])] == "" {
			d.created = append(d.created, f.name)
		}
	}
	for name, data := range files {
		d.Pending = appendOnce(d.Pending, name+checksum(data))
	}
	if d.LockOut != nil { // the next run has to know if only some secrets were replaced
		if err := d.vault.savePlan(); err != nil {
			return err
		}
	}
	if err := d.vault.saveFiles(); err != nil {
		return err
	}
	if err := d.vault.savePlan(); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := d.update(name, files[name]); err != nil {
			return err
		}
		d.Checksums[name] = checksum(files[name])
	}
	for _, name := range slices.Sorted(maps.Keys(d.Checksums)) {
		if files[name] == nil && filepath.IsLocal(name) {
			if err := d.removeObsolete(name); err != nil {
				return err
			}
		}
	}
	d.Pending = nil
	if d.LockOut != nil {
		d.LockingOut = nil
	}
	return d.vault.savePlan()
}

// update writes one generated file, at the path name below --out. Like dpkg with a conffile, it keeps a file that the
// operator has edited, and if the generated contents have changed, writes them beside it as NAME.new.
func (d *deployment) update(name string, data []byte) error {
	path, folder, file := filepath.Join(d.Out, name), filepath.Dir(name), filepath.Base(name)
	present, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	isCurrent, isAsBefore := bytes.Equal(present, data), checksum(data) == d.Checksums[name]
	isEdited := d.isEdited(name, present, data)
	if isEdited {
		d.warnOfEdit(name)
	} else if other, _ := os.ReadFile(path + ".new"); checksum(other) == d.Checksums[name] {
		// The file has no edits by the operator, so its generated copy NAME.new is not needed and would only become
		// outdated.
		os.Remove(path + ".new")
	}
	switch {
	case isAsBefore && (isCurrent || isEdited && !exists(path+".new")):
		return nil
	case isForInstaller(file), folder == ".":
		// A change only to install.sh, a manifest or a file at the top of --out does not have to be deployed to any
		// host.
		if file == installFile && !isCurrent && !d.isCreated(folder) {
			d.describe(folder, file, present, data)
		}
		return writeFile(path, data)
	case isEdited:
		d.Unmerged = append(d.Unmerged, name)
		path += ".new"
	case d.isCreated(folder):
		d.noteFolder("created the folder " + folder)
	default:
		d.describe(folder, file, present, data)
	}
	d.Changed = appendOnce(d.Changed, folder)
	if !d.isCreated(folder) && (!isAsBefore || isEdited || slices.Contains(d.reedited, name)) {
		d.affect(folder, file, present, data)
	}
	return writeFile(path, data)
}

// isForInstaller reports whether a file name is that of install.sh or a manifest, which init overwrites even if the
// operator has edited them.
func isForInstaller(file string) bool {
	return file == installFile || file == install.NodeManifest || file == install.AgentManifest
}

// isEdited reports whether the operator has edited the named file. That is the case if its contents on disk (present)
// are neither what this run generates (data) nor what an earlier run has written.
func (p *plan) isEdited(name string, present, data []byte) bool {
	isMade := bytes.Equal(present, data) || checksum(present) == p.Checksums[name] || slices.Contains(p.Pending, name+checksum(present))
	return present != nil && !isMade && !isForInstaller(filepath.Base(name))
}

// removeObsolete deletes a generated file that no host needs any more, unless the operator has edited it.
func (d *deployment) removeObsolete(name string) error {
	path, written := filepath.Join(d.Out, name), d.Checksums[name]
	delete(d.Checksums, name)
	switch filepath.Base(name) {
	case nodeSettingsFile:
		d.Dropped = append(d.Dropped, filepath.Dir(name))
	case installFile:
		d.noteFolder("removed the folder " + filepath.Dir(name) + ", except for files that you have edited")
	}
	present, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	if checksum(present) != written {
		d.warnOfEdit(name)
		return nil
	}
	defer os.Remove(filepath.Dir(path)) // also remove the folder; this fails harmlessly unless it is empty
	return os.Remove(path)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// writeFile replaces a file atomically and durably, creating its directory if necessary. Only the owner may read the
// file.
func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), folderMode); err != nil {
		return err
	}
	return atomicfile.Write(path, data)
}
