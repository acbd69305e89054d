package sim

import (
	"context"
	"fmt"
	"net"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/agent"
	"holdfast/resp"
	"holdfast/test/internal/consistency"
)

// agentTimeout is how long an agent looks for an outcome before its client gets an error.
const agentTimeout = 8 * time.Second

const clientPort = ":6379"

// serve opens the port for clients of a node. Only agents use it: other clients call the node (see host.Run).
func (p *process) serve(node *cluster.Node) *resp.Server {
	h := p.host
	config := resp.DefaultConfig()
	config.ProtectedMode = false
	if h.world.limits != nil {
		h.world.limits(&config)
	}
	server := resp.New(config, node, h.world.log.logger())
	node.Listen(notedServer{server, h})
	alive := func() bool { return !p.dead.Load() }
	l, err := h.world.network.Listen(p.setup.ip, p.setup.ip+clientPort, alive)
	if err == nil {
		if h.world.accept != nil {
			l = h.world.accept(p, l)
		}
		h.world.running.Go(func() { server.Serve(l) })
	} else if alive() {
		h.world.find("%s does not serve: %v", h.name, err)
	}
	return server
}

// notedServer is a node's listener, which also tells the journal when the node has installed a snapshot.
type notedServer struct {
	*resp.Server
	host *host
}

func (s notedServer) Skipped(index uint64) {
	s.host.world.log.noteSnapshot(s.host.name, index)
	s.Server.Skipped(index)
}

// agentHost is a host with an agent. Faults break its wires, but not its process.
type agentHost struct {
	world *world
	name  string
	ip    string
	agent *agent.Agent
}

// startAgents starts agents. Their clients come with startClients.
func (w *world) startAgents(count int) error {
	var nodes []string
	for _, h := range w.hosts {
		nodes = append(nodes, h.setupNow().ip+clientPort)
	}
	for i := range count {
		h := &agentHost{world: w, name: fmt.Sprintf("agent%d", i+1), ip: fmt.Sprintf("10.0.1.%d", i+1)}
		var err error
		h.agent, err = agent.Open(agent.Config{
			Nodes: nodes, User: "default", Name: h.name, Timeout: agentTimeout, MaxBytes: 64 << 20, Logger: w.log.logger(),
			Haste:    agentHaste,
			Password: func() (string, error) { return "", nil },
			Dial: func(to string, timeout time.Duration) (net.Conn, error) {
				return w.network.Dial(h.ip, to, timeout, func() bool { return true })
			},
		})
		if err != nil {
			return err
		}
		w.agents = append(w.agents, h)
	}
	time.Sleep(100 * time.Millisecond) // they learn their cluster: a new agent cannot tell it from a stranger
	return nil
}

// Run runs commands as a connection to the agent does.
func (h *agentHost) Run(c *consistency.Client, multi bool, commands ...[]string) ([]any, consistency.Outcome) {
	if commands[0][0] == "POLICY" { // it is a command for package resp
		return nil, consistency.Refused
	}
	replies, out, failure := runCommands(context.Background(), h.agent, c, multi, commands)
	if failure != "" {
		c.CheckAgent(agentTimeout, commands[0], failure)
	}
	h.world.asked(question{c.Call, c.End, c.Name, h.name, commands, replies, out})
	return replies, out
}

// Close does nothing: these clients have no connections.
func (h *agentHost) Close() {}
