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

// streams implements raft.StreamLayer on top of the bus. Raft addresses a node here only by its id, never by host and
// port, because it pools connections and remembers votes by address, and a host and port can pass from one member to
// another.
type streams struct {
	*Deps

	accepted chan net.Conn // passes accepted connections from acceptRaft to Accept
	spares   spares

	mu     sync.Mutex
	raftOf map[uint64]*raftConns // open raft connections, by the boot id of the dialling process; no set is empty
}

// ServerAddr implements raft.ServerAddressProvider, and uses a node's id as its address. This node's own address also
// includes the id of its data directory, because voters record that address as the candidate's identity.
func (s *streams) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == s.NodeID {
		return consensus.MemberAddress(string(id), s.Dir.ID), nil
	}
	return raft.ServerAddress(id), nil
}

// busAddr is a net.Addr for the address at which other nodes dial this one.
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

// Close does nothing. Raft's transport calls it, but the bus is closed by the node.
func (s *streams) Close() error { return nil }

// Dial returns a raft connection to the node id: the spare one if there is one, and otherwise a new one.
func (s *streams) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if conn := s.spares.take(string(id)); conn != nil {
		return conn, nil
	}
	// Raft passes the timeout of a whole request, which is too long for a dial. While raft waits for a connection, it
	// neither retries, although the node may be back, nor can it shut down.
	return s.dialRaft(string(id), min(timeout, s.Scaled(bus.DialTimeout)))
}

// memberProcess returns the process that a bus link has verified to be the member id, the only one whose responses
// count for that member. It fails if there is none, or if it runs on another data directory than the Raft configuration
// records.
func (s *streams) memberProcess(id string) (*bus.Process, error) {
	if process := s.Peers.Verified(id); process != nil && s.Group.IsRecorded(&process.Hello) {
		return process, nil
	}
	return nil, fmt.Errorf("node %q has not been reached", id)
}

// dialRaft opens a raft connection to the verified process of the member id. The hello names that process, and any
// other process closes the connection unanswered, so verification costs an election no round trip. The connection is
// closed when another process replaces that one.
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

// refuseRaft returns an error unless this node and the dialling one are distinct members of the same cluster. A node
// that has lost its data, and with it the record of its votes, must not vote.
func (s *streams) refuseRaft(theirs bus.Hello) error {
	if theirs.Boot == s.Boot {
		return errors.New("this node has dialled itself")
	}
	if theirs.ClusterID == "" || theirs.ClusterID != s.Dir.ClusterID() || s.Group.Raft() == nil {
		return errors.New("not a member yet")
	}
	return nil
}

// acceptRaft hands an accepted raft connection to raft's network transport, unless the dialling node is refused.
func (s *streams) acceptRaft(accepted *bus.Conn, theirs bus.Hello, refused error) error {
	if err := cmp.Or(refused, s.refuseRaft(theirs)); err != nil {
		accepted.Close()
		return err
	}
	conn := s.trackRaftConn(accepted, theirs.Boot)
	select {
	case s.accepted <- conn:
		return nil
	case <-s.Ctx.Done():
		conn.Close()
		return nil
	}
}

// raftConns is the set of open raft connections that one process has dialled to this node.
type raftConns struct {
	open  map[net.Conn]struct{}
	ended chan struct{} // closed when the last connection of the set has been closed
}

// trackRaftConn adds an accepted connection to the raftConns of the process with the given boot id, and returns a
// wrapper whose Close removes it. Raft closes a connection only when everything that arrived on it is in the log.
func (s *streams) trackRaftConn(conn net.Conn, boot uint64) net.Conn {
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

// Disconnect breaks the raft connections from the process with this boot id. Drained still waits for each until raft
// has handled what it had already read.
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

// raftEnded returns a channel that is closed when raft has read to their end all connections from the process with this
// boot id.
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
