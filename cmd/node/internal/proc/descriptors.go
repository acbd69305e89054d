package proc

import (
	"fmt"
	"syscall"
)

// Descriptors divides the process's limit of open files among those who can open connections to it. What it does not hand
// out is kept for the log, snapshots, peers and name lookups.
type Descriptors struct {
	Limit      int // of the process
	Clients    int // connections to the Redis ports, authenticated or not
	Handshakes int // bus connections that have not authenticated
	HTTP       int // connections of users, and as many again of others
	Upstream   int // an agent's connections to its node
}

// minClients is the least that is worth starting for.
const minClients = 16

// NodeDescriptors returns the budget of a node.
func NodeDescriptors() (Descriptors, error) { return budget(forNode) }

// AgentDescriptors returns the budget of an agent.
func AgentDescriptors() (Descriptors, error) { return budget(forAgent) }

func budget(divide func(limit int) Descriptors) (Descriptors, error) {
	var limit syscall.Rlimit // Go has raised the soft limit to the hard one
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return Descriptors{}, fmt.Errorf("read the limit of open files: %w", err)
	}
	d := divide(int(min(limit.Cur, 1<<30)))
	if d.Clients < minClients {
		return d, fmt.Errorf("the limit of %d open files leaves no room for clients: raise it to at least 256 (ulimit -n, LimitNOFILE)", d.Limit)
	}
	return d, nil
}

// forNode keeps more for a node with a higher limit, because a large log has many segments open.
func forNode(limit int) Descriptors {
	d := Descriptors{Limit: limit, Handshakes: min(limit/16, 256), HTTP: min(limit/32, 200)}
	d.Clients = limit - (96 + min(limit/16, 1024)) - d.Handshakes - 2*d.HTTP
	return d
}

// forAgent splits evenly, because each client's slow command takes a connection to the node.
func forAgent(limit int) Descriptors {
	half := (limit - 64) / 2
	return Descriptors{Limit: limit, Clients: half, Upstream: half}
}
