package propose

import (
	"cmp"
)

// SetRefusal stops all proposals because no majority can store them; why is the error for clients. A nil error resumes
// proposals. Reads continue meanwhile.
func (p *Proposer) SetRefusal(why error) {
	if p.Refusal() == why {
		return
	}
	p.refusal.Store(&why)
	if why != nil {
		p.Log.Error("rejecting writes", "error", cmp.Or(p.Dir.Health.Gone(), why))
	} else {
		p.Log.Info("accepting writes again")
		p.Notify()
	}
}

// Refusal returns the error with which this leader refuses writes because too few nodes can store an entry, or nil. See
// base.IsUnstorable.
func (p *Proposer) Refusal() error {
	if why := p.refusal.Load(); why != nil {
		return *why
	}
	return nil
}

// RefuseWaiting fails all writes queued at this node with the error from Refusal. It does nothing if writes are not
// being refused.
func (p *Proposer) RefuseWaiting() {
	if why := p.Refusal(); why != nil {
		p.refuse(why)
		p.Outbox.NotRun(0, why)
	}
}
