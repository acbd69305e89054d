package resp

// role is what differs between the server of a node and that of an agent. New and NewAgent choose one, together with a command table:
// newAgentTable replaces the handlers that differ as a whole. Each file role_*.go has one side of a role, for both kinds of server.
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
	server *Server
}

// agentRole serves clients through the nodes.
type agentRole struct {
	upstream     Upstream // of the agent's own user; a connection has that of its user in its login
	server       *Server
	reportSecret string // identifies the reports of this agent's clients
}

func (r *nodeRole) start() {
	r.server.wg.Go(r.server.place)
	r.server.wg.Go(r.server.storeStartParameters)
}

func (r *agentRole) start() { r.server.wg.Go(r.reportClients) }
