// Package transport carries raft's requests over the bus, and guards hashicorp/raft against requests that it
// mishandles. The type Transport sends requests, filter receives them, and streams holds the connections of both. See
// docs/internals/replication.md#transport.
package transport

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/datadir"
	"holdfast/cluster/internal/forkguard"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/offer"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/replica"
	"holdfast/cluster/internal/route"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/internal/version"
	"holdfast/fsm"
)

// Transport wraps raft's network transport, with these changes:
//
//   - Only the responses of a member's verified process count: see memberProcess.
//   - Requests of other nodes are checked and corrected before raft sees them: see filter.run.
//   - A leader's first requests carry the history of its log: see forkguard.EncodeHistory.
//   - A vote request is repeated if its connection was dead. Raft pools idle connections, and notices only on use that
//     the process at the other end is gone. It asks each voter once, so an election right after a voter's restart would
//     be lost.
//   - A node whose disk is failing, stalled or gone does not stand for election. One whose disk is full lets the other
//     voters go first, and so does a former leader.
//   - Responses with an impossible term are errors: see maxNumber.
//   - A failed AppendEntries is repeated here, because raft would back off for up to ten seconds: see retries.
//   - The leader announces a commit only when the entry is also on its own disk.
//   - A request has a limited size, and times out only when it makes no progress: see maxRequestBytes and requestConn.
//   - Followers that a majority does not need get several entries at a time: see pacing.
//   - Followers that have applied everything get only heartbeats: see idling.
//   - Most entries travel on a dedicated connection: see entrySender.
//   - Distant followers (those with a long round trip) have several requests in flight: see pipeline.
//   - Distant followers may commit an entry before the leader: see package offer.
type Transport struct {
	Deps
	streams *streams
	filter  *filter
	idling  *idling
	probes  *bus.SideLinks // side links for the padded probes that precede the resending of a snapshot: see retries.probe

	lastHeartbeat atomic.Pointer[time.Time] // when this node last sent a heartbeat as the leader; nil if never

	pacing *pacing
	*raft.NetworkTransport
}

// Deps holds the dependencies of a Transport.
type Deps struct {
	*base.Env
	Dir          *datadir.Dir
	Address      *bus.Address
	Bus          *bus.Bus
	Peers        *bus.Peers
	Group        *consensus.Group
	Leader       *route.Leader
	Distance     *route.Distance
	Replica      *replica.Replica
	Versions     *version.Tracker
	Forks        *forkguard.Guard
	PeerStatus   *peerstatus.Tracker
	Snapshots    Snapshots
	Provenance   Provenance
	Offers       *offer.Ledger
	Machine      *fsm.Machine
	CopyDetector *member.CopyDetector
}

// Snapshots keeps the installation of the leader's snapshot from overlapping with a snapshot that this node takes: see
// snapshot.Scheduler.Installing.
type Snapshots interface {
	Installing(install func(stored func()))
}

// Provenance records whose snapshots a node's state stems from, and decides whether a snapshot may be sent or installed:
// see repair.Provenance.
type Provenance interface {
	Label() ([]byte, error)
	NoteSent()
	Accept(sender string, index uint64, label []byte) error
}

// New returns a Transport, and registers its kinds of connections with the bus.
func New(deps Deps) *Transport {
	t := &Transport{Deps: deps, pacing: newPacing(), probes: deps.Peers.Side()}
	t.streams = &streams{Deps: &t.Deps, accepted: make(chan net.Conn), raftOf: map[uint64]*raftConns{}}
	t.filter = &filter{Deps: &t.Deps, direct: make(chan raft.RPC), requests: make(chan raft.RPC)}
	t.idling = &idling{Deps: &t.Deps}
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                t.streams,
		ServerAddressProvider: t.streams,
		MaxPool:               maxPooled,
		Timeout:               t.DeliveryTimeout(),
		Logger:                consensus.Logger(t.Log),
	})
	t.Bus.RegisterConn(rpc.RaftConn, t.streams.acceptRaft)
	t.Bus.RegisterConn(rpc.EntriesConn, t.acceptEntries)
	t.Peers.OnLinkUp(t.linkUp)
	t.Peers.OnLinkDown(func(l *bus.Link) { t.streams.spares.drop(l.Peer.NodeID) })
	return t
}

// Start begins to pass the requests of other nodes on to raft. The storage must be open.
func (t *Transport) Start() { go t.filter.run(t.NetworkTransport.Consumer()) }

// Stop closes all of the transport's connections. It must be called after raft has shut down.
func (t *Transport) Stop() {
	t.CloseStreams() // an open connection would make the other nodes think that this one is alive
	t.Close()
	t.streams.spares.close()
}

func (t *Transport) linkUp(l *bus.Link) {
	go t.streams.keepSpare(l)
	go func() {
		<-l.Done()
		entrySenderOf(l).close()
	}()
}

// WatchLog wraps a log store so that the transport learns of appended entries. Raft must be given the result.
func (t *Transport) WatchLog(log raft.LogStore) raft.LogStore { return wakingLog{log, t.idling} }

// Hurry makes the leader send each entry at once to the given followers for a short time, even if a majority does not
// need them: see pacing.
func (t *Transport) Hurry(ids ...string) { t.pacing.need(ids...) }

// Drained returns a channel that is closed when raft has finished reading every connection from the process with this
// boot id.
func (t *Transport) Drained(boot uint64) <-chan struct{} { return t.streams.raftEnded(boot) }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.filter.requests }

// SetHeartbeatHandler implements raft.Transport. It lets raft handle routine heartbeats at once, even while its main
// goroutine waits for the disk, because they change only the time of the last contact with the leader. All other
// heartbeats go through the main goroutine: see isRoutine.
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if err := t.Forks.CheckLeader(rpc.Command); err != nil {
			rpc.Respond(nil, err)
			return
		}
		if heartbeat, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.filter.isRoutine(heartbeat.Term) {
			handle(rpc)
			return
		}
		if err := checkRequest(rpc.Command); err != nil {
			rpc.Respond(nil, err)
			return
		}
		select {
		case t.filter.requests <- rpc:
		case <-time.After(2 * t.DeliveryTimeout()):
			// Raft has not taken this heartbeat within twice DeliveryTimeout, so the leader has given up on it. Fail
			// it, so that the leader's connections do not pile up behind a hung disk.
			rpc.Respond(nil, os.ErrDeadlineExceeded)
		case <-t.Ctx.Done():
		}
	})
}

// ForceElection makes this node stand for election at once, by giving raft a TimeoutNow request as if another node had
// sent it.
func (t *Transport) ForceElection() error {
	ctx, cancel := context.WithTimeout(t.Ctx, t.DeliveryTimeout())
	defer cancel()
	request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.NodeID), Addr: []byte(t.Address.Advertised()),
	}}
	return t.Deliver(ctx, request).Error
}

// Deliver gives raft a request as if another node had sent it, and returns the response.
func (t *Transport) Deliver(ctx context.Context, request any) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	select {
	case t.filter.direct <- raft.RPC{Command: request, RespChan: responses}:
	case <-ctx.Done():
		return raft.RPCResponse{Error: ctx.Err()}
	}
	select {
	case response := <-responses:
		return response
	case <-ctx.Done():
		return raft.RPCResponse{Error: ctx.Err()}
	}
}

// maxPooled is how many idle connections to each node raft's network transport keeps.
const maxPooled = 3
