package blocking

import (
	"context"
	"slices"
	"strconv"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// absenceTimeout is how long a node or agent may be unreachable before the leader cancels its blocked clients. An agent
// needs part of that time to fail over to another node.
const absenceTimeout = 1500 * time.Millisecond

const waiterInterval = 100 * time.Millisecond

// checkWaiters runs at the leader, and cancels the blocked clients whose node or agent is gone. Otherwise they would be
// served elements that nobody receives.
func (w *Waiters) checkWaiters() {
	if w.Dir.Health.IsFull() {
		return
	}
	counts := w.Machine.Waiters()
	own := w.Outbox.Incarnation()
	now := time.Now()
	w.mu.Lock()
	if len(counts) == 0 {
		w.lastSeen = nil
		w.mu.Unlock()
		return
	}
	if w.lastSeen == nil || now.Sub(w.lastPoll) > absenceTimeout {
		// Forget when nodes and agents were last seen, because polling has paused, as it does while another node leads.
		w.lastSeen = map[uint64]time.Time{}
	}
	var gone []uint64
	for incarnation := range counts {
		last, known := w.lastSeen[incarnation]
		id := w.Machine.RegisteredAs(incarnation)
		unlinked := w.Peers.Knows(id) && w.Peers.Link(id) == nil // a known node without a link has probably exited
		switch {
		case !known || incarnation == own || w.listeners[incarnation] != nil:
			w.lastSeen[incarnation] = now
		case now.Sub(last) > absenceTimeout, unlinked && now.Sub(last) > absenceTimeout/10:
			gone = append(gone, incarnation)
			w.lastSeen[incarnation] = now // restart absenceTimeout, so that a failed cancellation of the blocked clients is retried
		}
	}
	ask := now.Sub(w.lastPoll) > absenceTimeout/8
	if ask {
		w.lastPoll = now
	}
	w.mu.Unlock()
	for _, incarnation := range gone {
		go w.endWaiters(incarnation)
	}
	if ask {
		for _, l := range w.Peers.AllLinks() {
			l.Send(rpc.Listening, nil, w.noteListening)
		}
	}
}

// reconnectGrace is how long an agent has to reopen the connection on which it receives its blocked clients' replies,
// before those clients are cancelled.
const reconnectGrace = 50 * time.Millisecond

// endOrphans cancels an agent's blocked clients, unless the agent listens for their replies at some node. It runs after
// the agent's connection has closed: its process has probably exited, and checkWaiters alone would let its clients take
// elements for another second.
func (w *Waiters) endOrphans(incarnation uint64) {
	if w.Ctx.Err() != nil || w.Machine.Waiters()[incarnation] == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(w.Ctx, w.Scaled(bus.QueryTimeout))
	defer cancel()
	voters, _ := w.Group.OtherVoters()
	answers := [][]byte{w.listening()}
	for _, answer := range bus.CallAll(ctx, w.Peers.Links(voters), rpc.Listening, nil) {
		answers = append(answers, answer)
	}
	for _, answer := range answers {
		if slices.Contains(decodeListening(answer), incarnation) {
			return
		}
	}
	w.endWaiters(incarnation)
}

// endWaiters cancels the blocked clients of the node or agent with this incarnation. Clients that are still connected
// register again.
func (w *Waiters) endWaiters(incarnation uint64) {
	w.Writer.WriteCommand(w.Ctx, fsm.Call{Args: [][]byte{[]byte("UNAWAIT"), []byte("0"), strconv.AppendUint(nil, incarnation, 10)}})
}

func (w *Waiters) noteListening(answer []byte, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || w.lastSeen == nil {
		return
	}
	for _, incarnation := range decodeListening(answer) {
		w.lastSeen[incarnation] = time.Now()
	}
}

func (w *Waiters) handleListening(*wire.Decoder) bus.RespondFunc {
	return func() ([]byte, error) { return w.listening(), nil }
}

// listening encodes the response to the Listening RPC: the incarnations of this node and of the agents that receive
// their blocked clients' replies through it.
func (w *Waiters) listening() []byte {
	var e wire.Encoder
	e.Uint(w.Outbox.Incarnation())
	w.mu.Lock()
	defer w.mu.Unlock()
	for incarnation := range w.listeners {
		e.Uint(incarnation)
	}
	return e.Buf
}

func decodeListening(answer []byte) (incarnations []uint64) {
	d := wire.Decoder{Buf: answer}
	for d.Left() > 0 && d.Err == nil {
		incarnations = append(incarnations, d.Uint())
	}
	return incarnations
}
