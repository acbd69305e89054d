package base

import (
	"errors"
	"strings"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// These errors reach clients, with their code and text.
var (

	// ErrNotFormed: the request did not run, because the cluster has never been complete.
	ErrNotFormed = outbox.NewError("CLUSTERDOWN", "the cluster is still forming; the command did not run")

	// ErrDiverged: the request did not run. It needs this node's own state, which is wrong.
	ErrDiverged = outbox.NewError("CLUSTERDOWN", "this node is quarantined: its keyspace has diverged; use another node")

	// ErrDirectoryGone takes the place of outbox.ErrDiskFull if room is not what is missing.
	ErrDirectoryGone = outbox.NewError("CLUSTERDOWN",
		"a data directory was deleted or moved, and no majority of the nodes can store writes; the command did not run")
)

// IsUnstorable reports whether a request did not run because no majority can store it. Every node would say the same.
func IsUnstorable(err error) bool {
	return errors.Is(err, outbox.ErrDiskFull) || errors.Is(err, ErrDirectoryGone)
}

// ErrNotLeader is the answer to another node that takes this one for the leader. It never reaches a
// client: the other node sends the request again, with the same id, to the real leader.
var ErrNotLeader = outbox.NewError("NOTLEADER", "this node does not lead") // peers compare this text

// ReplyError returns the error in a reply to one of this node's own commands.
func ReplyError(reply fsm.Reply) error { return errors.New(strings.TrimSpace(string(reply[1:]))) }

// ErrRejoin ends a node whose data directory was superseded or turned out to be an old copy. The
// directory is marked, so the next Open rejoins the cluster as a new node would.
var ErrRejoin = errors.New("the node must restart to rejoin its cluster")

// PeerError returns the error that another node has answered an RPC with, if the asker has to recognize it, and otherwise nil.
// No reply to a client's command travels in this way.
func PeerError(text string) error {
	for _, err := range []error{ErrNotLeader, outbox.ErrDiskFull, ErrDirectoryGone} {
		if text == err.Error() {
			return err
		}
	}
	return nil
}
