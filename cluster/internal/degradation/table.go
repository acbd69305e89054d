package degradation

import (
	"slices"
	"time"
)

// Row holds the latencies that one voter has measured. An unknown latency is 0.
type Row struct {
	Disk  time.Duration            // duration of a write to the voter's log
	Links map[string]time.Duration // latency of the voter's probes to each other voter, by node id
}

// Table holds the measurements of one round: a Row for each participating voter, by node id.
type Table struct {
	Rows map[string]Row
	Need int // number of followers that form a majority together with a leader
}

// link returns the latency between two voters. It takes the worse direction, because entries travel one way and
// forwarded writes the other.
func (t Table) link(a, b string) time.Duration { return max(t.Rows[a].Links[b], t.Rows[b].Links[a]) }

// bestLink returns the lowest latency between any two voters, or 0 if no link has been measured.
func (t Table) bestLink() (best time.Duration) {
	for a := range t.Rows {
		for b := range t.Rows {
			if latency := t.link(a, b); latency > 0 && (best == 0 || latency < best) {
				best = latency
			}
		}
	}
	return best
}

// commit estimates the latency of a commit under the given leader if the voter named by without ("" for none) takes no
// part. The estimate is the leader's disk latency, or link plus disk of the slowest follower of the fastest majority,
// whichever is longer. It returns false if that voter is the leader, or if no majority is left.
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

// best returns the lowest commit latency that any leader achieves if the voter named by without ("" for none) takes no
// part. found is false if no majority is left.
func (t Table) best(without string) (best time.Duration, found bool) {
	for id := range t.Rows {
		if latency, ok := t.commit(id, without); ok && (!found || latency < best) {
			best, found = latency, true
		}
	}
	return best, found
}

// Successors returns the voters that would make good leaders without the present leader: those whose estimated commit
// latency is not Slow compared with the best.
func (t Table) Successors(leader string) (ids []string) {
	best, _ := t.best(leader)
	for id := range t.Rows {
		if latency, ok := t.commit(id, leader); ok && !Slow(latency, best) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Subject identifies what a verdict is about: the node Node or, if Peer is set, the link between Node and Peer.
type Subject struct{ Node, Peer string }

// Between returns the Subject for the link between two nodes. The order of the ids does not matter.
func Between(a, b string) Subject { return Subject{min(a, b), max(a, b)} }

// Slowdown says how much slower a node or link is than the best alternative.
type Slowdown struct {
	Subject
	// Latency is the estimated commit latency with the node as leader, or the link's probe latency. Baseline is the
	// best commit latency without the node or, for a link, of the whole cluster.
	Latency, Baseline time.Duration
	Disk              bool // the node's own disk, and not its links, determines Latency
}

// Slow returns the nodes and links that are slow in this round. A node is slow if it would be a slow leader compared
// with the best majority without it. A link is slow compared with the cluster's best commit latency.
func (t Table) Slow() map[Subject]Slowdown {
	slow := map[Subject]Slowdown{}
	overall, hasMajority := t.best("")
	for id, row := range t.Rows {
		latency, _ := t.commit(id, "")
		if baseline, ok := t.best(id); ok && Slow(latency, baseline) {
			slow[Subject{Node: id}] = Slowdown{Subject{Node: id}, latency, baseline, latency == row.Disk}
		}
		for peer := range t.Rows {
			if hasMajority && Slow(t.link(id, peer), overall) {
				slow[Between(id, peer)] = Slowdown{Subject: Between(id, peer), Latency: t.link(id, peer), Baseline: overall}
			}
		}
	}
	return slow
}
