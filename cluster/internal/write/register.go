package write

import (
	"math/rand/v2"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// register records this run of the process (its incarnation) in the log, which the outbox needs for its request ids. It
// retries until it succeeds or the node closes.
func (w *Writer) register() {
	nonce := rand.Uint64() | 1
	for !w.IsClosing() {
		_, changed := w.Leader.Current()
		began := time.Now()
		incarnation, err := w.RegisterAs(w.NodeID, nonce)
		if err == nil {
			w.Outbox.Register(incarnation)
			return
		}
		if base.IsUnstorable(err) {
			w.Outbox.Refuse(began, err) // the clients' writes would otherwise wait for the registration until they time out
		}
		w.Leader.WaitChange(w.Ctx, changed, route.RetryInterval)
	}
}

// RegisterAs registers a run of the node or agent named id in the log, and returns its incarnation number. It asks the
// leader which incarnation is registered, and then asks it to replace exactly that one, so a delayed request has no
// effect if a later process has registered since. If the present registration already has this nonce, RegisterAs
// returns it unchanged.
func (w *Writer) RegisterAs(id string, nonce uint64) (incarnation uint64, err error) {
	known, err := w.askRegistered(id)
	if err != nil || known.Nonce == nonce {
		return known.Incarnation, err
	}
	var e wire.Encoder
	e.String(id)
	e.Uint(nonce)
	e.Uint(known.Incarnation)
	if _, err := w.Leader.Call(rpc.Register, e.Buf, w.CommitTimeout); err != nil {
		return 0, err
	}
	known, err = w.askRegistered(id)
	if err == nil && known.Nonce != nonce {
		err = base.ErrNotLeader // another process registered under this id first, so the caller must retry
	}
	return known.Incarnation, err
}

func (w *Writer) handleRegister(fields *wire.Decoder) bus.RespondFunc {
	nodeID, nonce, replaces := fields.String(), fields.Uint(), fields.Uint()
	return func() ([]byte, error) { return nil, w.Proposer.Register(nodeID, nonce, replaces) }
}

func (w *Writer) askRegistered(id string) (known fsm.Registration, err error) {
	var e wire.Encoder
	e.String(id)
	answer, err := w.Leader.Call(rpc.Registered, e.Buf, w.CommitTimeout)
	if err != nil {
		return known, err
	}
	fields := wire.Decoder{Buf: answer}
	known = fsm.Registration{Incarnation: fields.Uint(), Nonce: fields.Uint()}
	return known, fields.Err
}

func (w *Writer) handleRegistered(fields *wire.Decoder) bus.RespondFunc {
	nodeID := fields.String()
	return func() ([]byte, error) {
		if w.Replica.Quarantined() {
			return nil, base.ErrNotLeader
		}
		known, _ := w.Machine.Registered(nodeID)
		var e wire.Encoder
		e.Uint(known.Incarnation)
		e.Uint(known.Nonce)
		return e.Buf, nil
	}
}
