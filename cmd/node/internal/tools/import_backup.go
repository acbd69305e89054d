package tools

import (
	"context"
	"errors"
	"fmt"
	"os"

	"holdfast/cmd/node/transfer"
)

// importBackup restores a backup and its archive into memory, and imports the keys of that state.
type importBackup struct {
	importFlags
	backupSource
	Until string `env:"-" help:"Take the keys as of this time (RFC 3339) or index. Default: the end of the archive." placeholder:"TIME|INDEX"`
}

func (importBackup) Help() string {
	return `To undo a flush, take the index before it from "holdfast backups list":

    holdfast import backup --config /etc/holdfast/holdfast.conf --until 107

The import keeps the keys that exist, and respects later deletions: it leaves out a key that the
archive shows to have been written or deleted after the flush. With --replace it does neither.`
}

func (i *importBackup) Run() error {
	state, err := i.restore(i.Until)
	if err != nil {
		return err
	}
	if state.IsCopy() && !i.AllowStale {
		return errors.New("at that time a migration had made the old Redis the truth, and the cluster a stale copy. " +
			"To import it all the same, pass --allow-stale")
	}
	fmt.Fprintf(os.Stderr, "Importing the keys as of %v.\n", state.Position)
	snapshot := state.Machine.Snapshot() // first, because ChangedSinceFlush moves the state on
	if i.Replace {
		revived := fmt.Sprintf("with --replace, sessions that were logged out since %v come back unless a fence stops them", state.Position)
		never := func(int, []byte) bool { return false }
		return i.run(transfer.OpenSnapshot(snapshot, never, append(state.Warnings, revived)))
	}
	superseded, err := state.ChangedSinceFlush(context.Background())
	if err != nil {
		return err
	}
	return i.run(transfer.OpenSnapshot(snapshot, superseded, state.Warnings))
}
