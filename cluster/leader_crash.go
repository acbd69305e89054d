package cluster

import (
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/status"
	"holdfast/cluster/timeline"
	"holdfast/fsm/wire"
)

// A dead leader is noticed in two ways. One is silence: see silenceDetector. The other is
// certainty, here: when a process ends, the kernel closes its connections and refuses new ones. The
// other nodes can then start an election at once.
//
// Only a refused connection, or a new process at the same address, proves that the leader is dead.
// A connection that the same process answers, or that times out, proves nothing.
const (
	proofAttempts = 20
	proofDial     = 100 * time.Millisecond
)

// replaceCrashedLeader is called when a link to the leader has broken. It has another node elected
// if the leader's process has ended.
func (n *Node) replaceCrashedLeader(broken *link) {
	leader, boot := broken.peer.NodeID, broken.peer.Boot
	r := n.raft()
	if r == nil || r.State() != raft.Follower {
		return
	}
	term, broke := r.CurrentTerm(), time.Now()
	if !n.provenDead(broken) {
		return
	}
	n.history.Suspect(timeline.Loss{Leader: leader, Cause: status.Crash, Since: broke}, time.Now())
	n.log.Info("leader's process is gone", "leader", leader, "term", term)
	mine, err := n.finalLog(boot)
	if err == nil {
		var e wire.Encoder
		e.Uint(boot)
		err = n.replaceLeader(leader, term, mine, logQuery{rpcFinalLog, e.Buf, n.config.ElectionTimeout})
	}
	if err != nil {
		n.log.Info("not standing for election", "reason", err)
	}
}

// provenDead reports whether the process at the other end of a broken link has ended. It dials the
// link's address and not the node's name: a lookup takes time, and the name of a container ends
// with the container.
func (n *Node) provenDead(broken *link) bool {
	for attempt := range proofAttempts {
		l, err := n.dialLink(broken.address(), broken.peer.NodeID, proofDial)
		var refused *refusal
		switch {
		case err == nil:
			l.close()
			return l.peer.Boot != broken.peer.Boot
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case errors.As(err, &refused):
			return false
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
			// The process is ending, and its listener will close. Usually it has just done so.
			if attempt > 0 {
				time.Sleep(time.Millisecond)
			}
		default:
			return false
		}
	}
	return false
}

// finalLog returns the state of this node's log once it has everything that a dead process has
// sent. Some of that may still be on its way from the connection into the log.
func (n *Node) finalLog(boot uint64) (logState, error) {
	timeout := time.NewTimer(n.config.ElectionTimeout)
	defer timeout.Stop()
	select {
	case <-n.bus.raftEnded(boot):
		return n.logState()
	case <-timeout.C:
		return logState{}, errors.New("the leader's connection is still open")
	}
}

func (n *Node) handleFinalLog(fields *wire.Decoder) respondFunc {
	boot := fields.Uint()
	return logStateResponse(func() (logState, error) { return n.finalLog(boot) })
}
