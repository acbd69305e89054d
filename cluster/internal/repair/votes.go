package repair

import (
	"slices"

	"holdfast/fsm/wire"
)

// report is one member's part in a divergence check.
type report struct {
	node    string
	voter   bool
	sum     string   // the digest of the member's state; "" if it has sent none
	sources []string // the nodes whose faults that state may share (see Provenance); empty if they are unknown
}

// rightDigest returns the digest that the reports of all members show to be right, or "" if they show none. A digest is
// right if every voter has it, and no other member has another. A silent non-voter does not count, because one whose id has
// been replaced never answers again. Otherwise a digest needs at least two votes (see votes), because one fault can explain
// a single vote, and one of two majorities:
//
//   - more votes than all other digests and the silent voters together, or
//   - more votes than all other digests together, and a majority of the voters.
func rightDigest(reports []report) string {
	reports = slices.DeleteFunc(slices.Clone(reports), func(r report) bool { return !r.voter && r.sum == "" })
	if !slices.ContainsFunc(reports, func(r report) bool { return r.sum != reports[0].sum }) {
		return reports[0].sum
	}
	holders := map[string][]report{}
	voters, silent, cast := 0, 0, 0
	for _, r := range reports {
		if !r.voter {
			continue
		}
		voters++
		if r.sum == "" {
			silent++
			continue
		}
		holders[r.sum] = append(holders[r.sum], r)
	}
	for _, same := range holders {
		cast += votes(same)
	}
	for sum, same := range holders {
		own := votes(same)
		lead := own - (cast - own)
		if own >= 2 && (lead > silent || lead > 0 && len(same) > voters/2) {
			return sum
		}
	}
	return ""
}

// votes returns how many of the voters that have one digest are known to have reached it independently, which means that
// no two of them share a source. The result is at least 1.
func votes(holders []report) int {
	fewestFirst := func(a, b report) int { return len(a.sources) - len(b.sources) }
	var counted []string // the sources of the holders that have a vote
	n := 0
	for _, r := range slices.SortedStableFunc(slices.Values(holders), fewestFirst) {
		if len(r.sources) > 0 && !overlap(r.sources, counted) {
			counted = append(counted, r.sources...)
			n++
		}
	}
	return max(n, 1)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(id string) bool { return slices.Contains(b, id) })
}

// verdict is the result of a divergence check, which the leader sends to all members.
type verdict struct {
	index   uint64
	right   string   // the result of rightDigest
	reports []report // node and sum of each member that has sent a digest
}

// differ reports whether any two nodes have reported different digests.
func (v verdict) differ() bool {
	return slices.ContainsFunc(v.reports, func(r report) bool { return r.sum != v.reports[0].sum })
}

// encode returns the verdict in wire format:
//
//	index | voters | reports | { node | is voter | digest } | right digest
//
// Release 0.5.0 and earlier ignore the last field, and take the digest of more than half of the voters for right. To
// make them reach the same verdict, the message claims one voter, and marks only the holders of the right digest.
func (v verdict) encode() []byte {
	var e wire.Encoder
	e.Uint(v.index)
	e.Uint(1)
	e.Uint(uint64(len(v.reports)))
	for _, r := range v.reports {
		e.String(r.node)
		e.Bool(r.sum == v.right)
		e.String(r.sum)
	}
	e.String(v.right)
	return e.Buf
}

// decodeVerdict decodes the verdict of any release. A leader of release 0.5.0 or earlier does not know which states are
// copies, so its verdict shows a digest to be right only if all voters have it and no member differs.
func decodeVerdict(b []byte) (verdict, error) {
	d := wire.Decoder{Buf: b}
	v := verdict{index: d.Uint()}
	silent := d.Uint()
	for range d.Count() {
		node, voter, sum := d.String(), d.Bool(), d.String()
		v.reports = append(v.reports, report{node: node, sum: sum})
		if voter {
			silent--
		}
	}
	switch {
	case d.Left() > 0:
		v.right = d.String()
	case len(v.reports) > 0 && silent == 0 && !v.differ():
		v.right = v.reports[0].sum
	}
	return v, d.Err
}
