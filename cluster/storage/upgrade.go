package storage

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// upgradeFile holds the Upgrade record. It lies among the snapshots and has the suffix of an unfinished one, because
// every earlier release deletes those when it starts. So the record cannot outlive a rollback.
const upgradeFile = "upgrade" + unfinishedSuffix

// Upgrade records when a node began to allow a cluster version that its cluster has not reached yet.
type Upgrade struct {
	Supported uint64 // the highest cluster version of the release that has written the record
	Allowed   uint64 // the highest cluster version that the node allows
	At        int64  // Unix milliseconds of the release's first start, or of the start that Lifted refers to
	Lifted    bool   // the node was restarted with a higher max-cluster-version, or without it
	Seen      int64  // Unix milliseconds at which the node was last known to run
}

func upgradePath(c Config) string { return filepath.Join(c.Dir, RaftDir, "snapshots", upgradeFile) }

// LoadUpgrade returns the data directory's Upgrade record, or the zero value if it has none that can be read.
func LoadUpgrade(c Config) (u Upgrade) {
	if readRecord(c.FS, upgradePath(c), &u) != nil {
		return Upgrade{}
	}
	return u
}

// Save durably writes the record to the data directory of a member.
func (u Upgrade) Save(c Config) error { return writeRecord(c.FS, upgradePath(c), u) }

// ClearUpgrade removes the data directory's Upgrade record, if there is one.
func ClearUpgrade(c Config) error {
	if err := c.FS.Remove(upgradePath(c)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
