package tools

import (
	"context"
	"fmt"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/flagvalue"
)

// listTimeout bounds the listing of the backups, so that a hung backup store does not delay a recovery.
const listTimeout = 20 * time.Second

// compareBackups returns a paragraph for the operator on whether the scheduled backups are newer than the surviving
// node. It returns "" if neither --backup-to nor the node's data indicates any scheduled backups.
func (r *recoverCommand) compareBackups(node *cluster.Remains) string {
	record := backups.RecordOf(node)
	switch {
	case r.BackupTo == "" && record.Name == "":
		return ""
	case r.BackupTo == "":
		return "WARNING: this cluster had scheduled backups, which may be newer than this node. To compare them, give the node's\n" +
			"--config, or --backup-to.\n\n"
	}
	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	source := backupSource{BackupTo: r.BackupTo, BackupAccess: r.BackupAccess}
	o, err := source.overview(ctx, false)
	const unknown = "WARNING: the scheduled backups may be newer than this node, and cannot be compared with it: %v\n\n"
	if err != nil {
		return fmt.Sprintf(unknown, err)
	}
	newest := o.Backups[len(o.Backups)-1]
	end := o.Windows[len(o.Windows)-1].To
	isKnown := newest.Name == record.Name || newest.Name == record.Pending
	isNewer := end.Index > node.Index || !isKnown && end.Time.After(node.LastWrite)
	if !isNewer {
		if err := faultsOf(o); err != nil {
			return fmt.Sprintf(unknown, err)
		}
		return fmt.Sprintf("The backups in %s reach %v, and have nothing that this node lacks.\n\n", r.BackupTo, end)
	}
	return fmt.Sprintf(`WARNING: the backups are NEWER than this node. The latest is %s,
and a restore reaches %v. To keep those writes, restore instead:
start a new cluster with --restore-from %s. A recovered cluster keeps that backup, but lacks its writes.

`, newest.Name, end, flagvalue.ShellWord(r.BackupTo))
}
