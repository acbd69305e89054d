package propose

import (
	"time"

	"holdfast/fsm"
)

// knowsVersion waits until this leader can tell version 1 from version 2: an entry of an earlier term that it has not
// applied yet may decide that. From version 3 on, the state overrides the stamp of a leader that is behind.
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
