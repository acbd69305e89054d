package tools

import (
	"context"
	"errors"
	"fmt"
	"os"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/transfer"
)

// importBackup is "holdfast import backup". It restores a backup and its log archive into memory, and imports the keys
// of that state.
type importBackup struct {
	importFlags
	backupSource
	Until   string `env:"-" help:"Take the keys as of this time (RFC 3339) or index, just before the mistake. Default: the end of the archive." placeholder:"TIME|INDEX"`
	Through string `env:"-" help:"Undo a deletion of several commands: the first after --until, and its repetitions by the same ACL user up to this time or index." placeholder:"TIME|INDEX"`
}

func (importBackup) Help() string {
	return `To undo a flush, take the index before it from "holdfast backups list":

    holdfast import backup --config /etc/holdfast/holdfast.conf --until 107

The mistake is the first flush after --until or, if there is none, the first deletion. Only what it
has removed comes back: the import leaves out a key that was written, deleted or revoked otherwise.
With --replace it overwrites all keys, and leaves out only the sessions that have ended.`
}

func (i *importBackup) Run() error {
	restore, err := i.restore(i.Until)
	if err != nil {
		return err
	}
	through, err := backups.ParsePoint(i.Through)
	if err != nil {
		return fmt.Errorf("--through: %w", err)
	}
	options, err := i.options()
	if err != nil {
		return err
	}
	undo, err := restore.Undo(context.Background(), backups.UndoOptions{Through: through, Replace: i.Replace, MarkLog: options.MarkLog})
	if err != nil {
		return explainLogin(err)
	}
	if undo.IsCopy && !i.AllowStale {
		return errors.New("at that time the old Redis of a migration was authoritative, and the cluster only held a stale copy. " +
			"To import it all the same, pass --allow-stale")
	}
	fmt.Fprintf(os.Stderr, "Importing the keys as of %v.\n", undo.From)
	if undo.Mistake != "" {
		fmt.Fprintf(os.Stderr, "Undoing %s.\n", terminalSafe(undo.Mistake))
	}
	source := transfer.OpenUndo(undo)
	defer source.Close()
	return i.transfer(source, options)
}
