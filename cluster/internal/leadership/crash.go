package leadership

import (
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/standing"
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

func (el *elector) linkDown(l *bus.Link) {
	if leader, _ := el.Leader.Current(); leader == l.Peer.NodeID && !el.IsClosing() {
		go el.replaceCrashedLeader(l)
	}
}

// replaceCrashedLeader is called when a link to the leader has broken. It has another node elected if the leader's process has
// ended. One attempt is not enough: the process may end before the link is back, and the link to another voter may be down for a
// moment. After an election timeout, the silence detector has taken over.
func (el *elector) replaceCrashedLeader(broken *bus.Link) {
	leader := broken.Peer.NodeID
	r := el.Group.Raft()
	if r == nil {
		return
	}
	term, broke := r.CurrentTerm(), time.Now()
	for r.State() == raft.Follower && r.CurrentTerm() == term && time.Since(broke) < el.ElectionTimeout {
		if el.disconnectIfDead(broken.Peer, broken.Address()) {
			el.History.Suspect(timeline.Loss{Leader: leader, Cause: status.Crash, Since: broke}, time.Now())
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

func (el *elector) electByFinalLogs(dead bus.Hello, term uint64) error {
	mine, err := el.finalLog(dead.Boot)
	if err != nil {
		return err
	}
	var e wire.Encoder
	e.Uint(dead.Boot)
	return el.replaceLeader(dead.NodeID, term, mine, logQuery{rpc.FinalLog, e.Buf, el.ElectionTimeout})
}

// disconnectIfDead reports whether a process has ended, and closes its connections if so. Its kernel does not close them all: one
// that the process gave up during a partition stays half-open here until TCP's keepalive, and finalLog would wait for it. What is
// still unread was never acknowledged, so to raft it is a lost message.
func (el *elector) disconnectIfDead(process bus.Hello, address string) bool {
	if !el.provenDead(process, address) {
		return false
	}
	el.Transport.Disconnect(process.Boot)
	return true
}

// provenDead reports whether a process has ended. It dials the address of its link and not the
// node's name: a lookup takes time, and the name of a container ends with the container.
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

// finalLog returns the state of this node's log once a dead process can add nothing to it. An entry
// may still be on its way from the connection into the log.
func (el *elector) finalLog(boot uint64) (standing.LogState, error) {
	timeout := time.NewTimer(el.ElectionTimeout)
	defer timeout.Stop()
	select {
	case <-el.Transport.Drained(boot):
		return el.Standings.Own()
	case <-timeout.C:
		return standing.LogState{}, errors.New("the leader's connection is still open")
	}
}

// handleFinalLog looks for its own proof. This node may have had no link that could break, and the other node's word is not enough,
// because a firewall may refuse only that one.
func (el *elector) handleFinalLog(fields *wire.Decoder) bus.RespondFunc {
	boot := fields.Uint()
	return standing.Response(func() (standing.LogState, error) {
		leader, _ := el.Leader.Current()
		if process := el.Peers.Verified(leader); process != nil && process.Boot == boot {
			go el.disconnectIfDead(process.Hello, process.Address())
		}
		return el.finalLog(boot)
	})
}
