package setup

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/cmd/node/internal/install"
)

// addManifests adds the manifest of each installable folder to files, with a new version if the folder has changed. It
// fails if a folder on disk belongs to another cluster, or has a version that the deployment's saved state in private/
// lacks.
func (d *deployment) addManifests(files map[string][]byte, now time.Time) error {
	d.Cluster = cmp.Or(d.Cluster, rand.Text())
	hasChanged := d.changedFolders(files)
	for _, f := range d.folders() {
		if f.manifest == "" {
			continue
		}
		name := filepath.Join(f.name, f.manifest)
		// the error is ignored, because a damaged manifest is simply replaced
		present, _ := install.ReadManifest(filepath.Join(d.Out, name))
		if !d.manifestOf(f).Includes(present) {
			return fmt.Errorf("%s is older than %s, or belongs to another cluster; put the current one back, "+
				"or move everything but %s out of it and give --rebuild",
				d.Path(vaultFolder), d.Path(f.name), caKeyFile)
		}
		if hasChanged[f.name] {
			d.Versions[f.name] = append(d.Versions[f.name], now.UTC().Format(time.RFC3339Nano))
		}
		manifest, err := json.Marshal(d.manifestOf(f))
		if err != nil {
			return err
		}
		files[name] = append(manifest, '\n')
	}
	return nil
}

func (p *plan) manifestOf(f folder) install.Manifest {
	return install.Manifest{Cluster: p.Cluster, Name: f.name, Changes: p.Versions[f.name], LockOut: p.LastLockOut}
}

// changedFolders reports, by name, whether each folder of the deployment has changed since the last run of "holdfast
// init", either in its generated files or through the operator's edits.
func (d *deployment) changedFolders(files map[string][]byte) map[string]bool {
	hasChanged, edits := map[string]bool{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		folder := filepath.Dir(name)
		present, _ := os.ReadFile(filepath.Join(d.Out, name)) // if this read fails, deployment.update reports the error
		if d.isEdited(name, present, files[name]) {
			edits[name] = checksum(present)
		}
		if edits[name] != d.Edits[name] && folder != "." {
			d.note(folder, filepath.Base(name)+": changed by you")
			d.Changed = appendOnce(d.Changed, folder)
			d.reedited = append(d.reedited, name)
		}
		hasChanged[folder] = hasChanged[folder] || d.HasChanged(folder) || checksum(files[name]) != d.Checksums[name]
	}
	d.Edits = edits
	return hasChanged
}
