package offer_test

import "math/bits"

// This file models Raft with changes of one voter at a time, and with the leader's late fsync.
//
// An election is one step, and takes the next unused term. So is the delivery of an entry, from any node that
// still believes that it leads. Acknowledgements arrive at any later time or never. Followers learn of
// commits from offers alone. There are no snapshots, and no disk loses what was fsynced.

const (
	nodes      = 5 // the last one is never added or removed
	maxTerm    = 4
	maxEntries = 6
)

// set holds nodes or indexes.
type set uint8

func (s set) has(i uint8) bool { return s&(1<<i) != 0 }
func (s set) size() int        { return bits.OnesCount8(uint8(s)) }

func (s set) isMajorityOf(voters set) bool { return 2*(s&voters).size() > voters.size() }

// entry is identified by its term and index. It is a configuration if its voters differ from its predecessor's.
type entry struct {
	term   uint8
	voters set
}

// log begins with an entry of term 1 at index 0, which all nodes have committed.
type log struct {
	entries [maxEntries]entry
	last    uint8
}

func (l *log) voters() set { return l.entries[l.last].voters }

// upTo returns the log without the entries behind i.
func (l log) upTo(i uint8) log {
	clear(l.entries[i+1:])
	l.last = min(l.last, i)
	return l
}

func (l *log) contains(prefix log) bool { return l.upTo(prefix.last) == prefix }

func (l *log) add(e entry) {
	l.last++
	l.entries[l.last] = e
}

// rank orders logs by how up to date they are.
func (l *log) rank() uint8 { return l.entries[l.last].term*maxEntries + l.last }

type node struct {
	log
	term, commit uint8
	leads        bool
	late         bool         // the last entry is not durable, so the node answers nobody and appends nothing
	match        [nodes]uint8 // what others have acknowledged, whether or not this leader has heard it
}

func (n *node) durable() uint8 {
	if n.late {
		return n.last - 1
	}
	return n.last
}

func (n *node) termIsCommitted() bool { return n.entries[n.commit].term == n.term }

// votersAreCommitted reports whether no configuration follows the commit index.
func (n *node) votersAreCommitted() bool {
	for i := n.commit; i < n.last; i++ {
		if n.entries[i].voters != n.voters() {
			return false
		}
	}
	return true
}

func (n *node) follow(term uint8) { *n = node{log: n.log, term: term, commit: n.commit} }

// bounds limit what happens in a run. Power cuts have no limit.
type bounds struct{ voters, elections, commands, changes uint8 }

type state struct {
	nodes     [nodes]node
	offers    [maxTerm + 1]offers // by term
	term      uint8               // the latest
	left      bounds
	committed log  // all that any node has ever committed
	forked    bool // a commit has contradicted that, or the log of a later leader
}

// start returns the state in which node 0 leads term 1.
func start(b bounds) state {
	s := state{term: 1, left: b}
	s.committed.entries[0] = entry{1, 1<<b.voters - 1}
	for i := range s.nodes {
		s.nodes[i] = node{log: s.committed, term: 1}
	}
	s.nodes[0].leads = true
	return s
}

// step describes how a state was reached: a node, what it does, and a number that completes the phrase.
type step struct {
	node uint8
	does string
	what uint8
}

// raftSteps visits the states that node a can bring about.
func (s *state) raftSteps(a uint8, visit func(state, step)) {
	n := &s.nodes[a]
	visit(s.cutPower(a), step{a, "loses power, and keeps its log up to", n.durable()})
	for quorum := range set(1 << nodes) {
		if s.left.elections > 0 && s.wouldElect(quorum, a) {
			visit(s.elect(quorum, a), step{a, "is elected by the bit set", uint8(quorum)})
		}
	}
	if !n.leads {
		return
	}
	if n.late {
		visit(s.sync(a), step{a, "fsyncs", n.last})
	} else if s.left.commands > 0 {
		visit(s.propose(a), step{a, "appends command", n.last + 1})
	}
	mayChange := s.left.changes > 0 && !n.late && n.termIsCommitted() && n.votersAreCommitted()
	for b := range uint8(nodes) {
		if mayChange && b < nodes-1 {
			visit(s.change(a, b), step{a, "adds or removes voter", b})
		}
		f := &s.nodes[b]
		isMember := (n.voters() | n.entries[n.commit].voters).has(b)
		if b != a && isMember && f.term <= n.term && !f.late && n.match[b] < n.last {
			visit(s.replicate(a, b), step{a, "replicates an entry to", b})
		}
	}
	for i := n.commit + 1; i <= n.durable(); i++ {
		stored := those(func(b uint8) bool { return b == a || n.match[b] >= i })
		if n.entries[i].term == n.term && stored.isMajorityOf(n.voters()) {
			visit(s.commit(a, i, n.term), step{a, "commits", i})
		}
	}
}

// those returns the nodes that meet a condition.
func those(meets func(uint8) bool) (s set) {
	for i := range uint8(nodes) {
		if meets(i) {
			s |= 1 << i
		}
	}
	return s
}

// supporters returns the nodes that would vote for a.
func (s *state) supporters(a uint8) set {
	return those(func(b uint8) bool { return !s.nodes[b].late && s.nodes[b].rank() <= s.nodes[a].rank() })
}

// wouldElect admits only bare majorities, because a further vote merely keeps a node from following earlier leaders.
func (s *state) wouldElect(quorum set, a uint8) bool {
	voters := s.nodes[a].voters()
	return quorum.has(a) && quorum.size() == voters.size()/2+1 && quorum&voters&s.supporters(a) == quorum
}

func (s state) elect(quorum set, a uint8) state {
	s.left.elections--
	s.term++
	for b := range uint8(nodes) {
		if quorum.has(b) {
			s.nodes[b].follow(s.term)
		}
	}
	n := &s.nodes[a]
	n.leads = true
	n.add(entry{n.term, n.voters()})
	return s
}

func (s state) cutPower(a uint8) state {
	n := &s.nodes[a]
	*n = node{log: n.upTo(n.durable()), term: n.term}
	return s
}

func (s state) propose(a uint8) state {
	s.left.commands--
	n := &s.nodes[a]
	n.add(entry{n.term, n.voters()})
	n.late = true
	return s
}

func (s state) sync(a uint8) state {
	s.nodes[a].late = false
	return s
}

func (s state) change(a, b uint8) state {
	s.left.changes--
	n := &s.nodes[a]
	n.add(entry{n.term, n.voters() ^ 1<<b})
	return s
}

func (s state) replicate(a, b uint8) state {
	n, f := &s.nodes[a], &s.nodes[b]
	f.follow(n.term)
	n.match[b]++
	if sent := n.upTo(n.match[b]); !f.contains(sent) {
		f.log = sent
	}
	return s
}

// commit lets node a commit up to i on the word of a term's leader.
func (s state) commit(a, i, term uint8) state {
	s.nodes[a].commit = i
	prefix := s.nodes[a].upTo(i)
	if prefix.contains(s.committed) {
		s.committed = prefix
	}
	lacking := those(func(b uint8) bool {
		n := &s.nodes[b]
		return n.leads && n.term >= term && !n.contains(prefix)
	})
	s.forked = lacking != 0 || !s.committed.contains(prefix)
	return s
}

// losesCommit reports whether a committed entry is contradicted, or missing at a node that could win the next election.
func (s *state) losesCommit() bool {
	usurpers := those(func(a uint8) bool {
		n := &s.nodes[a]
		votes := s.supporters(a) & n.voters()
		return votes.has(a) && votes.isMajorityOf(n.voters()) && !n.contains(s.committed)
	})
	return s.forked || usurpers != 0
}
