package pace

import (
	"slices"
	"time"
)

// Row is what one voter has measured. What is unknown is 0.
type Row struct {
	Disk  time.Duration            // a write to its log
	Links map[string]time.Duration // a trial with each other voter
}

// Table has the rows of the voters that take part in a round.
type Table struct {
	Rows map[string]Row
	Need int // followers that make a majority with a leader
}

// link returns the worse of the two directions, because entries go one way and forwarded writes the other.
func (t Table) link(a, b string) time.Duration { return max(t.Rows[a].Links[b], t.Rows[b].Links[a]) }

// bestLink returns 0 if none is known.
func (t Table) bestLink() (best time.Duration) {
	for a := range t.Rows {
		for b := range t.Rows {
			if takes := t.link(a, b); takes > 0 && (best == 0 || takes < best) {
				best = takes
			}
		}
	}
	return best
}

// commit returns how long a commit takes under a leader and without one voter, or false if no majority is left.
func (t Table) commit(leader, without string) (time.Duration, bool) {
	acknowledged := []time.Duration{0}
	for id, row := range t.Rows {
		if id != leader && id != without {
			acknowledged = append(acknowledged, t.link(leader, id)+row.Disk)
		}
	}
	if leader == without || len(acknowledged) <= t.Need {
		return 0, false
	}
	slices.Sort(acknowledged)
	return max(t.Rows[leader].Disk, acknowledged[t.Need]), true
}

// best is commit under the best leader.
func (t Table) best(without string) (best time.Duration, found bool) {
	for id := range t.Rows {
		if takes, ok := t.commit(id, without); ok && (!found || takes < best) {
			best, found = takes, true
		}
	}
	return best, found
}

// Successors returns the voters under which a commit would not be slow without the present leader.
func (t Table) Successors(leader string) (ids []string) {
	best, _ := t.best(leader)
	for id := range t.Rows {
		if takes, ok := t.commit(id, leader); ok && !Slow(takes, best) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Subject is a node, or with a Peer the link between the two.
type Subject struct{ Node, Peer string }

// Between returns the subject for a link.
func Between(a, b string) Subject { return Subject{min(a, b), max(a, b)} }

// Limp says by how much a subject is slow.
type Limp struct {
	Subject
	Takes, Could time.Duration // a commit with the subject, and one without it
	Disk         bool          // the node's disk explains it
}

// Slow returns the nodes and links that are slow in this round. A node is slow if it would be a slow leader.
func (t Table) Slow() map[Subject]Limp {
	slow := map[Subject]Limp{}
	overall, hasMajority := t.best("")
	for id, row := range t.Rows {
		takes, _ := t.commit(id, "")
		if could, ok := t.best(id); ok && Slow(takes, could) {
			slow[Subject{Node: id}] = Limp{Subject{Node: id}, takes, could, takes == row.Disk}
		}
		for peer := range t.Rows {
			if hasMajority && Slow(t.link(id, peer), overall) {
				slow[Between(id, peer)] = Limp{Subject: Between(id, peer), Takes: t.link(id, peer), Could: overall}
			}
		}
	}
	return slow
}
