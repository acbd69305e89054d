package bus

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/cluster/internal/base"
	"holdfast/fsm"
)

// sideConn is the kind of connection of a side link: an additional RPC link beside the one that Peers maintains.
const sideConn byte = 'T'

// SideLinks maintains an additional link to each member, opened on first use. It is for RPCs that must neither wait
// behind client traffic nor hold it up, since one dropped packet stalls its whole TCP connection.
type SideLinks struct {
	peers *Peers
	byID  sync.Map // maps a node id to its *sideLink
}

type sideLink struct {
	mu     base.Mutex // guards the other fields, and is held for the whole of a dial
	link   *Link
	failed time.Time // when the last dial failed
}

// Side returns a new, empty set of side links, which shares no connection with any other set.
func (ps *Peers) Side() *SideLinks { return &SideLinks{peers: ps} }

// Call sends an RPC on the side link to the member id, and waits for the response. A side link that misses the timeout
// is closed, so that the next call dials a new one. A release without side links is asked on the ordinary link.
func (s *SideLinks) Call(id string, kind byte, payload []byte, timeout time.Duration) ([]byte, error) {
	l, err := s.Open(id)
	if err != nil {
		return nil, err
	}
	answer, err := l.Call(kind, payload, timeout)
	if errors.Is(err, errNoResponse) && l.Peer.Supports() >= fsm.VersionTrials {
		l.Close()
		<-l.Done()
	}
	return answer, err
}

// Open returns the side link to the process that was last verified to be the member id (see Peers.Verified), and dials
// the link if necessary. It waits for at most two dials: another caller's and its own. For a release without side links
// it returns the ordinary link.
func (s *SideLinks) Open(id string) (*Link, error) {
	process := s.peers.Verified(id)
	if process == nil {
		return nil, ErrLinkDown
	}
	if process.Supports() < fsm.VersionTrials {
		if l := s.peers.Link(id); l != nil {
			return l, nil
		}
		return nil, ErrLinkDown
	}
	known, _ := s.byID.LoadOrStore(id, &sideLink{mu: base.NewMutex()})
	side := known.(*sideLink)
	select {
	case side.mu <- struct{}{}:
		defer side.mu.Unlock()
	case <-time.After(s.peers.Scaled(DialTimeout)):
		return nil, ErrLinkDown
	}
	if side.link != nil && !side.link.isDown() {
		return side.link, nil
	}
	if s.peers.Link(id) == nil || time.Since(side.failed) < MaxRedialWait/2 {
		// Do not dial a member whose ordinary link is down, or whose side link has just failed to connect; Peers
		// already redials a member that is down.
		return nil, ErrLinkDown
	}
	var err error
	side.link, err = s.dial(process)
	if err != nil {
		side.failed = time.Now()
	}
	return side.link, err
}

func (s *SideLinks) dial(to *Process) (*Link, error) {
	conn, theirs, err := s.peers.Bus.Dial(sideConn, to.address, to.NodeID, s.peers.Scaled(DialTimeout))
	if err != nil {
		return nil, err
	}
	if theirs.Boot != to.Boot {
		conn.Close()
		return nil, ErrLinkDown
	}
	conn.side = true
	l := newLink(conn, theirs)
	go func() {
		defer context.AfterFunc(to.Current, l.Close)()
		l.Run()
	}()
	return l, nil
}

func (b *Bus) acceptSide(conn *Conn, theirs Hello, refused error) error {
	conn.side = true
	return b.acceptLink(conn, theirs, refused)
}

// TakeLongest returns the size in bytes of the longest message that this node has sent since the last call, except on
// side links.
func (b *Bus) TakeLongest() int { return int(b.longest.Swap(0)) }
