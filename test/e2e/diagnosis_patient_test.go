//go:build long

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/delay"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// patient is a cluster under test, with an agent and an application, whose disks and links can be slowed down.
type patient struct {
	*testing.T
	*harness.Cluster
	dice    *rand.Rand
	agent   *harness.Node
	disks   map[*harness.Node]*delay.Disk
	proxies map[*harness.Node]*delay.Proxy // the proxy in front of each node's bus
	worsen  func()                         // increases a greedy application's load; nil for other faults

	load    context.Context // ends with stopLoad
	endLoad context.CancelFunc
	running sync.WaitGroup
}

const agentMaxClients = 200

// startPatient starts a cluster, and an application that makes a hundred page views a second through the agent.
func startPatient(t *testing.T, seed uint64) *patient {
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--election-timeout", "2s"}})
	must(t, err)
	p := &patient{T: t, Cluster: c, dice: rand.New(rand.NewPCG(seed, 0)), disks: map[*harness.Node]*delay.Disk{}, proxies: map[*harness.Node]*delay.Proxy{}}
	p.startNodes()
	p.agent = suite.StartAgent(t, c, 1, "--max-clients", fmt.Sprint(agentMaxClients))
	p.load, p.endLoad = context.WithCancel(context.Background())
	t.Cleanup(p.stopLoad)
	p.addUser("shop")
	app := p.login(p.agent, "shop")
	p.repeat(func() {
		app.Pipeline([]string{"GET", "session"}, []string{"SET", "session", "data", "EX", "600"}) // a fault may make pages fail
		time.Sleep(10 * time.Millisecond)
	})
	time.Sleep(3 * time.Second) // the nodes learn their usual round trips
	return p
}

func (p *patient) startNodes() {
	var addresses []string
	for _, n := range p.Nodes {
		proxy, err := delay.Listen(n.Bus, func(net.Conn) (time.Duration, error) { return 0, nil })
		must(p.T, err)
		p.Cleanup(proxy.Close)
		p.proxies[n], addresses = proxy, append(addresses, proxy.Addr)
	}
	for _, n := range p.Nodes {
		n.Flags[slices.Index(n.Flags, "--join")+1] = strings.Join(addresses, ",")
		n.Flags = append(n.Flags, "--advertise", p.proxies[n].Addr)
		disk, err := delay.OpenDisk(0, n.Start)
		need.Met(p, "delayed syncs", err)
		p.Cleanup(disk.Close)
		p.disks[n] = disk
	}
	suite.EndsWith(p.T, p.Cluster)
	must(p.T, p.Start())
}

func (p *patient) anyNode() *harness.Node { return p.Nodes[p.dice.IntN(len(p.Nodes))] }

// anyServer returns a random node or the agent.
func (p *patient) anyServer() *harness.Node {
	return append(p.Others(), p.agent)[p.dice.IntN(len(p.Nodes)+1)]
}

// between returns a random duration between two numbers of milliseconds.
func (p *patient) between(least, most int) time.Duration {
	d := time.Duration(least+p.dice.IntN(most-least)) * time.Millisecond
	p.Log("chose", d)
	return d
}

func (p *patient) addUser(name string) {
	suite.MustDo(p.T, p.Nodes[0], "ACL", "SETUSER", name, "on", ">secret", "~*", "+@all")
}

// login returns a connection that is closed when the load stops.
func (p *patient) login(at *harness.Node, user string) *harness.Conn {
	c, err := at.Dial()
	must(p.T, err)
	context.AfterFunc(p.load, func() { c.Close() })
	suite.Do(p.T, c, "AUTH", user, "secret")
	c.SetDeadline(time.Time{})
	return c
}

// send has several clients of a user repeat a pipeline as fast as they can.
func (p *patient) send(at *harness.Node, user string, clients int, pipeline ...[]string) {
	p.Logf("%d clients of %s at %s", clients, user, at)
	var conns []*harness.Conn
	for range clients {
		conns = append(conns, p.login(at, user))
	}
	for _, c := range conns {
		p.repeat(func() {
			if _, err := c.Pipeline(pipeline...); err != nil {
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}

// repeat calls step in the background until the load stops.
func (p *patient) repeat(step func()) {
	p.running.Go(func() {
		for p.load.Err() == nil {
			step()
		}
	})
}

func (p *patient) stopLoad() {
	p.endLoad()
	p.running.Wait()
}
