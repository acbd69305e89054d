package resp

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/status"
	"holdfast/cluster/tick"
	"holdfast/fsm/wire"
)

// Placement spreads the clients that ask where to connect, as with SENTINEL, over the nodes. All nodes have to give a
// client the same answer, so the leader keeps the list of the nodes that accept clients, and broadcasts it several
// times a second. The answers tell the leader which nodes are alive:
//
//	question askPlacement: term | nodes: { id | address }
//	answer:                id | whether the node accepts clients
//
// A stopping node broadcasts the question with term 0, which changes no list, but makes the leader ask again without
// delay.
const (
	placementInterval = 100 * time.Millisecond
	steadyIntervals   = 3 // placementIntervals between two broadcasts while every member answers and is on the list

	// The leader takes a node off the placement list
	//
	//   - when the node says that it accepts no clients, because it is stopping,
	//   - when there is no connection to it for maxBroken broadcasts in a row, as when its process has ended,
	//   - when it has not answered for maxSilence, as when it is paused.
	maxBroken  = 2
	maxSilence = time.Second

	// rejoinDelay is how long a node has to keep answering the leader's broadcasts before it returns to the placement
	// list, unless the list is empty. A node that crashes at each start therefore moves no clients.
	rejoinDelay = time.Second

	// maxIntervalsWithoutList is how many placementIntervals a node waits for a placement list from a leader. It then
	// takes itself off its own copy of the list, because it may be cut off from the other nodes.
	maxIntervalsWithoutList = 30
)

// place is a node that accepts clients, with the address at which it does.
type place struct{ id, address string }

// places is a list of nodes that accept clients. The leader's list is sorted by id.
type places []place

// find returns the node to which the client with this IP address is assigned, by rendezvous hashing. If a node leaves
// the list, only its own clients are reassigned. The result is empty if there are no nodes.
func (p places) find(client string) (found place) {
	if client == "::1" {
		client = "127.0.0.1" // a client that reached localhost at ::1 dials the other nodes at 127.0.0.1, so both must hash alike
	}
	var most [sha256.Size]byte
	for _, candidate := range p {
		weight := sha256.Sum256([]byte(client + " " + candidate.id))
		if found.id == "" || bytes.Compare(weight[:], most[:]) > 0 {
			found, most = candidate, weight
		}
	}
	return found
}

// primary returns the primary of the emulated Redis Cluster shard, to which all clients are sent. It is the leader,
// which saves them a hop. If the leader is not in the list, any node will do as long as all nodes name the same one.
func (p places) primary(leader string) place {
	if i := slices.IndexFunc(p, func(one place) bool { return one.id == leader }); i >= 0 {
		return p[i]
	}
	return p.find("")
}

func (p places) has(id string) bool {
	return slices.ContainsFunc(p, func(one place) bool { return one.id == id })
}

func (p places) without(id string) places {
	return slices.DeleteFunc(slices.Clone(p), func(one place) bool { return one.id == id })
}

// placement is a node's copy of the leader's list of the nodes that accept clients.
type placement struct {
	self string // this node's id

	mu     sync.Mutex
	places places
	term   uint64 // term of the leader that has sent the list
	// leader is the leader's id as this node knew it when the list arrived, to notice a new primary. It is "" unless
	// Redis Cluster is emulated.
	leader               string
	intervalsWithoutList int  // placementIntervals since the last list arrived
	open                 bool // this node is ready to accept clients

	urgent atomic.Bool // a node has announced that it is stopping, so the leader broadcasts at its next interval
}

func (p *placement) current() places {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.places
}

func (p *placement) currentTerm() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.term
}

func (p *placement) isOpen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.open
}

func (p *placement) setOpen(open bool) {
	p.mu.Lock()
	p.open = open
	p.mu.Unlock()
}

// liveness is the leader's record of how a node has answered the placement broadcasts.
type liveness struct {
	answered time.Time // when the node last answered
	since    time.Time // the node has answered every broadcast since this time; zero if it missed the last
	broken   int       // number of consecutive broadcasts without a connection to the node
}

// runPlacement maintains the list of the nodes that accept clients, until the server stops. At the leader it broadcasts
// the list, and at other nodes it notices when no list arrives.
func (s *Server) runPlacement() {
	var leading uint64 // the term in which this node, as leader, has collected its current liveness records
	var seen map[string]*liveness
	for interval := 0; ; interval++ {
		select {
		case <-s.draining.Done():
			return
		case <-tick.Next(placementInterval):
		}
		if !s.placement.isOpen() {
			s.placement.setOpen(s.node.Ready() == nil)
		}
		now := s.node.Membership()
		if now.LeaderID != now.NodeID || now.NodeID == "" {
			s.countIntervalWithoutList(now.NodeID)
			seen = nil
			continue
		}
		urgent := s.placement.urgent.Swap(false)
		if !urgent && interval%steadyIntervals != 0 && allResponsive(now.Members, s.placement.current(), seen) {
			continue
		}
		now = s.store.Status()
		if now.LeaderID != now.NodeID {
			continue
		}
		if leading != now.Term || seen == nil {
			leading, seen = now.Term, map[string]*liveness{}
		}
		next := s.placement.current()
		for changed := true; changed; { // broadcast a changed list at once, without waiting for the next interval
			next, changed = s.askPlaces(now, next, seen)
		}
	}
}

