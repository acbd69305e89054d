package propose

import (
	"time"

	"holdfast/fsm"
)

// knowsVersion waits until this leader can tell whether the cluster version is 1 or 2, which an unapplied entry of an
// earlier term may decide. It waits with a Raft barrier, and returns false if that fails or the node closes. From
// version 3 on no wait is needed, because the version recorded in the state overrides an outdated one that a leader
// stamps on an entry.
func (p *Proposer) knowsVersion() bool {
	r := p.Group.Raft()
	term := r.CurrentTerm()
	if p.Versions.Reached() >= fsm.VersionEntryMarks || p.Replica.AppliedTerm() == term {
		return true
	}
	done := make(chan error, 1)
	p.Replica.AfterBarrier(r, term, func(err error) { done <- err })
	select {
	case err := <-done:
		if err == nil {
			return true
		}
		_, changed := p.Leader.Current()
		p.Leader.WaitChange(p.Ctx, changed, 5*time.Millisecond)
	case <-p.Ctx.Done():
	}
	return false
}
