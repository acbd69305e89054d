//go:build long

package sim

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster/agent"
	"holdfast/fsm"
	"holdfast/internal/agentproto"
	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

// measuringClients is how many clients keep a measured node busy. A node that sleeps between messages also pays for waking up, which
// an overloaded one does not.
const measuringClients = 32

// measuredSessions are stored under their preset, and each request is for any of them.
const measuredSessions = 1_000_000

// BenchmarkFleetCosts measures the constants of fleet_costs_test.go at real nodes with TLS, on Linux. Each figure is a node's
// processor time, from /proc, divided by a count.
//
//	scripts/go test -tags long ./test/sim -run '^$' -bench FleetCosts -benchtime 1x
func BenchmarkFleetCosts(b *testing.B) {
	binary, err := harness.Build(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	b.Run("clients", func(b *testing.B) { startMeasured(b, binary, 1).measureClients() }) // a single node sends no bus messages
	b.Run("bus", func(b *testing.B) { startMeasured(b, binary, 3).measureBus() })
}

// measured is a cluster of real processes.
type measured struct {
	*testing.B
	cluster *harness.Cluster
	leader  *harness.Node
	tls     *tls.Config
}

func startMeasured(b *testing.B, binary string, nodes int) *measured {
	m := &measured{B: b, tls: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}}
	flags, agentFlags, err := harness.TLSFlags(b.TempDir())
	m.must(err)
	authority, err := os.ReadFile(agentFlags[len(agentFlags)-1])
	m.must(err)
	m.tls.RootCAs.AppendCertsFromPEM(authority)
	m.cluster, err = harness.New(harness.Config{Binary: binary, Dir: b.TempDir(), Nodes: nodes, Flags: append(flags, "--election-timeout", "2s")})
	m.must(err)
	b.Cleanup(m.cluster.Close)
	m.must(m.cluster.Start())
	m.leader, err = m.cluster.Leader()
	m.must(err)
	m.must(sessions.Express.Populate(m.leader, measuredSessions))
	_, err = m.leader.Do("ACL", "SETUSER", "agent", "on", ">"+agentPassword, "~*", "&*", "+@all")
	m.must(err)
	return m
}

func (m *measured) must(err error) {
	if err != nil {
		m.Fatal(err)
	}
}

func (m *measured) measureClients() {
	var conns [measuringClients]*harness.Conn
	var agents [measuringClients]*agent.Agent
	for i := range measuringClients {
		var err error
		conns[i], err = m.logIn()
		m.must(err)
		defer conns[i].Close()
		agents[i] = m.openAgent()
		defer agents[i].Close()
	}
	command := func(words ...string) func(int) error {
		return func(client int) error {
			_, err := conns[client].Do(words...)
			return err
		}
	}
	m.report("accept", 200, func(int) error { return closed(harness.Dial(m.leader.Addr)) })
	m.report("handshake", 40, func(int) error { return closed(m.handshake()) })
	m.report("login", 40, func(int) error { return closed(m.logIn()) })
	m.report("ping", 1500, command("PING"))
	m.report("echo16kB", 400, command("ECHO", strings.Repeat("x", 16000)))
	m.report("check", 1000, command(agentproto.Command, agentproto.NameOpen, ""))
	m.report("write", 500, func(client int) error { return writeSession(agents[client]) })
	m.report("read", 1000, func(client int) error { return readSession(agents[client]) })
}

// measureBus reports the processor time of the busier follower while one client sends one request at a time. For a read, the
// follower then receives a message and answers it. For a write, it also appends an entry to its log and applies it.
func (m *measured) measureBus() {
	const count = 4000
	a := m.openAgent()
	defer a.Close()
	followers := m.cluster.Others(m.leader)
	for name, request := range map[string]func(*agent.Agent) error{"round": readSession, "entry": writeSession} {
		first, second := m.used(followers[0]), m.used(followers[1])
		for range count {
			m.must(request(a))
		}
		used := max(m.used(followers[0])-first, m.used(followers[1])-second)
		m.ReportMetric(float64(used.Microseconds())/count, "µs/"+name)
	}
}

// report has each client do something count times, and reports the leader's processor time for one.
func (m *measured) report(name string, count int, do func(client int) error) {
	before := m.used(m.leader)
	var clients sync.WaitGroup
	for client := range measuringClients {
		clients.Go(func() {
			for range count {
				if err := do(client); err != nil {
					m.Errorf("%s: %v", name, err)
					return
				}
			}
		})
	}
	clients.Wait()
	used := m.used(m.leader) - before
	m.ReportMetric(float64(used.Microseconds())/float64(count*measuringClients), "µs/"+name)
}

func (m *measured) used(n *harness.Node) time.Duration {
	used, err := harness.CPU(n.PID())
	m.must(err)
	return used
}

func (m *measured) handshake() (*harness.Conn, error) {
	nc, err := tls.Dial("tcp", m.leader.Addr, m.tls)
	if err != nil {
		return nil, err
	}
	return harness.NewConn(nc), nil
}

// logIn opens a connection with the requests that an agent sends.
func (m *measured) logIn() (*harness.Conn, error) {
	c, err := m.handshake()
	if err != nil {
		return nil, err
	}
	for _, words := range [][]string{
		{agentproto.Command, agentproto.NameKeepalive, string(agentproto.Keepalive{}.Encode())},
		{"AUTH", "agent", agentPassword},
		{agentproto.Command, agentproto.NameOpen, ""},
	} {
		if _, err := c.Do(words...); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

func closed(c *harness.Conn, err error) error {
	if err != nil {
		return err
	}
	return c.Close()
}

func (m *measured) openAgent() *agent.Agent {
	a, err := agent.Open(agent.Config{
		Nodes: []string{m.leader.Addr}, User: "agent", Timeout: time.Minute, MaxBytes: 64 << 20, Stay: true, Logger: slog.New(slog.DiscardHandler),
		Password: func() (string, error) { return agentPassword, nil },
		TLS:      func(string) *tls.Config { return m.tls },
	})
	m.must(err)
	return a
}

func writeSession(a *agent.Agent) error {
	set := call(sessions.Express.Save(rand.IntN(measuredSessions), 1)[0])
	replies, err := a.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{set}}}, 1<<20)
	if slices.ContainsFunc(replies, fsm.Reply.IsError) {
		return fmt.Errorf("SET: %s", replies)
	}
	return err
}

func readSession(a *agent.Agent) error {
	_, err := a.Read(context.Background(), []fsm.Call{call(sessions.Express.Read(rand.IntN(measuredSessions)))}, 1)
	return err
}
