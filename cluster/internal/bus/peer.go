package bus

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/cluster/internal/base"
)

// peer is another node. While it is known, its link is dialled again whenever it breaks.
type peer struct {
	peers *Peers
	id    string

	log *slog.Logger // limited, because a node that is down is dialled again and again

	verified atomic.Pointer[Process] // nil until a link has reached the member

	faded atomic.Bool // the last link was silent before it broke, which the end of a process is not

	redial base.Signal // dial now: the node may be back, or at another address
	stop   chan struct{}

	mu      sync.Mutex
	address string // where to dial
	said    Hello  // what the node has said of itself last; empty until then
	link    *Link  // nil while it is down
	refused error  // why the last dial failed; nil while there is a link
}

// Process is the process that a link has last shown to be a member. It stays while the link is down.
type Process struct {
	Hello
	address string          // where the link led: an election must not wait for a name lookup
	Current context.Context // ends when another process takes its place
	end     context.CancelFunc
	Slots   Slots
}

// Address returns where the link to the process led.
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
	p.refused = nil
	p.said = l.Peer
	next := &Process{Hello: l.Peer, address: l.Address()}
	if before := p.verified.Load(); before != nil && before.Boot == next.Boot {
		next.Current, next.end = before.Current, before.end
	} else {
		p.distrust()
		next.Current, next.end = context.WithCancel(context.Background())
	}
	p.verified.Store(next)
}

// distrust ends raft's connections to the verified process.
func (p *peer) distrust() {
	if before := p.verified.Swap(nil); before != nil {
		before.end()
	}
}

// A node that is down is dialled again and again, at growing intervals.
const (
	DialTimeout   = time.Second
	MinRedialWait = 20 * time.Millisecond
	MaxRedialWait = 500 * time.Millisecond
)

func (p *peer) run() {
	defer p.distrust()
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

// dial opens a link to the member, and to nobody who only has its address or its id.
func (p *peer) dial() (*Link, error) {
	p.mu.Lock()
	address := p.address
	p.mu.Unlock()
	b := p.peers.Bus
	verify := b.gate.ExpectMember(p.id)
	l, err := b.DialLink(address, p.id, b.Scaled(DialTimeout))
	if err != nil {
		return nil, err
	}
	if err := verify(l.Peer); err != nil {
		l.Close()
		p.distrust()
		b.gate.Rejected(address, l.Peer, err)
		return nil, err
	}
	return l, nil
}

// noteFailure keeps the reason for Failure, and tells the gate.
func (p *peer) noteFailure(err error) {
	p.mu.Lock()
	isNews := p.refused == nil && p.verified.Load() != nil
	p.refused = err
	p.mu.Unlock()
	if isNews && !p.peers.IsClosing() {
		p.log.Warn("lost the connection to a member", "peer", p.id, "error", err)
	}
	p.peers.Bus.gate.DialFailed(p.id, err, p.log)
}

// useLink keeps a link until it breaks or the node is dropped.
func (p *peer) useLink(l *Link) {
	p.set(l)
	p.peers.Bus.Address.checkClientAddress(l.conn.LocalAddr(), l.conn.RemoteAddr())
	for _, tell := range p.peers.up {
		tell(l)
	}
	broken := make(chan error, 1)
	go func() { broken <- l.Run() }()
	select {
	case err := <-broken:
		p.faded.Store(l.IsLate(p.peers.DeliveryTimeout() / 2))
		p.set(nil)
		p.peers.Log.Debug("link down", "peer", p.id, "error", err)
		for _, tell := range p.peers.down {
			tell(l)
		}
	case <-p.stop:
		p.set(nil)
		l.Close()
		<-broken
	}
}
