package offer_test

import "math/bits"

// This file adds commit offers and reads to the model of Raft.

// rules is a set of the conditions below. The functions of the model take those that are dropped.
type rules uint16

const (
	// The leader offers an entry only if:
	ownTerm         rules = 1 << iota // it is of the leader's term
	durable                           // it is on the leader's disk
	termCommitted                     // an entry of the leader's term is committed
	votersCommitted                   // the latest configuration is committed
	leaderVotes                       // the leader is a voter
	followerVotes                     // so is the follower
	majority                          // two voters are a majority

	// The follower accepts only if:
	noLaterTerm // it knows no later term
	sameEntry   // its entry at that index has the offered term

	// A read index:
	coversOffers // includes what was offered
	asksForLog   // is lowered to the end of a recipient's log; without this rule, to its commit index
)

// offers are all that the leader of a term has sent. Each arrives at any later time, repeatedly or never.
type offers struct {
	to    [nodes]set        // indexes
	terms [maxEntries]uint8 // of the entries at those indexes
}

// offer sends every offer that is allowed. One that a real leader omits is like one that is lost.
func (s *state) offer(dropped rules) {
	for a := range uint8(nodes) {
		n := &s.nodes[a]
		for i := n.commit + 1; n.leads && i <= n.last; i++ {
			for b := range uint8(nodes) {
				if b != a && n.objections(a, b, i)&^dropped == 0 {
					s.offers[n.term].to[b] |= 1 << i
					s.offers[n.term].terms[i] = n.entries[i].term
				}
			}
		}
	}
}

// objections returns the rules that forbid n, which is node a, to offer index i to node b.
func (n *node) objections(a, b, i uint8) rules {
	return ownTerm.unless(n.entries[i].term == n.term) |
		durable.unless(i <= n.durable()) |
		termCommitted.unless(n.termIsCommitted()) |
		votersCommitted.unless(n.votersAreCommitted()) |
		leaderVotes.unless(n.voters().has(a)) |
		followerVotes.unless(n.voters().has(b)) |
		majority.unless(n.voters().size() <= 3)
}

func (r rules) unless(kept bool) rules {
	if kept {
		return 0
	}
	return r
}

// offerSteps visits the states in which node b has accepted an offer.
func (s *state) offerSteps(b uint8, dropped rules, visit func(state, step)) {
	f := &s.nodes[b]
	for term := range s.term + 1 {
		o := &s.offers[term]
		for i := f.commit + 1; i <= f.last && !f.late; i++ {
			objections := noLaterTerm.unless(f.term <= term) | sameEntry.unless(f.entries[i].term == o.terms[i])
			if !o.to[b].has(i) || objections&^dropped != 0 {
				continue
			}
			next := s.commit(b, i, term)
			next.nodes[b].follow(max(f.term, term))
			visit(next, step{b, "accepts the offer of", i})
		}
	}
}

// readsStale reports whether a read that arrives now can get an index below what any node has committed.
// The read is confirmed at once and all recipients report, since silence and delay only raise the part of its
// index that covers committed entries.
func (s *state) readsStale(dropped rules) bool {
	stale := those(func(a uint8) bool {
		n := &s.nodes[a]
		if !n.leads || !n.termIsCommitted() {
			return false
		}
		confirming := those(func(b uint8) bool { return s.nodes[b].term <= n.term })
		return confirming.isMajorityOf(n.voters()) && s.readIndex(n, dropped) < s.committed.last
	})
	return stale != 0
}

func (s *state) readIndex(leader *node, dropped rules) uint8 {
	index := leader.commit
	if dropped&coversOffers != 0 {
		return index
	}
	for b, indexes := range s.offers[leader.term].to {
		offered := uint8(bits.Len8(uint8(indexes >> 1))) // the highest, or 0
		reported := s.nodes[b].last
		if dropped&asksForLog != 0 {
			reported = s.nodes[b].commit
		}
		index = max(index, min(offered, reported))
	}
	return index
}
