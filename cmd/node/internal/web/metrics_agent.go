package web

import (
	"net/http"

	"holdfast/cluster/agent"
	"holdfast/internal/routes"
	"holdfast/resp"
)

// AgentMetrics returns the handler of an agent's Prometheus metrics. Their prefix is holdfast_agent_ rather than
// holdfast_, because the node counts the same commands again.
func AgentMetrics(health func() agent.Health, server *resp.Server) http.Handler {
	return collector{"holdfast_agent_", func(m samples) {
		h := health()
		m.server(server)
		m.routes(routes.Totals{routes.TouchRead: h.TouchReads})
		m.gauge("has_node", "Whether the agent uses a node.", flag(h.HasNode))
		m.gauge("ready", "Whether /readyz succeeds: clients can connect, and that node knows a leader, accepts the agent's login and runs its writes.", flag(h.Err == nil))
		m.gauge("password_refused", "Whether the nodes refuse the agent's own password. It may still serve, but not after a restart.",
			flag(h.PasswordRefused))
		m.counter("failovers_total", "Times that the agent lost its node, or left one that did not serve it.", float64(h.Failovers))
		m.counter("moves_total", "Times that the agent left a working node for a nearer one, or for the leader. In INFO: agent_moves.", float64(h.Moves))
		m.gauge("node_distance_seconds", "The round trip to the agent's node, which the label names; 0 without one. In INFO: agent_node and agent_node_distance_usec.",
			h.Distance.Seconds(), "node", h.Node)
	}}.handler()
}
