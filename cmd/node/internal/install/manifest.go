package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"holdfast/resp/text"
)

// The manifests are installed like the other files, and one host may have both.
const (
	NodeManifest  = "node.manifest"
	AgentManifest = "agent.manifest"
)

// Manifest identifies a folder. No other file can, because any secret may have been rotated since a host's last installation.
type Manifest struct {
	Cluster string   `json:"cluster"` // not the id that the nodes choose, so it survives a restore
	Name    string   `json:"name"`    // the node's id, or the application's ACL user
	Changes []string `json:"changes"` // the times of all its versions, so that an outdated copy stays known when init changes it
}

// Includes reports whether a folder has all changes of another.
func (m Manifest) Includes(other Manifest) bool {
	return len(m.Changes) >= len(other.Changes) && slices.Equal(m.Changes[:len(other.Changes)], other.Changes)
}

// ReadManifest returns the zero value for a missing file, as in the folders and on the hosts of release 0.3.0.
func ReadManifest(path string) (m Manifest, err error) {
	data, err := text.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	decoded, _ := text.Decode(data) // what is not text is no JSON either
	if json.Unmarshal([]byte(decoded), &m) != nil {
		return m, fmt.Errorf("%s is damaged: delete it, and take it from the next run of holdfast init", path)
	}
	return m, nil
}
