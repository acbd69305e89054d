package proc

import (
	"fmt"
	"syscall"
)

// Descriptors divides the process's limit of open files among the kinds of connection. The remainder is reserved for
// the Raft log, snapshots, connections to peers and name lookups.
type Descriptors struct {
	Limit      int // the process's limit of open files
	Clients    int // connections to the Redis ports, authenticated or not
	Handshakes int // connections from other nodes that have not authenticated yet
	HTTP       int // HTTP connections of authenticated users; as many again are allowed for other clients
	Upstream   int // an agent's connections to its node
}

// minClients is the fewest client connections with which starting the process is worthwhile.
const minClients = 16

// NodeDescriptors returns a node's budget of file descriptors. It fails if the limit of open files leaves too few for
// clients.
func NodeDescriptors() (Descriptors, error) { return budget(forNode) }

// AgentDescriptors returns an agent's budget of file descriptors. It fails if the limit of open files leaves too few
// for clients.
func AgentDescriptors() (Descriptors, error) { return budget(forAgent) }

func budget(divide func(limit int) Descriptors) (Descriptors, error) {
	var limit syscall.Rlimit // the Go runtime has already raised the soft limit to the hard one
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return Descriptors{}, fmt.Errorf("read the limit of open files: %w", err)
	}
	d := divide(int(min(limit.Cur, 1<<30)))
	if d.Clients < minClients {
		return d, fmt.Errorf("the limit of %d open files leaves no room for clients: raise it to at least 256 (ulimit -n, LimitNOFILE)", d.Limit)
	}
	return d, nil
}

// forNode divides a node's limit of open files. The reserve grows with the limit, because a large Raft log has many
// segments open.
func forNode(limit int) Descriptors {
	d := Descriptors{Limit: limit, Handshakes: min(limit/16, 256), HTTP: min(limit/32, 200)}
	d.Clients = limit - (96 + min(limit/16, 1024)) - d.Handshakes - 2*d.HTTP
	return d
}

// forAgent divides an agent's limit of open files evenly between clients and connections to the node, because each
// client's slow command takes its own connection to the node.
func forAgent(limit int) Descriptors {
	half := (limit - 64) / 2
	return Descriptors{Limit: limit, Clients: half, Upstream: half}
}
