package replica

const (
	healthy  = iota
	diverged // the state differs from the majority's
	repaired // the state was replaced by the leader's, but no check has confirmed it yet
)

// Quarantined reports whether clients must not be answered from this copy. Package repair decides that.
func (c *Replica) Quarantined() bool { return c.trust.Load() != healthy }

// Diverged reports whether the copy is known to be wrong.
func (c *Replica) Diverged() bool { return c.trust.Load() == diverged }

// MarkDiverged begins the quarantine.
func (c *Replica) MarkDiverged() { c.trust.Store(diverged) }

// MarkRepaired records that a wrong copy was replaced. The quarantine goes on.
func (c *Replica) MarkRepaired() { c.trust.CompareAndSwap(diverged, repaired) }

// MarkHealthy ends the quarantine, and reports whether there was one.
func (c *Replica) MarkHealthy() (lifted bool) { return c.trust.Swap(healthy) != healthy }
