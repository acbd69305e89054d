package propose

import (
	"cmp"
)

// SetRefusal stops the proposals because no majority can store them, or with nil resumes them. Reads go on meanwhile.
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

// Refusal returns an error if this node leads, and too few nodes can store an entry: see base.IsUnstorable.
func (p *Proposer) Refusal() error {
	if why := p.refusal.Load(); why != nil {
		return *why
	}
	return nil
}

// RefuseWaiting ends all writes that wait at this node with the refusal, if there is one.
func (p *Proposer) RefuseWaiting() {
	if why := p.Refusal(); why != nil {
		p.refuse(why)
		p.Outbox.NotRun(0, why)
	}
}
