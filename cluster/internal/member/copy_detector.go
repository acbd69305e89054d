package member

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"holdfast/cluster/internal/loghistory"
)

// CopyDetector recognises peers that run from an old copy of their data directory, such as a VM snapshot. Such a copy
// has the right identity, but has forgotten votes or acknowledged entries. A real directory never goes backwards, so
// the detector remembers a HighWaterMark for each peer, and a peer that reports less is an old copy. It is safe for
// concurrent use. Package forkguard describes the other defences against old copies.
type CopyDetector struct {
	mu             sync.Mutex
	highWaterMarks map[string]HighWaterMark // what is known of each peer's data directory, by node id
	unsaved        bool
}

// Claim is what a process says about its data directory in its hello.
type Claim struct {
	ID              string
	Boot            uint64 // random id that distinguishes the process from other runs of the same node
	Directory       string // identity of the data directory; "" from a release before cluster version 3
	Term, LastIndex uint64
	AdmittedAt      uint64              // the leader's last log index before this directory was admitted; 0 if unknown
	History         *loghistory.History // history of the directory's log; nil from a release before cluster version 4
	OnRecord        string              // the member's data directory according to this node's Raft configuration, or ""
}

// Progress is a lower bound of what a peer's data directory holds.
type Progress struct {
	Term    uint64
	Acked   uint64 // last log index that the peer has acknowledged to this node in Term; a later leader may truncate it
	Applied uint64 // highest log index that the peer has applied; it is committed, so no leader truncates it
	// Committed is the last log position that the peer knew to be committed. A position also identifies the leader that
	// wrote the entry (see loghistory.Epoch), so it exposes an old copy whose log has since grown past Term, Acked and
	// Applied with other entries.
	Committed loghistory.Position `json:",omitzero"`
}

// HighWaterMark is the furthest Progress that a CopyDetector has seen of one member's data directory.
type HighWaterMark struct {
	Directory string
	Progress

	checked uint64 // boot id of the member's last process that passed the check against this Progress
	stale   error  // why the process staleBoot was found to run from an old copy
	// staleBoot is the boot id of the process that was last found to run from an old copy. The verdict applies to that
	// process only, because the operator may bring the right directory back.
	staleBoot uint64
}

// check returns an error if a claim comes from an old copy of the member's directory, and otherwise nil. The claim must
// have been made after the high-water mark was read, or a healthy member could appear to have gone backwards.
func (m HighWaterMark) check(c Claim) error {
	lacks := c.History != nil && c.History.Lacks(m.Committed)
	if c.Directory != m.Directory {
		// The member reports another data directory than the known one. A legitimate replacement was admitted to the
		// cluster after the known directory's last committed entry, so suspect only a directory that was admitted
		// earlier.
		if c.Directory != c.OnRecord && lacks && c.AdmittedAt < m.Committed.Index {
			return fmt.Errorf("%s%q has committed entry %d, which this one lacks: it is an old copy, or was replaced",
				Outdated, c.ID, m.Committed.Index)
		}
		return nil
	}
	least := m.Applied
	if c.Term == m.Term {
		least = max(least, m.Acked)
	}
	switch {
	case c.Directory == "":
	case c.Term < m.Term || c.LastIndex < least:
		return fmt.Errorf("%s%q is an old copy: it is at term %d, index %d, but had reached term %d, index %d",
			OldCopy, c.ID, c.Term, c.LastIndex, m.Term, max(m.Applied, m.Acked))
	case lacks:
		return fmt.Errorf("%s%q is an old copy: it lacks entry %d of term %d, which it had committed",
			OldCopy, c.ID, m.Committed.Index, m.Committed.Epoch.Term)
	}
	return nil
}

// Of returns a member's current high-water mark, or the zero value if there is none.
func (d *CopyDetector) Of(id string) HighWaterMark {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.highWaterMarks[id]
}

// Dialled checks the claim of a member that this node has dialled, and returns an error if it comes from an old copy.
// before is the member's high-water mark from before the dial, so the check also catches a VM that was resumed with its
// memory, and thus with the same process. If the claim passes with a new directory, the high-water mark starts afresh
// for that directory, unless the configuration records another one.
func (d *CopyDetector) Dialled(before HighWaterMark, c Claim) error {
	verdict := before.check(c)
	if c.OnRecord != "" && c.OnRecord != c.Directory || verdict != nil && before.Directory != c.Directory {
		return verdict
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.highWaterMarks[c.ID]
	if m.Directory != c.Directory {
		m = HighWaterMark{Directory: c.Directory}
		d.unsaved = true
	}
	return d.recordVerdict(m, verdict, c)
}

// Accepted checks the claim of a member that has dialled this node, and returns an error if it comes from an old copy.
// The claim may be older than the current high-water mark, so a process that has already passed a check is not compared
// again.
func (d *CopyDetector) Accepted(c Claim) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.highWaterMarks[c.ID]
	switch {
	case !known || m.Directory != c.Directory:
		return m.check(c)
	case m.checked == c.Boot:
		return d.recordVerdict(m, nil, c)
	}
	return d.recordVerdict(m, m.check(c), c)
}

// recordVerdict stores m with the outcome of a check of the process in c, and returns the verdict. A process that was
// once found stale stays so. The caller holds mu.
func (d *CopyDetector) recordVerdict(m HighWaterMark, verdict error, c Claim) error {
	switch {
	case m.staleBoot == c.Boot:
		return m.stale
	case verdict != nil:
		m.staleBoot, m.stale = c.Boot, verdict
	default:
		m.checked = c.Boot
	}
	if d.highWaterMarks == nil {
		d.highWaterMarks = map[string]HighWaterMark{}
	}
	d.highWaterMarks[c.ID] = m
	return verdict
}

// Saw raises a member's high-water mark to p. It does nothing unless directory is the one that Dialled has accepted for
// the member.
func (d *CopyDetector) Saw(id, directory string, p Progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.highWaterMarks[id]
	if directory == "" || m.Directory != directory {
		return
	}
	before := m.Progress
	if p.Term > m.Term {
		m.Term, m.Acked = p.Term, 0
	}
	if p.Term == m.Term {
		m.Acked = max(m.Acked, p.Acked)
	}
	m.Applied = max(m.Applied, p.Applied)
	if p.Committed.Index > m.Committed.Index {
		m.Committed = p.Committed
	}
	d.highWaterMarks[id] = m
	d.unsaved = d.unsaved || m.Progress != before
}

// Load restores the high-water marks that TakeUnsaved returned before a restart.
func (d *CopyDetector) Load(highWaterMarks map[string]HighWaterMark) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.highWaterMarks = highWaterMarks
}

// maxFormer is how many former members keep their high-water marks. They are kept because old copies of removed nodes
// can still elect each other.
const maxFormer = 32

// TakeUnsaved returns a copy of all high-water marks for saving to disk, or nil if none has changed since the last
// call. It first drops those of former members beyond the maxFormer most recent.
func (d *CopyDetector) TakeUnsaved(isMember func(id string) bool) map[string]HighWaterMark {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.unsaved {
		return nil
	}
	d.unsaved = false
	former := slices.DeleteFunc(slices.Collect(maps.Keys(d.highWaterMarks)), isMember)
	slices.SortFunc(former, func(a, b string) int { return cmp.Compare(d.highWaterMarks[b].Applied, d.highWaterMarks[a].Applied) })
	for _, id := range former[min(len(former), maxFormer):] {
		delete(d.highWaterMarks, id)
	}
	return maps.Clone(d.highWaterMarks)
}