// allResponsive reports whether every member is connected, is on the placement list and has answered the last
// broadcast.
func allResponsive(members []status.Member, list places, seen map[string]*liveness) bool {
	return len(members) == len(list) && !slices.ContainsFunc(members, func(m status.Member) bool {
		return !m.Reachable || !slices.Contains(list, place{m.ID, m.Client}) || seen[m.ID] == nil || seen[m.ID].since.IsZero()
	})
}

// announceLeaving tells all nodes that this one is stopping, so that the leader updates the placement list at its next
// interval.
func (s *Server) announceLeaving() {
	var e wire.Encoder
	e.Uint(0)
	s.placement.urgent.Store(true)
	s.node.Broadcast(s.background, encodeQuestion(askPlacement, e.Buf))
}

// countIntervalWithoutList counts a placementInterval in which this node did not lead. After maxIntervalsWithoutList of
// them without a list from a leader, it takes this node off its own list.
func (s *Server) countIntervalWithoutList(self string) {
	p := &s.placement
	p.mu.Lock()
	p.intervalsWithoutList++
	cutOff, places, term := p.intervalsWithoutList == maxIntervalsWithoutList, p.places, p.term
	p.mu.Unlock()
	if cutOff && len(places) > 1 {
		s.usePlaces(term, places.without(self))
	}
}

// askPlaces broadcasts the placement list, records the nodes' answers in seen, and returns the list that follows from
// them.
func (s *Server) askPlaces(now Status, places places, seen map[string]*liveness) (next places, changed bool) {
	var e wire.Encoder
	e.Uint(now.Term)
	for _, one := range places {
		e.String(one.id)
		e.String(one.address)
	}
	open := map[string]bool{} // whether a node accepts clients, by the id of each node that has answered
	for _, answer := range s.node.Broadcast(s.background, encodeQuestion(askPlacement, e.Buf)) {
		d := wire.Decoder{Buf: answer}
		if id, takes := d.String(), d.Bool(); d.Err == nil {
			open[id] = takes
		}
	}
	at := time.Now()
	for _, m := range now.Members {
		a := seen[m.ID]
		if a == nil {
			// without a liveness record, as at a new leader, assume that the node has been answering the broadcasts
			a = &liveness{answered: at, since: at.Add(-rejoinDelay)}
			seen[m.ID] = a
		}
		takes, answered := open[m.ID]
		a.note(m, answered, at)
		stays := places.has(m.ID) && (takes || !answered) && a.broken < maxBroken && at.Sub(a.answered) < maxSilence
		returns := takes && (at.Sub(a.since) >= rejoinDelay || len(places) == 0)
		if m.Client != "" && (stays || returns) {
			next = append(next, place{m.ID, m.Client})
		}
	}
	slices.SortFunc(next, func(a, b place) int { return cmp.Compare(a.id, b.id) })
	return next, !slices.Equal(next, places)
}

func (a *liveness) note(m status.Member, answered bool, at time.Time) {
	switch {
	case answered:
		a.answered, a.broken = at, 0
		if a.since.IsZero() {
			a.since = at
		}
		return
	case m.Reachable:
		a.broken = 0
	default:
		a.broken++
	}
	a.since = time.Time{}
}

// receivePlaces handles the question askPlacement: it adopts the leader's list, and answers whether this node accepts
// clients.
func (s *Server) receivePlaces(question []byte) []byte {
	d := wire.Decoder{Buf: question}
	term := d.Uint()
	var list places
	for d.Left() > 0 && d.Err == nil {
		list = append(list, place{d.String(), d.String()})
	}
	if term == 0 && len(list) == 0 {
		s.placement.urgent.Store(true)
	} else if d.Err == nil {
		s.usePlaces(term, list)
	}
	var e wire.Encoder
	e.String(s.placement.self)
	e.Bool(s.placement.isOpen() && !s.leaving.Load())
	return e.Buf
}

// usePlaces adopts a placement list, unless the current one is from a later term. It notifies the Sentinel clients
// whose node has changed.
func (s *Server) usePlaces(term uint64, list places) {
	leader := ""
	if s.cfg.EmulateCluster { // in the emulated shard, a new leader changes the primary even if the list is the same
		leader = s.role.Membership().LeaderID
	}
	p := &s.placement
	p.mu.Lock()
	defer p.mu.Unlock() // held until notifySwitches has queued its messages, so that they keep their order
	if term < p.term {
		return
	}
	changed := !slices.Equal(p.places, list) || leader != p.leader || s.cfg.EmulateCluster && term != p.term
	p.places, p.term = list, term
	p.leader = leader
	p.intervalsWithoutList = 0
	if changed {
		s.notifySwitches(list)
	}
}

// openPlaces returns the nodes that accept clients, without those to which this node's connection has just broken. The
// leader will soon take those off the placement list, but their clients ask for another node at once. A node that is
// cut off from the cluster also leaves itself out, since it does not report itself as a Redis master then.
func (s *Server) openPlaces() places {
	now := s.role.Membership()
	return s.withoutLost(s.placement.current(), &now)
}

func (s *Server) withoutLost(open places, now *Status) places {
	for _, m := range now.Members {
		if !m.Reachable || m.Self && s.isCutOff(now) {
			open = open.without(m.ID)
		}
	}
	return open
}

// choose returns the node that a client should use. While Redis Cluster is emulated, that is the primary, since
// Sentinel clients check its role.
func (s *Server) choose(open places, client *socket) place {
	if s.cfg.EmulateCluster {
		return open.primary(s.role.Membership().LeaderID)
	}
	return open.find(client.clientHost())
}
