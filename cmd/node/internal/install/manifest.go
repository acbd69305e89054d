package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"holdfast/resp/text"
)

// The file names of a node's and an agent's Manifest. A manifest is installed on a host together with the folder that
// it describes, and one host may have both kinds.
const (
	NodeManifest  = "node.manifest"
	AgentManifest = "agent.manifest"
)

// Manifest identifies a folder of configuration files that "holdfast init" has generated for a host: its cluster, its
// node or application, and its version. The folder's secrets cannot identify it, because any of them may have been
// rotated since the host's last installation.
type Manifest struct {
	Cluster string `json:"cluster"` // a random id from init; unlike the cluster id that the nodes choose, it survives a restore
	Name    string `json:"name"`    // the node's id, or the application's ACL user
	// Changes has the time of each version of the folder, oldest first. With only the latest time, an outdated copy of
	// init's directory would look current as soon as init ran on it again.
	Changes []string `json:"changes"`
	// LockOut is the time at which "holdfast init --lock-out" last replaced the secret and the CA: see step.
	LockOut string `json:"lockOut,omitempty"`
}

// Includes reports whether m's folder is the same version as other's, or a later version derived from it.
func (m Manifest) Includes(other Manifest) bool {
	return len(m.Changes) >= len(other.Changes) && slices.Equal(m.Changes[:len(other.Changes)], other.Changes)
}

// ReadManifest reads a manifest file. It returns the zero value if the file is missing, as in the folders and on the
// hosts of release 0.3.0.
func ReadManifest(path string) (m Manifest, err error) {
	data, err := text.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	decoded, _ := text.Decode(data) // the error is ignored, because a file that is not text fails as JSON below
	if json.Unmarshal([]byte(decoded), &m) != nil {
		return m, fmt.Errorf("%s is damaged: delete it, and take it from the next run of holdfast init", path)
	}
	return m, nil
}
