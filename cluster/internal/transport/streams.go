package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
)

// streams makes the bus the raft.StreamLayer of raft's transport. Raft knows a node only by its id
// here, never by host and port: it pools connections and remembers votes by address, and an address
// can pass from one member to another.
type streams struct {
	*Deps

	accepted chan net.Conn // from acceptRaft to Accept
	spares   spares

	mu     sync.Mutex
	raftOf map[uint64]*raftConns // by the boot id of the process that dialled; none is empty
}

// ServerAddr implements raft.ServerAddressProvider. This node's own address names the candidate in a
// vote, so it has the directory as well.
func (s *streams) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == s.NodeID {
		return consensus.MemberAddress(string(id), s.Dir.ID), nil
	}
	return raft.ServerAddress(id), nil
}

// busAddr is the address at which other nodes dial this one.
type busAddr string

func (busAddr) Network() string  { return "tcp" }
func (a busAddr) String() string { return string(a) }

func (s *streams) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.Ctx.Done():
		return nil, raft.ErrTransportShutdown
	}
}

func (s *streams) Addr() net.Addr { return busAddr(s.Address.Advertised()) }

// Close is called by raft's transport; the bus itself ends with the node.
func (s *streams) Close() error { return nil }

// Dial takes a connection that is ready, if there is one.
func (s *streams) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if conn := s.spares.take(string(id)); conn != nil {
		return conn, nil
	}
	// Raft passes the timeout of a whole request. While it waits for a connection, it does not ask
	// again, although the node may be back, and it cannot stop. So it gets less time for a
	// connection.
	return s.dialRaft(string(id), min(timeout, s.Scaled(bus.DialTimeout)))
}

// memberProcess returns the process whose answers count as those of a member.
func (s *streams) memberProcess(id string) (*bus.Process, error) {
	if process := s.Peers.Verified(id); process != nil && s.Group.IsRecorded(&process.Hello) {
		return process, nil
	}
	return nil, fmt.Errorf("node %q has not been reached", id)
}

// dialRaft connects to the process of a member. The hello names that process, and any other one closes
// the connection unanswered, so the proof costs an election no round trip. The connection ends when
// another process takes its place.
func (s *streams) dialRaft(id string, timeout time.Duration) (net.Conn, error) {
	process, err := s.memberProcess(id)
	if err != nil {
		return nil, err
	}
	conn, err := s.Bus.DialProcess(rpc.RaftConn, process, timeout)
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(process.Current, func() { conn.Close() })
	closeAndRelease := func() error {
		release()
		return conn.Close()
	}
	return &hookedConn{&requestConn{Conn: conn}, closeAndRelease}, nil
}

// refuseRaft returns an error unless both nodes are members. A node that has lost its votes must not vote.
func (s *streams) refuseRaft(theirs bus.Hello) error {
	if theirs.Boot == s.Boot {
		return errors.New("this node has dialled itself")
	}
	if theirs.ClusterID == "" || theirs.ClusterID != s.Dir.ClusterID() || s.Group.Raft() == nil {
		return errors.New("not a member yet")
	}
	return nil
}

// acceptRaft hands a connection to raft's transport.
func (s *streams) acceptRaft(accepted *bus.Conn, theirs bus.Hello, refused error) error {
	if err := cmp.Or(refused, s.refuseRaft(theirs)); err != nil {
		accepted.Close()
		return err
	}
	conn := s.countRaft(accepted, theirs.Boot)
	select {
	case s.accepted <- conn:
		return nil
	case <-s.Ctx.Done():
		conn.Close()
		return nil
	}
}

// raftConns are raft's open connections from one process.
type raftConns struct {
	open  map[net.Conn]struct{}
	ended chan struct{} // closed when none is left
}

// countRaft adds a connection to raftConns. Raft closes it when everything that came on it is in the log.
func (s *streams) countRaft(conn net.Conn, boot uint64) net.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := s.raftOf[boot]
	if conns == nil {
		conns = &raftConns{open: map[net.Conn]struct{}{}, ended: make(chan struct{})}
		s.raftOf[boot] = conns
	}
	conns.open[conn] = struct{}{}
	return &hookedConn{conn, sync.OnceValue(func() error {
		s.mu.Lock()
		delete(conns.open, conn)
		if len(conns.open) == 0 {
			close(conns.ended)
			delete(s.raftOf, boot)
		}
		s.mu.Unlock()
		return conn.Close()
	})}
}

// Disconnect breaks raft's connections from a process. Each still counts for Drained until raft has handled what it has read.
func (t *Transport) Disconnect(boot uint64) {
	s := t.streams
	s.mu.Lock()
	defer s.mu.Unlock()
	if conns := s.raftOf[boot]; conns != nil {
		for conn := range conns.open {
			conn.Close()
		}
	}
}

// raftEnded returns a channel that is closed when raft has read all connections from a process to
// their end.
func (s *streams) raftEnded(boot uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conns := s.raftOf[boot]; conns != nil {
		return conns.ended
	}
	none := make(chan struct{})
	close(none)
	return none
}
