package propose

import (
	"bytes"
	"slices"
)

// holdBack removes the batches that the state machine would defer at once because it is still serving blocked clients,
// and keeps them until it has finished. Their senders would otherwise have to hit the moment between two such backlogs,
// which a distant sender can miss every time. holding reports whether any batch is held.
func (p *Proposer) holdBack(batches []pendingBatch) (rest []pendingBatch, holding bool) {
	var held []pendingBatch
	for _, b := range batches {
		if !p.Machine.WaitsForServing(b.Section) {
			rest = append(rest, b)
			continue
		}
		b.Requests = bytes.Clone(b.Requests) // the leader's own batch is in a buffer that the next one reuses
		held = append(held, b)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = append(p.held, held...)
	return rest, len(p.held) > 0
}

// releaseHeld returns the held batches to the front of the queue.
func (p *Proposer) releaseHeld() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.held) > 0 {
		p.batches, p.held = slices.Concat(p.held, p.batches), nil
	}
}
