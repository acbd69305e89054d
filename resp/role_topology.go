package resp

import (
	"cmp"
	"net"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// topologyRole is what a server tells its clients about itself and the other servers. A node names all nodes. An agent
// names only itself, because its purpose is to hide failovers from its clients.
type topologyRole interface {
	// Membership returns what the server knows of the nodes, without waiting for running commands.
	Membership() Status

	// openPlaces returns the servers to which a client may connect, and selfID the id that this server has in that
	// list.
	openPlaces(client *socket) places
	selfID(client *socket) string

	// shard returns the emulated shard of Redis Cluster.
	shard(client *socket) shard

	// announceLeaving tells the other nodes that this server accepts no more clients.
	announceLeaving()

	// remoteClients returns the lines of CLIENT LIST for the named clients of other nodes and agents, as far as those
	// answer in time.
	remoteClients(c *conn) string

	// infoSections returns the texts of some sections of INFO.
	infoSections(c *conn, sections []section) []string

	// addServerInfo and addClusterInfo add the lines of INFO server and CLUSTER INFO that only one kind of server has.
	addServerInfo(status *Status, add adder)
	addClusterInfo(status *Status, add adder)
}

func (r *nodeRole) openPlaces(client *socket) places {
	return r.server.openPlaces().at(r.Membership().Members, client.dataAddress)
}

func (r *nodeRole) selfID(*socket) string { return r.Membership().NodeID }

func (r *nodeRole) shard(client *socket) shard {
	s := r.server
	now := r.Membership()
	sh := shard{self: now.NodeID, epoch: s.placement.currentTerm(), cutOff: s.isCutOff(&now)}
	for _, m := range now.Members {
		node := place{m.ID, client.dataAddress(m)}
		switch {
		case node.address == "":
		case sh.cutOff || !m.Reachable:
			sh.absent = append(sh.absent, node)
		default:
			sh.replicas = append(sh.replicas, node)
		}
	}
	if !sh.cutOff {
		// Choose the primary from the leader's list of nodes that accept clients or, until a leader has sent that list,
		// from the reachable members.
		sh.primary = cmp.Or(r.openPlaces(client).primary(now.LeaderID), sh.replicas.primary(now.LeaderID))
	}
	sh.replicas = sh.replicas.without(sh.primary.id)
	return sh
}

func (r *nodeRole) announceLeaving() { r.server.announceLeaving() }

func (r *nodeRole) remoteClients(c *conn) string {
	return r.server.gatherClients(c.ctx, r.server.placement.self, c.listedUser())
}

func (*nodeRole) infoSections(c *conn, sections []section) []string { return c.ownSections(sections) }

func (*nodeRole) addServerInfo(*Status, adder) {}

func (*nodeRole) addClusterInfo(status *Status, add adder) {
	add("cluster_id", status.ClusterID)
	add("cluster_leader_id", status.LeaderID)
}

func (r *agentRole) Membership() Status { return r.upstream.Status() }

// place returns the agent with the address at which a client reaches it, or the zero place if there is none. The id
// derives from the address, so a restart does not change it.
func (r *agentRole) place(client *socket) place {
	cfg := &r.server.cfg
	address := client.nc.LocalAddr().String()
	if host, port, _ := net.SplitHostPort(address); host == "::1" && cfg.Bind != "" && !net.ParseIP(cfg.Bind).IsUnspecified() {
		// Report the bind address: an agent at 127.0.0.1 also listens at ::1, which not every client can parse.
		address = net.JoinHostPort(cfg.Bind, port)
	}
	switch {
	case !isUnix(client.nc) && client.port != sentinelPort:
	case cfg.Port == 0: // the agent has no TCP port for clients
		address = ""
	default:
		address = client.clientPath().Data(status.Ports{Data: status.Listeners{Plain: cfg.listener()}, Host: "127.0.0.1"})
	}
	address = cmp.Or(cfg.Announce, address)
	if address == "" {
		return place{}
	}
	return place{"agent " + address, address}
}

func (r *agentRole) openPlaces(client *socket) places { return places{r.place(client)}.without("") }

func (r *agentRole) selfID(client *socket) string { return r.place(client).id }

// shard returns a shard that consists of the agent alone. The agent is its primary even while it is cut off, because
// its clients have nowhere else to go, and their commands wait for a node.
func (r *agentRole) shard(client *socket) shard {
	now, self := r.Membership(), r.place(client)
	return shard{self: self.id, primary: self, epoch: r.server.placement.currentTerm(), cutOff: r.server.isCutOff(&now)}
}

func (*agentRole) announceLeaving() {}

func (r *agentRole) remoteClients(c *conn) string {
	return callAgentCommand(c.ctx, c.login.upstream(), 0, agentproto.NameClients, agentproto.Identity{Secret: []byte(r.reportSecret)}.Encode())
}

func (r *agentRole) infoSections(c *conn, sections []section) (texts []string) {
	theirs := c.nodeSections(sections)
	status := r.upstream.Status()
	for _, section := range sections {
		if lines, ok := c.agentSection(section, &status, theirs); ok {
			texts = append(texts, section.text(lines))
		}
	}
	return texts
}

func (*agentRole) addServerInfo(status *Status, add adder) {
	add("agent_node", status.NodeID) // the id of the agent's node; empty while no node answers
	add("agent_node_distance_usec", status.Distance.Microseconds())
	add("agent_moves", status.AgentMoves)
}

func (*agentRole) addClusterInfo(status *Status, add adder) { add("cluster_id", status.ClusterID) }
