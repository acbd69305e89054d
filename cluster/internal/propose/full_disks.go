package propose

import (
	"cmp"

	"holdfast/cluster/outbox"
)

// SetNoMajorityHasRoom stops or resumes the proposals. Reads go on meanwhile.
func (p *Proposer) SetNoMajorityHasRoom(full bool) {
	if p.noMajorityHasRoom.Swap(full) == full {
		return
	}
	if full {
		p.Log.Error("rejecting writes", "error", cmp.Or(p.Dir.Health.Gone(), error(outbox.ErrDiskFull)))
	} else {
		p.Log.Info("accepting writes again")
		p.Notify()
	}
}

// RefusesWrites reports whether this node leads, and too many disks are full for an entry.
func (p *Proposer) RefusesWrites() bool { return p.noMajorityHasRoom.Load() }

// RefuseWaiting ends all writes that wait at this node with ErrDiskFull.
func (p *Proposer) RefuseWaiting() {
	p.refuse(outbox.ErrDiskFull)
	p.Outbox.NotRun(0, outbox.ErrDiskFull)
}
