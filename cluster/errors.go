package cluster

import (
	"holdfast/cluster/internal/agents"
	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/leadership"
	"holdfast/cluster/internal/membership"
	"holdfast/cluster/outbox"
)

// What happened to a request that gets no reply. The client receives code and text of the error.
var (
	ErrNoLeader  = outbox.ErrNoLeader
	ErrDiskFull  = outbox.ErrDiskFull
	ErrUncertain = outbox.ErrUncertain
	ErrClosed    = outbox.ErrClosed
	ErrNotFormed = base.ErrNotFormed   // it did not run, because the cluster has never been complete
	ErrForgotten = agents.ErrForgotten // it did not run, because the keyspace does not know its agent
)

// Why a node refuses Lead or Forget.
var (
	ErrLeads      = leadership.ErrLeads      // it is the leader
	ErrNotVoter   = leadership.ErrNotVoter   // it is not a voter, or not yet
	ErrUnfit      = leadership.ErrUnfit      // its disk is full or has stalled
	ErrForgetSelf = membership.ErrForgetSelf // it is asked to forget itself
)

// Why a node has ended that can be opened again at once.
var (
	ErrRejoin        = base.ErrRejoin              // its directory was superseded or is an old copy, so it rejoins as a new node would
	ErrTransferStuck = leadership.ErrTransferStuck // raft has not finished a leadership transfer
)
