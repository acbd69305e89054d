package leadership

import "time"

// handOverPause is the least time between two tries of a node to hand leadership over because its clock is off. Nodes may
// disagree on which clock is off: leadership then moves no faster than this.
const handOverPause = 5 * time.Second

// leaveToBetterClock hands leadership over if this node's clock is off and its successor's is
// right.
func (t *Transfer) leaveToBetterClock() {
	by, off, _ := t.Clocks.Skew(t.NodeID)
	justTried := time.Since(t.leftForClock) < handOverPause
	if !off || !t.Leader.IsSelf() || justTried {
		return
	}
	others, _ := t.Group.OtherVoters()
	id := t.successor(others)
	if !t.wouldStay(id) {
		return // that node would be no better
	}
	t.leftForClock = time.Now()
	t.Log.Warn("this node's clock is skewed; transferring leadership", "by", by, "to", id)
	if err := t.transferTo(id, "clock skew"); err != nil {
		t.Log.Warn("leadership transfer failed", "error", err)
	}
}

// leaveQuarantined gives leadership to a node that is fit to lead. It does not wait for the result.
func (t *Transfer) leaveQuarantined() {
	select {
	case t.leaving <- struct{}{}:
	default:
		return
	}
	go func() {
		defer t.leaving.Unlock()
		t.Log.Warn("this node is quarantined; transferring leadership")
		if err := t.Within(t.ElectionTimeout); err != nil {
			t.Log.Warn("leadership transfer failed", "error", err)
		}
	}()
}
