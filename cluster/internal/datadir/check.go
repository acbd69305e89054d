package datadir

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// checkStored returns an error if the latest snapshot, or an entry after it, holds something that this release does not
// support. It only reads, and must be called before Raft starts, because Raft would write its term and fall back to an
// older snapshot. It does not report damaged files.
func checkStored(disk *storage.Storage) error {
	from, _ := disk.Log.FirstIndex()
	if all, _ := disk.Snapshots.List(); len(all) > 0 {
		from = max(from, all[0].Index+1)
		if _, file, err := disk.AtStart().Open(all[0].ID); err == nil {
			defer file.Close()
			if err := fsm.CheckSnapshot(file); err != nil {
				return fmt.Errorf("snapshot %s: %w", all[0].ID, err)
			}
		}
	}
	return disk.ScanCommands(max(from, 1), func(l *raft.Log) error {
		if err := fsm.CheckEntry(l.Data); errors.Is(err, fsm.ErrUnsupported) {
			return fmt.Errorf("entry %d of the log: %w", l.Index, err)
		}
		return nil
	})
}
