package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/bootstrap"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/peertls"
	"holdfast/cluster/socket"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Survey configures how Remains.CheckLost looks for surviving nodes, in addition to asking the recorded members.
type Survey struct {
	Join        []string             // further bus addresses to ask, as in Config.Join
	Ignore      []string             // addresses that must not be asked
	Credentials *peertls.Credentials // TLS credentials for the bus; nil if it is not encrypted

	// Unreached, unless nil, is called for each name or address that cannot be resolved or dialled. That looks the same for
	// a lost node as for one behind a network partition. The calls are not concurrent.
	Unreached func(address string, err error)
}

// CheckLost asks the former members whether the cluster really is lost. It returns an error if a leader or a majority
// is alive, if another survivor has already been recovered, or if something accepts a connection and then fails the
// handshake or stays silent, so that its state cannot be checked. Addresses that cannot be dialled count as lost.
func (r *Remains) CheckLost(ctx context.Context, s Survey) error {
	names := slices.Concat(s.Join, r.peers)
	for _, server := range r.Members {
		names = append(names, consensus.BusOf(server))
	}
	answers, refusals := s.ask(ctx, names)
	for _, h := range answers {
		if h.ClusterID == r.ClusterID && h.Leads() && h.Lacks(r.committed) {
			return fmt.Errorf("node %q at %s leads a history that lacks entry %d, which this node has committed. Keep this directory. "+
				"To go on with this node's data in place of theirs, stop the running nodes first: see docs/operate/recover.md#two-histories",
				h.NodeID, h.Bus, r.committed.Index)
		}
	}
	var alive []string
	if r.Superseded == "" {
		answers = append(answers, bus.Hello{NodeID: r.NodeID, ClusterID: r.ClusterID, Directory: r.directory})
	}
	for _, h := range answers {
		switch {
		case IsReplaced(r.ClusterID, h.ClusterID):
			return fmt.Errorf("node %q at %s has already been recovered, as cluster %s. "+
				"Keep this directory, and let this node join that cluster with another --dir", h.NodeID, h.Bus, h.ClusterID)
		case h.ClusterID != r.ClusterID:
		case h.Leader != "":
			return fmt.Errorf("the cluster is not lost: node %q follows a leader at %s, so a quorum is alive. Start this node as it is", h.NodeID, h.Leader)
		case slices.ContainsFunc(r.Members, func(m raft.Server) bool { return votesAs(m, h) }) && !slices.Contains(alive, h.NodeID):
			alive = append(alive, h.NodeID)
		}
	}
	slices.Sort(alive)
	if len(alive) > len(r.Voters())/2 {
		return fmt.Errorf("the cluster is not lost: %s are a majority, and have their data. Start this node as it is", strings.Join(alive, ", "))
	}
	return errors.Join(refusals...)
}

// votesAs reports whether the given server of the Raft configuration is a voter, and is the node that sent hello h: it
// has the same id, and the data directory that the configuration records.
func votesAs(server raft.Server, h bus.Hello) bool {
	return server.Suffrage == raft.Voter && string(server.ID) == h.NodeID && consensus.AllowsDirectory(server, h.Directory)
}

// ask resolves the names and returns the hellos of the nodes behind them, and an error for each node that accepts the
// connection but sends no hello.
func (s Survey) ask(ctx context.Context, names []string) (answers []bus.Hello, refusals []error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	unreached := func(address string, err error) {
		mu.Lock()
		defer mu.Unlock()
		if s.Unreached != nil {
			s.Unreached(address, err)
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if slices.Contains(s.Ignore, name) {
			continue
		}
		wg.Go(func() {
			addresses, err := bootstrap.Resolve(ctx, name)
			if err != nil {
				unreached(name, err)
			}
			for _, address := range addresses {
				if slices.Contains(s.Ignore, address) {
					continue
				}
				wg.Go(func() {
					conn, err := socket.DialContext(ctx, address, surveyTimeout)
					if err != nil {
						unreached(address, err)
						return
					}
					h, err := s.greet(conn)
					mu.Lock()
					defer mu.Unlock()
					if err != nil {
						refusals = append(refusals, explainNoHello(address, err))
						return
					}
					answers = append(answers, h)
				})
			}
		})
	}
	wg.Wait()
	return answers, refusals
}

// explainNoHello returns the error for an address that has accepted a connection, on which greet has failed with err.
func explainNoHello(address string, err error) error {
	if err := peertls.Explain(err); errors.As(err, new(*peertls.Error)) {
		return fmt.Errorf("a node answers at %s but cannot be asked: %w. "+
			"It may be a live member, or a survivor that was recovered and has a new secret. "+
			"Give the secret or certificates of the cluster; if that node is neither, add --ignore %[1]s", address, err)
	}
	return fmt.Errorf("a process listens at %s but does not answer: %w. It may be a member that hangs or is loading its data. "+
		"Wait for it or stop it; if it is no node of this cluster, add --ignore %[1]s", address, err)
}

// surveyTimeout bounds the dial, and then the exchange of hellos, with each surveyed node. It is longer than
// bus.HelloTimeout because each node is asked only once, and one that is merely slow must not count as lost.
const surveyTimeout = 3 * bus.HelloTimeout

// greet returns the hello of the node behind conn, and closes conn. It poses as a new node, which changes nothing at the
// other side.
func (s Survey) greet(conn net.Conn) (_ bus.Hello, err error) {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(surveyTimeout))
	if s.Credentials != nil {
		conn, err = s.Credentials.Handshake(conn, false)
		if err != nil {
			return bus.Hello{}, err
		}
	}
	h := bus.Hello{NodeID: "recover-" + storage.NewDirectoryID(), Version: bus.Version, MaxSupported: uint64(fsm.LatestVersion)}
	if err := bus.WriteHello(conn, bus.LinkConn, h); err != nil {
		return bus.Hello{}, err
	}
	return bus.ReadHello(conn)
}
