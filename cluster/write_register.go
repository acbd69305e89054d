package cluster

import (
	"math/rand/v2"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const registerRetry = 20 * time.Millisecond

// register enters this process's incarnation in the log, so that requests can carry its number. It
// returns when that is done, or when the node closes.
func (n *Node) register() {
	nonce := rand.Uint64() | 1
	for !n.isClosing() {
		_, changed := n.leader.current()
		incarnation, err := n.registerAs(n.identity.NodeID, nonce)
		if err == nil {
			n.outbox.Register(incarnation)
			return
		}
		n.leader.waitChange(n.ctx, changed, registerRetry)
	}
}

// registerAs asks the leader which incarnation of a node or an agent is registered, and then to replace
// exactly that one. So a delayed request has no effect if a later process of this node has
// registered since.
func (n *Node) registerAs(id string, nonce uint64) (incarnation uint64, err error) {
	known, err := n.rpcRegistered(id)
	if err != nil || known.Nonce == nonce {
		return known.Incarnation, err
	}
	var e wire.Encoder
	e.String(id)
	e.Uint(nonce)
	e.Uint(known.Incarnation)
	if _, err := n.callLeader(rpcRegister, e.Buf, n.config.CommitTimeout); err != nil {
		return 0, err
	}
	known, err = n.rpcRegistered(id)
	if err == nil && known.Nonce != nonce {
		err = errNotLeader // another process of this node was faster: try again
	}
	return known.Incarnation, err
}

func (n *Node) handleRegister(fields *wire.Decoder) respondFunc {
	nodeID, nonce, replaces := fields.String(), fields.Uint(), fields.Uint()
	return func() ([]byte, error) {
		return nil, n.proposer.proposeAndWait(func(at fsm.Millis) []byte {
			return fsm.AppendRegistration(nil, at, nodeID, nonce, replaces)
		})
	}
}

func (n *Node) rpcRegistered(id string) (known fsm.Registration, err error) {
	var e wire.Encoder
	e.String(id)
	answer, err := n.callLeader(rpcRegistered, e.Buf, n.config.CommitTimeout)
	if err != nil {
		return known, err
	}
	fields := wire.Decoder{Buf: answer}
	known = fsm.Registration{Incarnation: fields.Uint(), Nonce: fields.Uint()}
	return known, fields.Err
}

func (n *Node) handleRegistered(fields *wire.Decoder) respondFunc {
	nodeID := fields.String()
	return func() ([]byte, error) {
		if n.quarantine.on() {
			return nil, errNotLeader
		}
		known, _ := n.machine.Registered(nodeID)
		var e wire.Encoder
		e.Uint(known.Incarnation)
		e.Uint(known.Nonce)
		return e.Buf, nil
	}
}
