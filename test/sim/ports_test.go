package sim

import (
	"net"
	"strings"
	"sync"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/sidecar"
	"holdfast/fsm"
	"holdfast/resp"
	"holdfast/test/internal/consistency"
)

// port is the client port of a node or an agent.
type port struct {
	name   string
	direct consistency.Conn                // calls the node or agent without a connection
	find   func() (ip string, process any) // see portConn
}

func (w *world) ports() (ports []port) {
	for _, h := range w.hosts {
		ports = append(ports, port{h.name, h, h.port})
	}
	for _, h := range w.agents {
		ports = append(ports, port{h.name, h, func() (string, any) { return h.ip, h }})
	}
	return ports
}

// port is portConn.find for a host.
func (h *host) port() (ip string, process any) {
	if p := h.alive(); p != nil {
		return p.setup.ip, p
	}
	return "", nil
}

// startAtPorts starts a client of a workload at the client port of every node and agent, after a delay and until stop is closed.
// It returns the servers that it gives the agents for that.
func (w *world) startAtPorts(load consistency.Workload, delay time.Duration, running *sync.WaitGroup, stop <-chan struct{}) (servers []*resp.Server) {
	for _, h := range w.agents {
		config := resp.DefaultConfig()
		config.ProtectedMode, config.CommitTimeout = false, agentTimeout
		server := resp.NewAgent(config, sidecar.Upstream(h.agent.User), w.log.logger())
		l, err := w.network.Listen(h.ip, h.ip+clientPort, func() bool { return true })
		if err != nil {
			panic(err)
		}
		servers = append(servers, server)
		running.Go(func() { server.Serve(l) })
		running.Go(func() {
			<-stop
			server.Close()
		})
	}
	for _, p := range w.ports() {
		c := w.book.NewClient(p.name, &portConn{world: w, find: p.find})
		running.Go(func() {
			time.Sleep(delay)
			c.Live(load, 100*time.Millisecond, stop)
		})
	}
	return servers
}

// portConn is a connection to the client port of a node or an agent, from the same host. It sends one command at a time.
type portConn struct {
	world *world
	find  func() (ip string, process any) // that serves now; nil if none does

	process any
	nc      net.Conn // nil unless it is open
	resp    *respconn.Conn
}

// connect reports whether the connection is open, to the process that serves now.
func (p *portConn) connect() bool {
	ip, process := p.find()
	if process != p.process {
		p.Close()
	}
	if p.nc == nil && process != nil {
		nc, err := p.world.network.Dial(ip, ip+clientPort, time.Second, func() bool { return true })
		if err == nil {
			p.process, p.nc, p.resp = process, nc, respconn.New(nc)
		}
	}
	_, process = p.find() // another one may have the address by now
	return p.nc != nil && process == p.process
}

func (p *portConn) Run(c *consistency.Client, _ bool, commands ...[]string) (replies []any, out consistency.Outcome) {
	if !p.connect() {
		time.Sleep(20 * time.Millisecond)
		return nil, consistency.Refused
	}
	c.Asked.Add(1)
	p.nc.SetDeadline(time.Now().Add(2 * agentTimeout))
	c.Call = c.At(time.Now())
	reply, err := p.resp.Do(commands[0]...)
	c.End = c.At(time.Now())
	if err != nil {
		p.Close()
		out = consistency.Unknown
	} else {
		replies, out = p.world.outcome(c.Node, commands, reply)
	}
	p.world.asked(question{c.Call, c.End, c.Name, c.Node, commands, replies, out})
	return replies, out
}

func (p *portConn) Close() {
	if p.nc != nil {
		p.nc.Close()
		p.nc = nil
	}
}

// outcome interprets a reply from a port. An error that no client should get is a finding.
func (w *world) outcome(node string, commands [][]string, reply fsm.Reply) ([]any, consistency.Outcome) {
	switch text := strings.TrimPrefix(string(reply), "-"); {
	case !reply.IsError():
		value, _ := parse(string(reply))
		return []any{value}, consistency.Done
	case strings.HasPrefix(text, "CLUSTERDOWN"), consistency.Postponed(text):
		return nil, consistency.Refused
	case !strings.HasPrefix(text, "UNCERTAIN"):
		w.find("%s answers %q with %q", node, commands, text)
	}
	return nil, consistency.Unknown
}
