package base

import (
	"errors"
	"strings"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
)

// These errors are sent to clients, with their code and text.
var (

	// ErrNotFormed means that the request did not run, because the cluster has not finished bootstrapping.
	ErrNotFormed = outbox.NewError("CLUSTERDOWN", "the cluster is still forming; the command did not run")

	// ErrLoading means that the request did not run, because it needs this node's own state, which has not caught up.
	ErrLoading = outbox.NewError("LOADING", "this node is loading its dataset, or waiting for a leader to confirm it")

	// ErrDiverged means that the request did not run, because it needs this node's own state, which differs from the
	// majority's.
	ErrDiverged = outbox.NewError("CLUSTERDOWN", "this node is quarantined: its keyspace has diverged; use another node")

	// ErrDirectoryGone replaces outbox.ErrDiskFull when writes cannot be stored because a data directory was deleted or
	// moved.
	ErrDirectoryGone = outbox.NewError("CLUSTERDOWN",
		"a data directory was deleted or moved, and no majority of the nodes can store writes; the command did not run")
)

// IsUnstorable reports whether err says that a request did not run because no majority of the nodes can store it.
// Retrying at another node would give the same error.
func IsUnstorable(err error) bool {
	return errors.Is(err, outbox.ErrDiskFull) || errors.Is(err, ErrDirectoryGone)
}

// ErrNotLeader answers another node that mistakes this one for the leader. It never reaches a client: the other node
// resends the request, with the same id, to the real leader.
var ErrNotLeader = outbox.NewError("NOTLEADER", "this node does not lead") // peers match this exact text

// ReplyError converts an error reply from the state machine into a Go error with the same code and text.
func ReplyError(reply fsm.Reply) error { return errors.New(strings.TrimSpace(string(reply[1:]))) }

// ErrRejoin shuts down a node whose data directory has been replaced by another in the cluster, or has turned out to be
// an old copy. The directory records that, so the next cluster.Open rejoins the cluster as a new node would.
var ErrRejoin = errors.New("the node must restart to rejoin its cluster")

// PeerError maps the text of an RPC error from another node to the sentinel error that callers compare against, or
// returns nil if there is none. Matching by text is safe, because replies to clients' commands never travel as RPC
// errors.
func PeerError(text string) error {
	for _, err := range []error{ErrNotLeader, outbox.ErrDiskFull, ErrDirectoryGone} {
		if text == err.Error() {
			return err
		}
	}
	return nil
}
