package resp

import "sync/atomic"

// role is what differs between the server of a node and that of an agent. New and NewAgent choose a role together with
// a command table: newAgentTable replaces the handlers that differ entirely. Each file role_*.go has one aspect of the
// role, for both kinds of server.
type role interface {
	loginRole
	keyspaceRole
	topologyRole
	administrationRole

	// start begins the background work, once the server has a listener.
	start()
}

// nodeRole serves clients from the keyspace of this process.
type nodeRole struct {
	Node
	server   *Server
	isLatest atomic.Bool // the cluster version has reached fsm.LatestVersion, and so cannot change any more
}

// agentRole serves clients through the nodes.
type agentRole struct {
	upstream     Upstream // access to the nodes as the agent's own ACL user; a client's connection uses login.store instead
	server       *Server
	reportSecret string // random secret that identifies this agent in its client reports: see agentReport
}

func (r *nodeRole) start() {
	r.server.wg.Go(r.server.runPlacement)
	r.server.wg.Go(r.server.storeStartParameters)
	r.server.wg.Go(r.server.storeGivenValues)
}

func (r *agentRole) start() { r.server.wg.Go(r.reportClients) }
