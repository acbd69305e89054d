package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/cluster"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/plural"
)

// listTimeout bounds the listing of the backups, so that a hung backup store does not delay a recovery.
const listTimeout = 20 * time.Second

// destination returns where the scheduled backups are, by the flag or else by the node's data, or "" if there are none.
func (r *recoverCommand) destination(node *cluster.Remains) string {
	return cmp.Or(r.BackupTo, backups.RecordOf(node).To)
}

// compareBackups returns a paragraph for the operator on whether the scheduled backups are newer than the surviving
// node. It returns "" if there are none.
func (r *recoverCommand) compareBackups(node *cluster.Remains) (paragraph string, areNewer bool) {
	to := r.destination(node)
	if to == "" {
		return "", false
	}
	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	// The node's data does not say at which provider a bucket is.
	found, err := backups.Comparison{}, errors.New("give the node's --config, or --backup-to with the flags for S3")
	if r.BackupTo != "" || !store.IsS3(to) {
		found, err = backups.Compare(ctx, to, r.Access(), node.ClusterID, node)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("WARNING: the backups in %s may be newer than this node, and cannot be compared with it: %v\n\n", to, err), false
	case !found.IsNewer:
		return fmt.Sprintf("The backups in %s reach %v, and have nothing that this node lacks.\n\n", to, found.End), false
	}
	return fmt.Sprintf(`The backups are NEWER than this node. The latest is %s,
and a restore reaches %v. To keep those writes, restore instead of recovering.
Move the data directories aside, and start all nodes with: --restore-from %s
docs/operate/backup.md#restore has the steps for a cluster from init, and docs/operate/kubernetes.md those for the chart.

`, found.Backup, found.End, flagvalue.ShellWord(to)), true
}

var errBackupsAreNewer = errors.New("the recovery would lose writes that the backups have; nothing was changed. " +
	"To give those writes up, add --discard")

// repeatRevokes ends the node's sessions that the newer backups show as revoked. An operator who gives up writes does not
// want a stolen session back.
func (r *recoverCommand) repeatRevokes(node *cluster.Remains) {
	restore, err := backups.NewRestore(r.destination(node), backups.Point{}, r.Access(), nil)
	var newest *backups.State
	if err == nil {
		newest, err = restore.Read(context.Background())
	}
	if err != nil {
		fmt.Printf("WARNING: the revokes in the backups cannot be read, so repeat the recent ones: %v\n\n", err)
		return
	}
	fmt.Printf("Ending %s that the backups show as revoked.\n\n", plural.Of(node.RepeatRevokes(newest.Machine.Revokes()), "session"))
}
