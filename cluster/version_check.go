package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// screen returns how many of the first requests may enter the log. If none may, it returns the reply to the first.
// logsReads says whether those that only read would enter it too.
func (n *Node) screen(ctx context.Context, group []fsm.Request, logsReads bool) (count int, refusal fsm.Reply) {
	v := n.version()
	for i, r := range group {
		if r.Read && !logsReads {
			continue
		}
		err := fsm.CheckRequest(r, v)
		if err != nil && i > 0 {
			return i, nil
		}
		if err != nil && fsm.CheckRequest(r, fsm.LatestVersion) == nil { // this node may not have applied the rise yet
			if err := n.catchUp(ctx); err != nil {
				return 0, fsm.ErrorReply(ErrNoLeader)
			}
			v = n.version()
			err = fsm.CheckRequest(r, v)
		}
		if err != nil {
			return 0, fsm.ErrorReply(err)
		}
	}
	return len(group), nil
}

// checkStored returns an error if the latest snapshot, or an entry after it, holds something that this program does not
// know. It only reads, and must be called before raft starts: raft would write its term, and try an older snapshot.
// Damage is not its concern.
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
	last, _ := disk.Log.LastIndex()
	var l raft.Log
	for i := max(from, 1); i <= last && disk.Log.GetLog(i, &l) == nil; i++ {
		if l.Type != raft.LogCommand {
			continue
		}
		if err := fsm.CheckEntry(l.Data); errors.Is(err, fsm.ErrUnsupported) {
			return fmt.Errorf("entry %d of the log: %w", i, err)
		}
	}
	return nil
}

// stopIfUnsupported stops the node if err says that the cluster uses something that this program does not know.
func (n *Node) stopIfUnsupported(err error) {
	if errors.Is(err, fsm.ErrUnsupported) {
		n.versions.halted.Store(true)
		n.fail(err)
	}
}
