package storage

import (
	"encoding/json"
	"fmt"
	"path/filepath"
)

const identityFile = "node.json"

// firstRecordedVersion is the first cluster version that node.json records. The releases before it
// check no version, and ignore fields that they do not know.
const firstRecordedVersion = 3

// Notices that lock out the early releases, which check no cluster version. Each is stored in a field of node.json that
// makes such a release refuse the directory without touching it. The release quotes the field in its error, so each
// notice is worded to correct that error. A wrong checksum would stop those releases too, but they would call it damage
// and advise emptying the directory.
const (
	// replacesNotice is for the release of cluster version 2, which prints it at startup and in recover as "... was
	// interrupted in DIR: run it again with --confirm %s". The # makes a shell treat it as a comment if the operator
	// pastes it.
	replacesNotice = "# Disregard that: nothing was interrupted. This directory is at cluster version %d and needs a newer release of Holdfast. Keep it as it is."

	// logStoreNotice is for the release of cluster version 1, which prints it as "... start with --log-store %s, or
	// empty the directory and let the node join anew".
	logStoreNotice = "(Disregard that: this directory is at cluster version %d and needs a newer release of Holdfast.) Do NOT change --log-store"
)

// identityJSON is the content of node.json. It has a checksum because damage could otherwise make a member look like a
// node that has never been in a cluster. Such a node deletes any existing Raft log when a cluster admits it.
type identityJSON struct {
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id,omitempty"`

	// ClusterVersion, Recovering and Checksum are used from firstRecordedVersion on. The version implies the log's
	// format.
	ClusterVersion uint64 `json:"cluster_version,omitempty"`
	Recovering     string `json:"recovering,omitempty"` // stores Identity.Replaces, the id of the lost cluster
	Checksum       string `json:"checksum,omitempty"`

	// LogStore, Replaces and Sum store the Identity before firstRecordedVersion. From then on, LogStore and Replaces
	// hold the notices that lock out earlier releases, and Sum is absent.
	LogStore string `json:"log_store"`
	Replaces string `json:"replaces,omitempty"`
	Sum      string `json:"sum,omitempty"` // checksum of the old format; a file without it is accepted
}

func (id Identity) encode() identityJSON {
	f := identityJSON{NodeID: id.NodeID, ClusterID: id.ClusterID}
	if id.ClusterVersion >= firstRecordedVersion {
		f.ClusterVersion, f.Recovering = id.ClusterVersion, id.Replaces
		f.LogStore, f.Replaces = fmt.Sprintf(logStoreNotice, id.ClusterVersion), fmt.Sprintf(replacesNotice, id.ClusterVersion)
		f.Checksum = hexChecksum(fmt.Appendf(nil, "%q %q %q %d", id.NodeID, id.ClusterID, id.Replaces, id.ClusterVersion))
		return f
	}
	f.LogStore, f.Replaces = id.LogStore, id.Replaces
	text := fmt.Appendf(nil, "%q %q %q", id.NodeID, id.ClusterID, id.LogStore)
	if id.Replaces != "" {
		text = fmt.Appendf(text, " %q", id.Replaces)
	}
	f.Sum = hexChecksum(text)
	return f
}

// decode returns the identity that the file holds, and whether its checksum matches.
func (f identityJSON) decode() (id Identity, intact bool) {
	if f.ClusterVersion == 0 && f.Checksum == "" {
		id = Identity{NodeID: f.NodeID, ClusterID: f.ClusterID, LogStore: f.LogStore, Replaces: f.Replaces, Sum: f.Sum}
		return id, f.Sum == "" || f.Sum == id.encode().Sum
	}
	id = Identity{NodeID: f.NodeID, ClusterID: f.ClusterID, LogStore: logFormat, ClusterVersion: f.ClusterVersion, Replaces: f.Recovering, Sum: f.Checksum}
	return id, f.Checksum != "" && f.Checksum == id.encode().Checksum
}

// readIdentity reads and verifies node.json. It returns fs.ErrNotExist if no node has used the data directory, and
// refuses a cluster version or log format that this release does not know.
func readIdentity(c Config) (Identity, error) {
	path := filepath.Join(c.Dir, identityFile)
	data, err := readFile(c.FS, path)
	if err != nil {
		return Identity{}, err
	}
	var f identityJSON
	err = json.Unmarshal(data, &f)
	if f.ClusterVersion > LatestVersion { // check the version first, because a newer release may define the other fields differently
		return Identity{}, fmt.Errorf("the data directory %s is at cluster version %d, and this release supports versions up to %d: "+
			"start the node with a newer release. Nothing was changed", c.Dir, f.ClusterVersion, LatestVersion)
	}
	id, intact := f.decode()
	if err != nil || !intact || !ValidNodeID(id.NodeID) {
		return Identity{}, errDamaged("%s is damaged", path)
	}
	if id.LogStore != logFormat && id.LogStore != boltFormat {
		return Identity{}, fmt.Errorf("the log in %s has the format %q, which this release does not know: "+
			"start the node with the release that wrote it. Nothing was changed", c.Dir, id.LogStore)
	}
	return id, nil
}

func writeIdentity(c Config, id Identity) error {
	data, err := json.MarshalIndent(id.encode(), "", "  ")
	if err != nil {
		return err
	}
	return writeFileSync(c.FS, filepath.Join(c.Dir, identityFile), append(data, '\n'))
}
