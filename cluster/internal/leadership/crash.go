package leadership

import (
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/cluster/timeline"
	"holdfast/fsm/wire"
)

// Limits of provenDead, which dials the leader after its link has broken. When a process exits, the kernel closes its
// connections and refuses new ones, so the followers can start an election at once instead of waiting for
// silenceDetector. Only a refused connection, or a new process at the same address, proves the leader dead. An answer
// from the same process, or a timeout, proves nothing.
const (
	proofAttempts = 20
	proofDial     = 100 * time.Millisecond
)

func (el *elector) linkDown(l *bus.Link) {
	if leader, _ := el.Leader.Current(); leader == l.Peer.NodeID && !el.IsClosing() {
		go el.replaceCrashedLeader(l)
	}
}

// replaceCrashedLeader is called when the link to the leader has broken. If the leader's process has exited, it has
// another node elected. It retries, because the process may exit before the link is back, and the link to another voter
// may be down for a moment. It gives up after an election timeout, when the silence detector has taken over.
func (el *elector) replaceCrashedLeader(broken *bus.Link) {
	leader := broken.Peer.NodeID
	r := el.Group.Raft()
	if r == nil {
		return
	}
	term, broke := r.CurrentTerm(), time.Now()
	for r.State() == raft.Follower && r.CurrentTerm() == term && time.Since(broke) < el.ElectionTimeout {
		if el.disconnectIfDead(broken.Peer, broken.Address()) {
			el.Timeline.Suspect(timeline.Loss{Leader: leader, Cause: status.Crash, Since: broke}, time.Now())
			el.Log.Debug("leader's process is gone", "leader", leader, "term", term)
			err := el.electByFinalLogs(broken.Peer, term)
			if err == nil {
				return
			}
			el.Log.Debug("not standing for election", "reason", err)
		}
		if el.Leader.WaitChange(el.Ctx, nil, bus.MinRedialWait) != nil {
			return
		}
		if l := el.Peers.Link(leader); l != nil && l.Peer.Boot == broken.Peer.Boot {
			return
		}
	}
}

// electByFinalLogs replaces a dead leader, comparing the voters' logs once each has stored the last entries from that
// leader.
func (el *elector) electByFinalLogs(dead bus.Hello, term uint64) error {
	mine, err := el.finalLog(dead.Boot)
	if err != nil {
		return err
	}
	var e wire.Encoder
	e.Uint(dead.Boot)
	return el.replaceLeader(dead.NodeID, term, mine, logQuery{rpc.FinalLog, e.Buf, el.ElectionTimeout})
}

// disconnectIfDead reports whether a process has exited, and if so closes Raft's connections from it. The peer's kernel
// does not close them all: a connection that the process abandoned during a partition stays half-open here until TCP's
// keepalive expires, and finalLog would wait for it. Unread data on such a connection was never acknowledged, so Raft
// sees only a lost message.
func (el *elector) disconnectIfDead(process bus.Hello, address string) bool {
	if !el.provenDead(process, address) {
		return false
	}
	el.Transport.Disconnect(process.Boot)
	return true
}

// provenDead reports whether a process has certainly exited: its address refuses connections, or another process of the
// same node answers there. It dials the IP address of the process's link and not the node's name, because a lookup
// takes time and a container's name disappears with the container.
func (el *elector) provenDead(process bus.Hello, address string) bool {
	for attempt := range proofAttempts {
		l, err := el.Bus.DialLink(address, process.NodeID, proofDial)
		var refused *bus.Refusal
		switch {
		case err == nil:
			l.Close()
			return l.Peer.Boot != process.Boot
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case errors.As(err, &refused):
			return false
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
			// A connection that is accepted and then dropped suggests that the process is exiting, and its listener
			// will close. Usually the listener has just closed, so the first retry of the dial is immediate.
			if attempt > 0 {
				time.Sleep(time.Millisecond)
			}
		default:
			return false
		}
	}
	return false
}

// finalLog returns the state of this node's log once the dead process with the given boot id can add nothing to it. It
// waits up to an election timeout for Raft to drain that process's connections, because an entry may still be in flight
// from a connection into the log.
func (el *elector) finalLog(boot uint64) (peerstatus.LogState, error) {
	timeout := time.NewTimer(el.ElectionTimeout)
	defer timeout.Stop()
	select {
	case <-el.Transport.Drained(boot):
		return el.PeerStatus.Own()
	case <-timeout.C:
		return peerstatus.LogState{}, errors.New("the leader's connection is still open")
	}
}

// handleFinalLog answers another voter that believes the leader dead with this node's final log state. It seeks its own
// proof of the death: this node may have had no link that could break, and the other voter's word is not enough,
// because a firewall may be refusing only that voter's connections.
func (el *elector) handleFinalLog(fields *wire.Decoder) bus.RespondFunc {
	boot := fields.Uint()
	return peerstatus.Response(func() (peerstatus.LogState, error) {
		leader, _ := el.Leader.Current()
		if process := el.Peers.Verified(leader); process != nil && process.Boot == boot {
			// Note the cause before the proof, because this node may be elected sooner than it gets one.
			el.Timeline.Suspect(timeline.Loss{Leader: leader, Cause: status.Crash, Since: time.Now()}, time.Now())
			go el.disconnectIfDead(process.Hello, process.Address())
		}
		return el.finalLog(boot)
	})
}
