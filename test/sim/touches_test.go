package sim

import (
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/sidecar"
	"holdfast/resp"
	"holdfast/test/internal/consistency"
	"holdfast/test/kit/need"
)

// Without faults the clocks agree, so the judge of local touches needs no allowance for them.
func TestLocalTouches(t *testing.T) {
	seed := need.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(seed, 3, bugs{})
		w.book.Skew = 0
		defer func() {
			w.close()
			for _, text := range w.found() {
				t.Errorf("seed %d: %s", seed, text)
			}
		}()
		for _, h := range w.hosts {
			h.run()
		}
		if !w.Ready() {
			return
		}
		if err := w.startAgents(2); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		touches, stop := consistency.Touches(), make(chan struct{})
		servers := w.startAtPorts(touches, &running, stop)
		time.Sleep(6 * time.Minute)
		close(stop)
		running.Wait()
		consistency.Judge([]consistency.Workload{touches}, w.newClient(w.hosts[0]))
		for _, h := range w.hosts {
			servers = append(servers, h.alive().server)
		}
		for i, s := range servers {
			if s.LocalTouches() < 20 {
				t.Errorf("seed %d: server %d has answered only %d touches itself", seed, i, s.LocalTouches())
			}
		}
	})
}

// startAtPorts starts a client of a workload at the client port of every node and agent, until stop is closed. It returns the
// servers that it gives the agents for that.
func (w *world) startAtPorts(load consistency.Workload, running *sync.WaitGroup, stop <-chan struct{}) (servers []*resp.Server) {
	live := func(name string, find func() (ip string, process any)) {
		w.book.NewClient(name, &portConn{world: w, find: find}).Live(load, 100*time.Millisecond, stop)
	}
	for _, h := range w.hosts {
		name := h.name
		running.Go(func() {
			live(name, func() (string, any) {
				if p := h.alive(); p != nil {
					return p.setup.ip, p
				}
				return "", nil
			})
		})
	}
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
			defer server.Close()
			live(h.name, func() (string, any) { return h.ip, h })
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
	switch text := strings.TrimPrefix(string(reply), "-"); {
	case err != nil:
		p.Close()
		out = consistency.Unknown
	case !reply.IsError():
		value, _ := parse(string(reply))
		replies, out = []any{value}, consistency.Done
	case strings.HasPrefix(text, "CLUSTERDOWN"), consistency.Postponed(text):
		out = consistency.Refused
	case strings.HasPrefix(text, "UNCERTAIN"):
		out = consistency.Unknown
	default:
		c.Find("%s answers %q with %q", c.Node, commands, text)
		out = consistency.Unknown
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
