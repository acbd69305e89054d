package repair

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/replica"
	"holdfast/fsm/wire"
)

// Provenance remembers whose faults this node's state may share, and with whom it is in dispute. A node that installs a
// snapshot inherits whatever is wrong with it, so its agreement with the sender proves nothing. These rules apply:
//
//  1. The sources of a state are its own node, and the sources of each snapshot that the node has installed since a check
//     last found its state right. Nodes that share a source have one vote together: see votes.
//  2. The sources are unknown after a snapshot from a release that does not send its own, and while the node is
//     quarantined, because a repair copies the leader's state. Such a node adds no vote to another's.
//  3. A snapshot's sources are on disk before the snapshot is, and join the earlier ones. The record therefore covers
//     whichever state a crash leaves.
//  4. A node refuses a snapshot that stems from a node with which it is in dispute, because its own state may be the only
//     right one.
//
// TestWrongNodeNeverWins in package cluster guards these rules.
type Provenance struct {
	ProvenanceDeps
	sent base.Signal // tells watchDigests that a member has installed this node's snapshot

	saving base.Mutex // held while the record changes, which includes a write to the disk

	mu     sync.Mutex
	record provenanceRecord
}

// provenanceRecord is what a Provenance keeps on disk. A directory without one has the zero value.
type provenanceRecord struct {
	Copied    []string `json:",omitempty"` // the sources of the unchecked snapshots, sorted
	Unknown   bool     `json:",omitempty"` // the sources of one such snapshot are unknown
	Index     uint64   `json:",omitempty"` // log index of the latest such snapshot; only a later check covers it
	Opponents []string `json:",omitempty"` // the nodes whose states differed from this one's in an unsettled dispute, sorted
}

// ProvenanceDeps lists the dependencies of a Provenance.
type ProvenanceDeps struct {
	*base.Env
	Dir     *datadir.Dir
	Replica *replica.Replica
}

// NewProvenance returns the Provenance of a state that is no copy. Quarantine.Load reads the disk's record into it.
func NewProvenance(deps ProvenanceDeps) *Provenance {
	return &Provenance{ProvenanceDeps: deps, sent: base.NewSignal(), saving: base.NewMutex()}
}

// load reads the record from the disk. If that fails, the sources are unknown.
func (p *Provenance) load() {
	var record provenanceRecord
	if err := p.Dir.Storage.LoadProvenance(&record); err != nil {
		p.Log.Warn("record of the state's sources ignored; the state counts as a copy until it is checked", "error", err)
		record = provenanceRecord{Unknown: true}
	}
	p.set(record)
}

func (p *Provenance) get() provenanceRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

func (p *Provenance) set(record provenanceRecord) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record = record
}

// update changes the record, first on disk and then in memory. change must not modify the record's slices in place.
func (p *Provenance) update(change func(*provenanceRecord)) error {
	p.saving.Lock()
	defer p.saving.Unlock()
	old := p.get()
	next := old
	change(&next)
	if next.Unknown == old.Unknown && next.Index == old.Index && slices.Equal(next.Copied, old.Copied) && slices.Equal(next.Opponents, old.Opponents) {
		return nil
	}
	if err := p.Dir.Storage.SaveProvenance(next); err != nil {
		return fmt.Errorf("record the state's sources: %w", err)
	}
	p.set(next)
	return nil
}

// sources returns the ids of the nodes whose faults this node's state may share, or nil if they are unknown.
func (p *Provenance) sources() []string {
	record := p.get()
	if record.Unknown || p.Replica.Quarantined() {
		return nil
	}
	return union(record.Copied, p.NodeID)
}

// Opponents returns the ids of the nodes whose states differ from this node's in an unsettled dispute. The result is
// read-only.
func (p *Provenance) Opponents() []string { return p.get().Opponents }

func union(ids []string, more ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(ids, more))))
}

// labelPrefix begins the label of a snapshot. Earlier releases send a MessagePack array in the label's place, which
// never begins like it.
const labelPrefix = "\x00"

// Label returns the encoded sources that accompany this node's snapshot, or an error if the snapshot must not be sent
// because it may hold a state that is known to be wrong.
func (p *Provenance) Label() ([]byte, error) {
	if p.Replica.Quarantined() || p.Dir.Storage.Diverged() {
		return nil, errors.New("this node's snapshot may hold a diverged state")
	}
	return appendSources([]byte(labelPrefix), p.sources()), nil
}

// NoteSent makes the next divergence check due at once, because a member has installed this node's snapshot. Until that
// check, the cluster has one independent state fewer.
func (p *Provenance) NoteSent() { p.sent.Send() }

// Accept records that this node is about to install the snapshot at a log index, which sender has sent with the given
// label. The node must not install the snapshot if Accept returns an error.
func (p *Provenance) Accept(sender string, index uint64, label []byte) error {
	var sources []string
	if encoded, labelled := strings.CutPrefix(string(label), labelPrefix); labelled {
		sources = decodeSources([]byte(encoded))
	}
	if overlap(union(sources, sender), p.Opponents()) {
		return fmt.Errorf("the snapshot of %s would overwrite a disputed state: see holdfast status", sender)
	}
	return p.update(func(r *provenanceRecord) {
		r.Copied = union(r.Copied, sources...)
		r.Unknown = r.Unknown || len(sources) == 0
		r.Index = max(r.Index, index)
	})
}

// noteVerdict updates the record with the result of a check. mine is this node's digest, or "" if it has none. A dispute
// with a node lasts until the two agree or a check shows a digest to be right, and so outlasts that node's silence.
func (p *Provenance) noteVerdict(v verdict, mine string) {
	err := p.update(func(r *provenanceRecord) {
		switch {
		case v.right != "" && v.right == mine && v.index > r.Index:
			*r = provenanceRecord{}
		case v.right != "" || p.Replica.Quarantined():
			r.Opponents = nil
		case mine != "":
			for _, other := range v.reports {
				r.Opponents = slices.DeleteFunc(slices.Clone(r.Opponents), func(id string) bool { return id == other.node })
				if other.sum != mine {
					r.Opponents = union(r.Opponents, other.node)
				}
			}
		}
	})
	if err != nil {
		p.LimitedLog.Error("result of the divergence check not stored", "error", err)
	}
}

// dropDispute ends this node's dispute without a check, for a node that takes part in none.
func (p *Provenance) dropDispute() {
	if err := p.update(func(r *provenanceRecord) { r.Opponents = nil }); err != nil {
		p.LimitedLog.Error("end of the dispute not stored", "error", err)
	}
}

func appendSources(buf []byte, sources []string) []byte {
	e := wire.Encoder{Buf: buf}
	for _, id := range sources {
		e.String(id)
	}
	return e.Buf
}

// decodeSources decodes what appendSources has appended. It returns nil, which means unknown, if that is malformed.
func decodeSources(b []byte) (sources []string) {
	d := wire.Decoder{Buf: b}
	for d.Left() > 0 && d.Err == nil {
		sources = append(sources, d.String())
	}
	if d.Err != nil {
		return nil
	}
	return sources
}
