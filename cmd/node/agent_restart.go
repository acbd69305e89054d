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

// limitsTime is how long a new agent waits for a node before it serves.
const limitsTime = 500 * time.Millisecond

// awaitLimits keeps the input that has waited for this agent from being parsed under the default limits instead of the node's.
func awaitLimits(nodes *agent.Agent, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), limitsTime)
	defer cancel()
	if _, err := nodes.LearnUsers(ctx); err != nil { // the limits come with the users
		log.Info("no node has answered yet; clients have the default limits until one does")
	}
}

// attachClients serves the connections that the previous agent has passed.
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

// drainClients returns when the agent has no clients. systemd does not say whether a successor will follow, so the agent passes
// its connections at every stop. After `systemctl stop`, systemd closes them.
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

// leaveTime is how long clients wait for an agent to deregister. If a silent node delays that, the registration expires instead.
const leaveTime = 200 * time.Millisecond

// leaveCluster is the agent's last step, so it may return before the nodes have answered.
func leaveCluster(nodes *agent.Agent) {
	var late <-chan time.Time
	if systemd.IsManager() {
		late = time.After(leaveTime)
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
