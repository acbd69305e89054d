package cluster

import (
	"holdfast/cluster/internal/agents"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/leadership"
	"holdfast/cluster/internal/membership"
	"holdfast/cluster/outbox"
)

// These errors tell a client what happened to a request that got no reply. They are sent with their code and text.
var (
	ErrNoLeader  = outbox.ErrNoLeader
	ErrDiskFull  = outbox.ErrDiskFull
	ErrUncertain = outbox.ErrUncertain
	ErrClosed    = outbox.ErrClosed
	ErrNotFormed = base.ErrNotFormed   // the request did not run, because the cluster has not finished bootstrapping
	ErrForgotten = agents.ErrForgotten // the request did not run, because its agent is not registered
)

// These errors are the reasons for which a node refuses Lead or Forget.
var (
	ErrLeads      = leadership.ErrLeads      // the node is the leader
	ErrNotVoter   = leadership.ErrNotVoter   // the node is not a voter, or not yet
	ErrUnfit      = leadership.ErrUnfit      // the node's disk is full or has stalled
	ErrForgetSelf = membership.ErrForgetSelf // the node was asked to remove itself
)

// These errors are reasons for a shutdown (see Node.Err) after which the node can be opened again at once.
var (
	ErrRejoin        = base.ErrRejoin              // the data directory is outdated and must not vote again; the node rejoins as a new one
	ErrTransferStuck = leadership.ErrTransferStuck // raft did not finish a leadership transfer
)
