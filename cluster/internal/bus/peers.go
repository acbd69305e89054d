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
	closed bool // whether Close has been called, after which no node is added

	ownMemory Memory // guarded by mu

	up, down []func(*Link) // callbacks of OnLinkUp and OnLinkDown; fixed once the bus runs
}

// PeersDeps holds the dependencies of a Peers.
type PeersDeps struct {
	*base.Env
	Bus *Bus
}

// NewPeers returns a Peers that knows no other node yet.
func NewPeers(deps PeersDeps) *Peers {
	return &Peers{PeersDeps: deps, byID: map[string]*peer{}}
}

// OnLinkUp registers f to be called with each new link, before any response is read from it. It must be called before
// Bus.Start, and f must not block.
func (ps *Peers) OnLinkUp(f func(*Link)) { ps.up = append(ps.up, f) }

// OnLinkDown registers f to be called with each link that breaks while its node is still known. It must be called
// before Bus.Start, and f must not block.
func (ps *Peers) OnLinkDown(f func(*Link)) { ps.down = append(ps.down, f) }

// Reach begins to maintain a link to the node id at address. An address from the node's own hello takes precedence.
func (ps *Peers) Reach(id, address string) {
	if ps.LastHello(id).NodeID == "" {
		ps.add(id, address)
	}
}

// Knows reports whether Peers maintains a link to the node id, even if that link is down at present.
func (ps *Peers) Knows(id string) bool { return ps.get(id) != nil }

// LastHello returns the most recent hello of the node id. It is zero if this node has not heard from that one since it
// started.
func (ps *Peers) LastHello(id string) Hello {
	p := ps.get(id)
	if p == nil {
		return Hello{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastHello
}

// Verified returns the process that a link has most recently verified to be the given member, or nil.
func (ps *Peers) Verified(id string) *Process {
	if p := ps.get(id); p != nil {
		return p.verified.Load()
	}
	return nil
}

// add begins to maintain a link to the node id. If the node is already known, a new address replaces the old one.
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

// Replace makes the process that sent hello h the current one for its node, and closes the links to and from that
// node's earlier processes. Those have exited or hang, or else the new process would have been refused.
func (ps *Peers) Replace(h Hello) {
	p := ps.add(h.NodeID, h.Bus)
	if p == nil {
		return
	}
	p.mu.Lock()
	p.lastHello = h
	earlier := p.link
	p.mu.Unlock()
	if earlier != nil && earlier.Peer.Boot != h.Boot {
		earlier.Close()
	}
	ps.Bus.EndLinks(func(from Hello) bool { return from.NodeID == h.NodeID && from.Boot != h.Boot })
	p.redial.Send()
}

// Keep drops all nodes whose id is not in members, and closes their links.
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

// Address returns the bus address of the node id, which may be this node, or "" while it is unknown.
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

// Close drops all nodes, and prevents new ones from being added.
func (ps *Peers) Close() {
	ps.mu.Lock()
	ps.closed = true
	ps.mu.Unlock()
	ps.Keep(nil)
}

// Failure returns why the last dial to the node id failed. It returns nil if there is a link, or if no dial has failed
// yet.
func (ps *Peers) Failure(id string) error {
	p := ps.get(id)
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dialErr
}

// IsOutOfReach reports, for a member without a link, whether the network seems to be the cause. If so, the member may
// well be running.
func (ps *Peers) IsOutOfReach(id string) bool {
	err := ps.Failure(id)
	if name, ok := errors.AsType[*net.DNSError](err); ok && name.IsNotFound { // a container's DNS name disappears when it exits
		return false
	}
	if p := ps.get(id); p != nil && errors.Is(err, syscall.ECONNREFUSED) {
		// A refused connection usually means that the process has exited. But if the member went silent first, a
		// firewall may be the cause.
		return p.wentSilent.Load()
	}
	return err == nil || errors.As(err, new(net.Error))
}

// Refusal returns the TLS error of any node whose last dial failed in the handshake, or nil if there is none.
func (ps *Peers) Refusal() error {
	for _, p := range ps.all() {
		if err := ps.Failure(p.id); errors.As(err, new(*peertls.Error)) {
			return fmt.Errorf("%s: %w", p.id, err)
		}
	}
	return nil
}
