package bus

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/lograte"
	"holdfast/cluster/peertls"
)

// Peers keeps a link to every other node that this one knows of.
type Peers struct {
	PeersDeps

	mu     sync.Mutex
	byID   map[string]*peer
	closed bool // no node is added any more

	up, down []func(*Link) // do not change once the bus runs
}

// PeersDeps is what a Peers is given.
type PeersDeps struct {
	*base.Env
	Bus *Bus
}

// NewPeers returns a Peers.
func NewPeers(deps PeersDeps) *Peers {
	return &Peers{PeersDeps: deps, byID: map[string]*peer{}}
}

// OnLinkUp has f called with each new link, before any answer is read from it. It must precede Bus.Start, and f must not block.
func (ps *Peers) OnLinkUp(f func(*Link)) { ps.up = append(ps.up, f) }

// OnLinkDown is OnLinkUp for a link that has broken while its node is still known.
func (ps *Peers) OnLinkDown(f func(*Link)) { ps.down = append(ps.down, f) }

// Reach begins to keep a link to a node. An address that the node has told by itself takes precedence over this one.
func (ps *Peers) Reach(id, address string) {
	if ps.Said(id).NodeID == "" {
		ps.add(id, address)
	}
}

// Knows reports whether a link to a node is kept, even if it is down.
func (ps *Peers) Knows(id string) bool { return ps.get(id) != nil }

// Said returns what a node has said of itself last. It is empty if this node has not heard of it since its start.
func (ps *Peers) Said(id string) Hello {
	p := ps.get(id)
	if p == nil {
		return Hello{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said
}

// Verified returns the process that a link has last shown to be a member, or nil.
func (ps *Peers) Verified(id string) *Process {
	if p := ps.get(id); p != nil {
		return p.verified.Load()
	}
	return nil
}

// add begins to keep a link to a node. If the node is known already, a new address replaces the old
// one.
func (ps *Peers) add(id, address string) *peer {
	if id == ps.NodeID || id == "" {
		return nil
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byID[id]
	if ps.closed {
		return p
	}
	if p == nil {
		p = &peer{peers: ps, id: id, address: address, log: lograte.Limit(ps.Log), redial: base.NewSignal(), stop: make(chan struct{})}
		ps.byID[id] = p
		go p.run()
		return p
	}
	p.mu.Lock()
	moved := address != "" && address != p.address
	if moved {
		p.address = address
	}
	p.mu.Unlock()
	if moved {
		p.redial.Send()
	}
	return p
}

// Replace makes the process in h the one of its node. The links to and from earlier processes end: these are
// gone, or they hang and do not answer, or the new one would have been refused.
func (ps *Peers) Replace(h Hello) {
	p := ps.add(h.NodeID, h.Bus)
	if p == nil {
		return
	}
	p.mu.Lock()
	p.said = h
	earlier := p.link
	p.mu.Unlock()
	if earlier != nil && earlier.Peer.Boot != h.Boot {
		earlier.Close()
	}
	ps.Bus.EndLinks(func(from Hello) bool { return from.NodeID == h.NodeID && from.Boot != h.Boot })
	p.redial.Send()
}

// Keep drops all nodes that are not members.
func (ps *Peers) Keep(members map[string]bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, p := range ps.byID {
		if !members[id] {
			close(p.stop)
			delete(ps.byID, id)
		}
	}
}

func (ps *Peers) all() []*peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return slices.Collect(maps.Values(ps.byID))
}

// AllLinks returns the links that are up.
func (ps *Peers) AllLinks() (links []*Link) {
	for _, p := range ps.all() {
		if l := p.current(); l != nil {
			links = append(links, l)
		}
	}
	return links
}

func (ps *Peers) get(id string) *peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.byID[id]
}

// Link returns the link to a node, or nil while it is down.
func (ps *Peers) Link(id string) *Link {
	if p := ps.get(id); p != nil {
		return p.current()
	}
	return nil
}

// Links returns the links to these nodes, without those that are down.
func (ps *Peers) Links(ids []string) []*Link {
	links := make([]*Link, 0, len(ids))
	for _, id := range ids {
		if l := ps.Link(id); l != nil {
			links = append(links, l)
		}
	}
	return links
}

// Address returns where a node can be dialled, or "" while that is unknown.
func (ps *Peers) Address(id string) string {
	if id == ps.NodeID {
		return ps.Bus.Address.Advertised()
	}
	p := ps.get(id)
	if p == nil {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.address
}

// Close drops all nodes for good.
func (ps *Peers) Close() {
	ps.mu.Lock()
	ps.closed = true
	ps.mu.Unlock()
	ps.Keep(nil)
}

// Failure returns why there is no link to a node, or nil if there is one or none was tried yet.
func (ps *Peers) Failure(id string) error {
	p := ps.get(id)
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}

// IsOutOfReach reports whether the network keeps this node from a member without a link. If so, the member may well be running.
func (ps *Peers) IsOutOfReach(id string) bool {
	err := ps.Failure(id)
	if name, ok := errors.AsType[*net.DNSError](err); ok && name.IsNotFound { // the name of a container ends with it
		return false
	}
	if p := ps.get(id); p != nil && errors.Is(err, syscall.ECONNREFUSED) {
		return p.faded.Load() // a firewall can refuse too
	}
	return err == nil || errors.As(err, new(net.Error))
}

// Refusal returns why TLS to a node came to nothing, or nil.
func (ps *Peers) Refusal() error {
	for _, p := range ps.all() {
		if err := ps.Failure(p.id); errors.As(err, new(*peertls.Error)) {
			return fmt.Errorf("%s: %w", p.id, err)
		}
	}
	return nil
}
