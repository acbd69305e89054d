package replica

const (
	healthy  = iota
	diverged // this node's state differs from the majority's
	repaired // the state was replaced by the leader's, but no digest check has confirmed it yet
)

// Quarantined reports whether clients must not be answered from this node's copy, because it has diverged from the
// majority's and no repair has been confirmed. Package repair decides that.
func (c *Replica) Quarantined() bool { return c.trust.Load() != healthy }

// Diverged reports whether this node's copy is known to differ from the majority's, and has not been replaced yet.
func (c *Replica) Diverged() bool { return c.trust.Load() == diverged }

// MarkDiverged records that this node's copy differs from the majority's, which quarantines the node.
func (c *Replica) MarkDiverged() { c.trust.Store(diverged) }

// MarkRepaired records that a diverged copy was replaced by the leader's. The node stays quarantined until MarkHealthy.
func (c *Replica) MarkRepaired() { c.trust.CompareAndSwap(diverged, repaired) }

// MarkHealthy lets this node answer clients from its copy again, and reports whether it was quarantined.
func (c *Replica) MarkHealthy() (lifted bool) { return c.trust.Swap(healthy) != healthy }
