package setup

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/cmd/node/internal/install"
)

// addManifests gives each folder that has changed a later version.
func (d *deployment) addManifests(files map[string][]byte, now time.Time) error {
	if d.Cluster == "" { // derived, so that two copies of a vault from release 0.3.0 agree
		d.Cluster = checksum(slices.Concat(files[filepath.Join(d.Contact().ID(), secretFile)], files[filepath.Join(d.Contact().ID(), nodeKeyFile)]))[:16]
	}
	hasChanged := d.changedFolders(files)
	for _, f := range d.folders() {
		if f.manifest == "" {
			continue
		}
		name, version := filepath.Join(f.name, f.manifest), d.Versions[f.name]
		present, _ := install.ReadManifest(filepath.Join(d.Out, name)) // a damaged one is replaced
		if present.Changed.After(version) || present.Cluster != "" && present.Cluster != d.Cluster {
			return fmt.Errorf("%s is older than %s, or of another cluster; put the right one back, or keep only its %s there and give --rebuild",
				d.Path(vaultFolder), d.Path(f.name), caKeyFile)
		}
		if hasChanged[f.name] {
			d.Versions[f.name] = slices.MaxFunc([]time.Time{now.UTC().Round(0), version.Add(time.Millisecond)}, time.Time.Compare)
		}
		manifest, err := json.Marshal(install.Manifest{Cluster: d.Cluster, Name: f.name, Changed: d.Versions[f.name]})
		if err != nil {
			return err
		}
		files[name] = append(manifest, '\n')
	}
	return nil
}

// changedFolders includes those that the operator has edited since the last run.
func (d *deployment) changedFolders(files map[string][]byte) map[string]bool {
	hasChanged, edits := map[string]bool{}, map[string]string{}
	for name, data := range files {
		present, _ := os.ReadFile(filepath.Join(d.Out, name)) // update reports a failure
		if d.isEdited(name, present, data) {
			edits[name] = checksum(present)
		}
		if checksum(data) != d.Checksums[name] || edits[name] != d.Edits[name] {
			hasChanged[filepath.Dir(name)] = true
		}
	}
	d.Edits = edits
	return hasChanged
}
