package tools

import (
	"context"
	"errors"
	"fmt"
	"os"

	"holdfast/cmd/node/transfer"
)

// importBackup is "holdfast import backup". It restores a backup and its log archive into memory, and imports the keys
// of that state.
type importBackup struct {
	importFlags
	backupSource
	Until string `env:"-" help:"Take the keys as of this time (RFC 3339) or index. Default: the end of the archive." placeholder:"TIME|INDEX"`
}

func (importBackup) Help() string {
	return `To undo a flush, take the index before it from "holdfast backups list":

    holdfast import backup --config /etc/holdfast/holdfast.conf --until 107

The import keeps the keys that exist, and respects later logouts: it leaves out a key that the
archive shows to have been written, deleted or revoked after the flush. With --replace it does
neither. It lifts no fence, and exits with status 1 if fences keep out what a mistake may have ended.`
}

func (i *importBackup) Run() error {
	state, err := i.restore(i.Until)
	if err != nil {
		return err
	}
	if state.IsCopy() && !i.AllowStale {
		return errors.New("at that time the old Redis of a migration was authoritative, and the cluster only held a stale copy. " +
			"To import it all the same, pass --allow-stale")
	}
	fmt.Fprintf(os.Stderr, "Importing the keys as of %v.\n", state.Position)
	if i.Replace {
		return i.run(transfer.OpenUndo(state.UndoAll()))
	}
	undo, err := state.Undo(context.Background())
	if err != nil {
		return err
	}
	return i.run(transfer.OpenUndo(undo))
}
