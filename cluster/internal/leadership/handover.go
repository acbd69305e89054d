package leadership

import "time"

// handOverPause is the minimum time between a node's attempts to hand leadership over because its clock is skewed.
// Nodes may disagree about whose clock is skewed, and the pause limits how fast leadership then moves.
const handOverPause = 5 * time.Second

// handOverForClockSkew transfers leadership if this node leads with a skewed clock, and the best successor has a
// correct clock and is not degraded.
func (t *Transfer) handOverForClockSkew() {
	by, off, _ := t.Clocks.Skew(t.NodeID)
	justTried := time.Since(t.lastClockHandover) < handOverPause
	if !off || !t.Leader.IsSelf() || justTried {
		return
	}
	others, _ := t.Group.OtherVoters()
	id := t.successor(others)
	if !t.wouldStay(id) {
		// Stay the leader: a successor that is degraded, or whose clock is not known to be right, would only hand
		// leadership over again.
		return
	}
	t.lastClockHandover = time.Now()
	t.Log.Warn("this node's clock is skewed; transferring leadership", "by", by, "to", id)
	if err := t.transferTo(id, "clock skew"); err != nil {
		t.Log.Warn("leadership transfer failed", "error", err)
	}
}

// handOverForQuarantine starts transferring leadership from this quarantined node to a fit one, unless such a transfer
// is already running. It does not wait for the result.
func (t *Transfer) handOverForQuarantine() {
	select {
	case t.quarantineHandover <- struct{}{}:
	default:
		return
	}
	go func() {
		defer t.quarantineHandover.Unlock()
		t.Log.Warn("this node is quarantined; transferring leadership")
		if err := t.Within(t.ElectionTimeout); err != nil {
			t.Log.Warn("leadership transfer failed", "error", err)
		}
	}()
}
