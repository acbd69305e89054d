package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"regexp"
)

// LatestVersion is the highest cluster version whose data this release can read.
const LatestVersion = 9

// Identity says which node a data directory belongs to. It is written at the node's first start, at
// its admission to a cluster, when the cluster version rises, and by Recovery.
type Identity struct {
	NodeID    string
	ClusterID string // id of the node's cluster; "" until the node is a member
	LogStore  string // the format of the log: logFormat, or boltFormat before its migration

	// ClusterVersion is the cluster version that RecordVersion has recorded. It is 0 before cluster version 3
	// (firstRecordedVersion), while releases that check no version may still open the directory.
	ClusterVersion uint64

	// Replaces is the id of the lost cluster while a Recovery is unfinished, and otherwise "". The node must not start
	// while it is set.
	Replaces string

	Sum string // the checksum that was read from the identity file, if any; Save ignores it
}

// The formats of the log, as values of Identity.LogStore. Only the first release wrote a Bolt file.
const (
	logFormat  = "wal"
	boltFormat = "bolt"
)

var nodeIDs = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// ValidNodeID reports whether an id has 1 to 64 letters, digits, '.', '_' or '-'.
func ValidNodeID(id string) bool { return nodeIDs.MatchString(id) }

// LoadIdentity reads the identity from the data directory. An empty directory gets the id nodeID,
// or a random one if nodeID is "". The directory of another member is refused. A Bolt log is
// migrated, so the caller must hold the directory's lock.
func LoadIdentity(c Config, nodeID string) (id Identity, err error) {
	defer func() { err = explainPermission(c.Dir, err) }()
	id, isNew, err := identityFor(c, nodeID)
	switch {
	case err != nil:
		return Identity{}, err
	case isNew:
		return id, id.Save(c)
	case id.LogStore == boltFormat:
		return migrateBoltLog(c, id)
	}
	return id, nil
}

// CheckIdentity returns the error with which LoadIdentity would refuse a directory, or nil. It only reads, needs no
// lock, and uses only the fields Dir and FS of c.
func CheckIdentity(c Config, nodeID string) error {
	_, _, err := identityFor(c, nodeID)
	return explainPermission(c.Dir, err)
}

// AwaitsCluster reports whether a node has started in a directory, but has never been a member, so that it has no data.
// Like CheckIdentity, it only reads.
func AwaitsCluster(c Config) bool {
	id, err := readIdentity(c)
	return err == nil && id.ClusterID == ""
}

// identityFor returns the identity that a node starts with, and whether it has yet to be saved.
func identityFor(c Config, nodeID string) (id Identity, isNew bool, err error) {
	id, err = readIdentity(c)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		id, err = newIdentity(c, nodeID)
		return id, true, err
	case err != nil:
		return id, false, err
	case id.Replaces != "":
		return id, false, fmt.Errorf("\"holdfast recover\" was interrupted in %s: run it again with --confirm %s", c.Dir, id.Replaces)
	case nodeID == "" || nodeID == id.NodeID:
		return id, false, nil
	case id.ClusterID == "":
		// A node that is not a member has never voted, so the id in its data directory can still be replaced by the
		// configured one, for example after the node was first started with another node's settings file.
		return Identity{NodeID: nodeID, LogStore: logFormat}, true, nil
	}
	return id, false, fmt.Errorf("the data directory %s belongs to node %q, not to %q: start it with --id %s, or give --dir a directory of its own",
		c.Dir, id.NodeID, nodeID, id.NodeID)
}

func newIdentity(c Config, nodeID string) (Identity, error) {
	// A directory with a log but no identity does not belong to a new node. A node that started there as a new one
	// would have forgotten its vote, and could vote twice.
	entries, err := c.FS.List(filepath.Join(c.Dir, RaftDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Identity{}, err
	}
	if len(entries) > 0 {
		return Identity{}, errDamaged("%s has a log but no %s", c.Dir, identityFile)
	}
	id := Identity{NodeID: nodeID, LogStore: logFormat}
	if id.NodeID == "" {
		id.NodeID = fmt.Sprintf("node-%08x", rand.Uint32())
	}
	return id, nil
}

// Save writes the identity to the data directory. If a higher cluster version has been recorded for the same cluster
// since id was loaded, Save keeps that version. For a node that is not a member it stores no version.
func (id Identity) Save(c Config) error {
	stored, err := readIdentity(c)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case id.ClusterID == "":
		id.ClusterVersion = 0
	case stored.ClusterID == id.ClusterID || stored.ClusterID == "":
		id.ClusterVersion = max(id.ClusterVersion, stored.ClusterVersion)
	}
	return writeIdentity(c, id)
}

// RecordVersion durably records that the directory holds data of a cluster version, so that every release that does not
// support the version refuses the directory. It never lowers the version, and writes nothing for a version below
// firstRecordedVersion. It must not run concurrently with itself or with Save.
func RecordVersion(c Config, version uint64) error {
	if version > LatestVersion {
		return fmt.Errorf("record cluster version %d: this release supports versions up to %d", version, LatestVersion)
	}
	if version < firstRecordedVersion {
		return nil
	}
	id, err := readIdentity(c)
	switch {
	case err != nil:
	case id.ClusterVersion >= version:
		err = c.FS.SyncDir(c.Dir) // the version is recorded, but an earlier call may have failed before syncing the directory
	default:
		id.ClusterVersion = version
		err = writeIdentity(c, id)
	}
	if err != nil {
		return fmt.Errorf("record cluster version %d: %w", version, err)
	}
	return nil
}
