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

// Clients that ask where to connect are spread over the nodes: see SENTINEL. All nodes have to give a
// client the same answer. So the leader decides which nodes take clients, and tells the list to all
// nodes several times a second. Their answers tell it which nodes are there:
//
//	question askPlacement: term | nodes: { id | address }
//	answer:                id | whether the node takes clients
//
// A node that stops sends the question with term 0, which changes no list, so that the leader asks without delay.
const (
	placementInterval = 100 * time.Millisecond
	calmIntervals     = 3 // between two questions while every member answers and is on the list

	// The leader takes a node off the list
	//   - when the node says so, because it stops,
	//   - when there is no connection to it at so many questions in a row: its process has ended,
	//   - when it has not answered for a while, as if it were paused.
	maxBroken  = 2
	maxSilence = time.Second

	// A node has to answer for this long before it is on the list again, unless no other is there. So a node
	// that crashes at each start moves no clients.
	returnTime = time.Second

	// After so many intervals without a word from a leader, a node names only the other nodes: this one
	// may be cut off from them.
	maxUnled = 30
)

// place is a node that takes clients.
type place struct{ id, address string }

// places has the nodes that take clients, by id.
type places []place

// find returns the node that a client belongs to (rendezvous hashing). If a node leaves the list, only its
// own clients get another one. The result is empty if there are no nodes.
func (p places) find(client string) (found place) {
	if client == "::1" {
		client = "127.0.0.1" // a client that has dialed localhost dials the other nodes at this address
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

// primary returns the node that all clients of a shard belong to: the leader, which saves them a hop. Without one that takes clients,
// any node will do as long as all name the same.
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

// placement is what a node knows of the list.
type placement struct {
	self string // this node's id

	mu     sync.Mutex
	places places
	term   uint64 // of the leader that has sent it
	leader string // in a shard, the one that this node knew of then; the list can arrive first
	unled  int    // intervals since then
	open   bool   // this node takes clients

	urgent atomic.Bool // a node has said that it stops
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

// attendance is what the leader knows of a node.
type attendance struct {
	answered time.Time // last
	since    time.Time // it has answered every question since then; zero if it does not answer
	broken   int       // questions in a row without a connection to it
}

// place takes part in the placement of clients until the server stops.
func (s *Server) place() {
	var leading uint64 // the term for which seen is valid
	var seen map[string]*attendance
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
			s.unled(now.NodeID)
			seen = nil
			continue
		}
		urgent := s.placement.urgent.Swap(false)
		if !urgent && interval%calmIntervals != 0 && allAttend(now.Members, s.placement.current(), seen) {
			continue
		}
		now = s.store.Status()
		if now.LeaderID != now.NodeID {
			continue
		}
		if leading != now.Term || seen == nil {
			leading, seen = now.Term, map[string]*attendance{}
		}
		next := s.placement.current()
		for changed := true; changed; { // tell all nodes of a change at once
			next, changed = s.askPlaces(now, next, seen)
		}
	}
}

// allAttend reports whether every member is connected, is on the list and has answered the last question.
func allAttend(members []status.Member, list places, seen map[string]*attendance) bool {
	return len(members) == len(list) && !slices.ContainsFunc(members, func(m status.Member) bool {
		return !m.Reachable || !slices.Contains(list, place{m.ID, m.Client}) || seen[m.ID] == nil || seen[m.ID].since.IsZero()
	})
}

// announceLeaving makes the leader ask at its next interval.
func (s *Server) announceLeaving() {
	var e wire.Encoder
	e.Uint(0)
	s.placement.urgent.Store(true)
	s.node.Broadcast(s.background, encodeQuestion(askPlacement, e.Buf))
}

// unled counts an interval in which this node did not lead.
func (s *Server) unled(self string) {
	p := &s.placement
	p.mu.Lock()
	p.unled++
	cutOff, places, term := p.unled == maxUnled, p.places, p.term
	p.mu.Unlock()
	if cutOff && len(places) > 1 {
		s.usePlaces(term, places.without(self))
	}
}

// askPlaces tells all nodes the list, and returns the next one. seen is changed.
func (s *Server) askPlaces(now Status, places places, seen map[string]*attendance) (next places, changed bool) {
	var e wire.Encoder
	e.Uint(now.Term)
	for _, one := range places {
		e.String(one.id)
		e.String(one.address)
	}
	open := map[string]bool{} // by the id of each node that has answered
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
			a = &attendance{answered: at, since: at.Add(-returnTime)} // a new leader has no doubts
			seen[m.ID] = a
		}
		takes, answered := open[m.ID]
		a.note(m, answered, at)
		stays := places.has(m.ID) && (takes || !answered) && a.broken < maxBroken && at.Sub(a.answered) < maxSilence
		returns := takes && (at.Sub(a.since) >= returnTime || len(places) == 0)
		if m.Client != "" && (stays || returns) {
			next = append(next, place{m.ID, m.Client})
		}
	}
	slices.SortFunc(next, func(a, b place) int { return cmp.Compare(a.id, b.id) })
	return next, !slices.Equal(next, places)
}

func (a *attendance) note(m status.Member, answered bool, at time.Time) {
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

// receivePlaces answers the leader's question.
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

// usePlaces replaces the list, unless a later leader has sent the present one.
func (s *Server) usePlaces(term uint64, list places) {
	leader := ""
	if s.cfg.EmulateCluster { // a new leader is a new primary
		leader = s.role.Membership().LeaderID
	}
	p := &s.placement
	p.mu.Lock()
	defer p.mu.Unlock() // held until all messages are queued, so that they are in order
	if term < p.term {
		return
	}
	changed := !slices.Equal(p.places, list) || leader != p.leader || s.cfg.EmulateCluster && term != p.term
	p.places, p.term = list, term
	p.leader = leader
	p.unled = 0
	if changed {
		s.tellSwitches(list)
	}
}

// openPlaces returns the nodes that take clients, without those to which the connection has just broken. The
// leader takes them off the list soon, but clients ask at once. A node that is cut off leaves itself out, since it
// does not call itself a master.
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

// choose returns the place that a client belongs to. In a shard that is the primary, since Sentinel clients check its role.
func (s *Server) choose(open places, client *socket) place {
	if s.cfg.EmulateCluster {
		return open.primary(s.role.Membership().LeaderID)
	}
	return open.find(client.clientHost())
}
