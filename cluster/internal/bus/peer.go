package bus

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
)

// peer maintains the link to one other node. It redials whenever the link breaks, until Peers drops the node.
type peer struct {
	peers *Peers
	id    string

	log *slog.Logger // rate-limited, because a node that is down is dialled repeatedly

	verified atomic.Pointer[Process] // the process last verified to be this member; nil if there is none

	wentSilent atomic.Bool // whether the last link went silent before it broke, which suggests a network fault and not an exit

	redial base.Signal // skips the redial backoff, because the node may be back or have a new address
	stop   chan struct{}

	mu        sync.Mutex
	address   string // bus address to dial
	lastHello Hello  // the node's most recent hello; zero until there is one
	link      *Link  // the current link; nil while it is down
	dialErr   error  // why the last dial failed; nil while there is a link
}

// Process is the process that a link has most recently verified to be a given member. It remains valid while the link
// is down.
type Process struct {
	Hello
	address string          // resolved address of the link, so that an election need not wait for a name lookup
	Current context.Context // cancelled when the process is replaced or no longer trusted
	end     context.CancelFunc
	Slots   Slots
}

// Address returns the resolved address at which the link reached the process.
func (p *Process) Address() string { return p.address }

func (p *peer) current() *Link {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.link
}

func (p *peer) set(l *Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link = l
	if l == nil {
		return
	}
	p.dialErr = nil
	p.lastHello = l.Peer
	next := &Process{Hello: l.Peer, address: l.Address()}
	if before := p.verified.Load(); before != nil && before.Boot == next.Boot {
		next.Current, next.end = before.Current, before.end
	} else {
		p.clearVerified()
		next.Current, next.end = context.WithCancel(context.Background())
	}
	p.verified.Store(next)
}

// clearVerified forgets the member's verified process, and cancels its Current context, which closes raft's connections
// to it.
func (p *peer) clearVerified() {
	if before := p.verified.Swap(nil); before != nil {
		before.end()
	}
}

// These constants bound one dial, and the exponential backoff with which a node that is down is redialled.
const (
	DialTimeout   = time.Second
	MinRedialWait = 20 * time.Millisecond
	MaxRedialWait = 500 * time.Millisecond
)

func (p *peer) run() {
	defer p.clearVerified()
	wait := MinRedialWait
	for {
		l, err := p.dial()
		if err == nil {
			wait = MinRedialWait
			p.useLink(l)
		} else {
			p.noteFailure(err)
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
			wait = min(2*wait, MaxRedialWait)
		case <-p.redial:
			wait = MinRedialWait
		case <-p.stop:
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

// dial opens a link to the member. It rejects a process that merely has the member's address or id: see
// PeerFilter.ExpectMember.
func (p *peer) dial() (*Link, error) {
	p.mu.Lock()
	address := p.address
	p.mu.Unlock()
	b := p.peers.Bus
	verify := b.filter.ExpectMember(p.id)
	l, err := b.DialLink(address, p.id, b.Scaled(DialTimeout))
	if err != nil {
		return nil, err
	}
	if err := verify(l.Peer); err != nil {
		l.Close()
		p.clearVerified()
		b.filter.Rejected(address, l.Peer, err)
		return nil, err
	}
	return l, nil
}

// noteFailure stores the error of a failed dial for Peers.Failure, and reports it to the PeerFilter.
func (p *peer) noteFailure(err error) {
	p.mu.Lock()
	isNews := p.dialErr == nil && p.verified.Load() != nil
	p.dialErr = err
	p.mu.Unlock()
	if isNews && !p.peers.IsClosing() {
		p.log.Warn("lost the connection to a member", "peer", p.id, "error", err)
	}
	p.peers.Bus.filter.DialFailed(p.id, err, p.log)
}

// useLink publishes and runs a new link until it breaks or Peers drops the node.
func (p *peer) useLink(l *Link) {
	p.set(l)
	p.peers.Bus.Address.checkClientAddress(l.conn.LocalAddr(), l.conn.RemoteAddr())
	for _, callback := range p.peers.up {
		callback(l)
	}
	broken := make(chan error, 1)
	go func() { broken <- l.Run() }()
	select {
	case err := <-broken:
		p.wentSilent.Store(l.IsLate(p.peers.DeliveryTimeout() / 2))
		p.set(nil)
		p.peers.Log.Debug("link down", "peer", p.id, "error", err)
		for _, callback := range p.peers.down {
			callback(l)
		}
	case <-p.stop:
		p.set(nil)
		l.Close()
		<-broken
	}
}
