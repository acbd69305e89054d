package main

import (
	"context"
	"log/slog"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/systemd"
	"holdfast/resp"
)

// limitsTimeout is the longest that a starting agent waits for a node's client limits before it serves clients.
const limitsTimeout = 500 * time.Millisecond

// awaitLimits waits up to limitsTimeout for a node to send its client limits. Without the wait, client input that
// queued up during the agent's restart would be parsed under the default limits instead of the node's.
func awaitLimits(nodes *agent.Agent, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), limitsTimeout)
	defer cancel()
	if _, err := nodes.LearnUsers(ctx); err != nil { // the node sends its limits together with the ACL users
		log.Info("no node has answered yet; clients have the default limits until one does")
	}
}

// attachClients resumes serving the client connections that the previous agent process left in systemd's file
// descriptor store.
func attachClients(server *resp.Server, store *systemd.Store, ports ports, log *slog.Logger) {
	attached := 0
	closed := map[string]int{}
	store.Receive(func(d resp.Detached) {
		d.Conn = socket.WrapConn(d.Conn)
		if err := server.Attach(d, ports.clients, ports.sentinel); err != nil {
			closed[err.Error()]++
			return
		}
		attached++
	})
	if attached > 0 {
		log.Info("took over connections from the previous agent", "count", attached)
	}
	for reason, count := range closed {
		log.Warn("closed connections of the previous agent", "count", count, "reason", reason)
	}
}

// drainClients releases the agent's client connections at a stop, and returns when none is left. Without systemd it
// drains and closes them. Under systemd it always passes them to the file descriptor store, because systemd does not
// say whether another agent will follow; after `systemctl stop`, systemd closes them.
func drainClients(server *resp.Server, store *systemd.Store, log *slog.Logger) error {
	if !systemd.IsManager() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return server.Shutdown(ctx)
	}
	detached, err := server.Detach(stopTimeout)
	passed := store.Pass(detached)
	log.Info("passed connections to systemd", "count", passed)
	return err
}

// leaveTimeout is the longest that an agent under systemd waits to deregister from the cluster, while its clients wait
// for the restart. If an unresponsive node takes longer, the registration expires instead.
const leaveTimeout = 200 * time.Millisecond

// leaveCluster deregisters the agent and closes its connections to the nodes. Under systemd it returns after
// leaveTimeout even if the nodes have not answered, which is safe because the process exits next.
func leaveCluster(nodes *agent.Agent) {
	var late <-chan time.Time
	if systemd.IsManager() {
		late = time.After(leaveTimeout)
	}
	left := make(chan struct{})
	go func() {
		nodes.Close()
		close(left)
	}()
	select {
	case <-left:
	case <-late:
	}
}
