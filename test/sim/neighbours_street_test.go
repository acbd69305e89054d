package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/agent"
	"holdfast/cluster/respconn"
	"holdfast/cmd/node/sidecar"
	"holdfast/resp"
)

const (
	deadline      = 4 * time.Second // the --commit-timeout of the agents, less than that of the nodes
	adminPassword = "admin's"
	agentPassword = "agent's"

	nodeBulkBytes   = 256 << 10
	nodeQueryBytes  = 512 << 10
	nodePubSubBytes = 128 << 10
)

// street is a world with passwords, low limits, and whole agents whose clients speak RESP.
type street struct {
	*world
	agent       *wholeAgent
	timeout     time.Duration          // of the agents, in place of deadline
	password    atomic.Pointer[string] // of the user "shop"
	ownPassword atomic.Pointer[string] // of the user "agent"; nil until its first rotation
	now         atomic.Pointer[episode]
	failed      sync.Map // the kinds of finding so far
	citizens    *crowd
	quiet       atomic.Bool // the citizens send nothing

	wrap       func(net.Conn) net.Conn // is applied to the connections of agents; may be nil
	alterAgent func(*agent.Config)     // changes the configuration of agents; may be nil
}

type episode struct {
	name string
	trouble
}

// inStreet runs a test, and reports what it has found.
func inStreet(t *testing.T, seed uint64, test func(*street)) { newStreet(seed).run(t, test) }

func newStreet(seed uint64) *street {
	s := &street{world: newWorld(seed, 3, bugs{})}
	s.now.Store(&episode{name: "none"})
	s.password.Store(new("first"))
	s.limits = func(c *resp.Config) {
		c.RequirePass, c.MaxBulkBytes, c.QueryBufferBytes = adminPassword, nodeBulkBytes, nodeQueryBytes
		c.PubSubHardBytes, c.PubSubSoftBytes = nodePubSubBytes, nodePubSubBytes/2
	}
	return s
}

func (s *street) run(t *testing.T, test func(*street)) {
	for _, h := range s.hosts {
		h.run()
	}
	if s.Ready() {
		s.admin("ACL", "SETUSER", "agent", "on", ">"+agentPassword, "~*", "&*", "+@all")
		s.admin("ACL", "SETUSER", "shop", "on", ">first", "~*", "&chat", "&reports", "&room:*", "&admin", "+@all")
		s.admin("ACL", "SETUSER", "guest", "on", "nopass", "~*", "+@all")
		s.agent = s.startAgent("10.0.1.1")
		test(s)
		s.agent.close()
	}
	s.finish(t)
}

func (s *street) agentsPassword() string { return *cmp.Or(s.ownPassword.Load(), new(agentPassword)) }

// finish closes the world, and reports what was found.
func (s *street) finish(t *testing.T) {
	s.close()
	for _, text := range s.found() {
		t.Errorf("HOLDFAST_SEED=%d: %s", s.seed, text)
	}
	if s.Failed() {
		kept, err := s.keep("")
		t.Logf("the log is kept in %s (%v)", kept, err)
	}
}

// fail notes the first finding of its kind. The others would hide those of other kinds.
func (s *street) fail(kind, format string, args ...any) {
	if _, again := s.failed.LoadOrStore(kind, true); again {
		return
	}
	s.find("%s, in %s: %.1500s", kind, s.now.Load().name, fmt.Sprintf(format, args...))
}

// wholeAgent is what holdfast agent runs.
type wholeAgent struct {
	street *street
	ip     string
	nodes  *agent.Agent
	server *resp.Server
	dead   atomic.Bool
}

func (s *street) startAgent(ip string, passed ...resp.Detached) *wholeAgent {
	a, link := &wholeAgent{street: s, ip: ip}, &sidecar.Link{}
	alive := func() bool { return !a.dead.Load() }
	config := agent.Config{
		User: "agent", Name: ip, Timeout: cmp.Or(s.timeout, deadline), MaxBytes: 64 << 20, Logger: s.log.logger(), Listener: link,
		Password: func() (string, error) { return s.agentsPassword(), nil },
		Dial: func(to string, timeout time.Duration) (net.Conn, error) {
			nc, err := s.network.Dial(ip, to, timeout, alive)
			if err == nil && s.wrap != nil {
				nc = s.wrap(nc)
			}
			return nc, err
		},
	}
	for _, h := range s.hosts {
		config.Nodes = append(config.Nodes, h.setupNow().ip+clientPort)
	}
	if s.alterAgent != nil {
		s.alterAgent(&config)
	}
	var err error
	if a.nodes, err = agent.Open(config); err != nil {
		panic(err)
	}
	limits := resp.DefaultConfig()
	limits.CommitTimeout = config.Timeout
	a.server = link.NewServer(limits, a.nodes, s.log.logger())
	l, err := s.network.Listen(ip, ip+clientPort, alive)
	if err != nil {
		panic(err)
	}
	for _, d := range passed {
		d.Conn.SetDeadline(time.Time{}) // a deadline belongs to its process
		if err := a.server.Attach(d, []net.Listener{l}, nil); err != nil {
			s.find("attach a connection: %v", err)
		}
	}
	go a.server.Serve(l)
	time.Sleep(200 * time.Millisecond)
	return a
}

func (a *wholeAgent) close() {
	a.server.Close()
	a.nodes.Close()
}

// kill ends the agent as SIGKILL does.
func (a *wholeAgent) kill() {
	a.dead.Store(true)
	a.street.network.Die(a.ip, false)
	a.street.running.Go(a.close)
}

// respClient is a connection to an agent or a node.
type respClient struct {
	*respconn.Conn
	nc net.Conn
}

func newRESPClient(nc net.Conn) *respClient { return &respClient{respconn.New(nc), nc} }

// dial connects on a host to its client port. If that fails, so does every command.
func (s *street) dial(ip string) *respClient { return s.dialFrom(ip, ip) }

// dialFrom is dial for a client on another host.
func (s *street) dialFrom(from, ip string) *respClient {
	nc, err := s.network.Dial(from, ip+clientPort, time.Second, func() bool { return true })
	if err != nil {
		nc, _ = net.Pipe()
		nc.Close()
	}
	return newRESPClient(nc)
}

func (c *respClient) close() { c.nc.Close() }

func (c *respClient) send(words ...string) *respClient {
	c.AddWords(words...)
	c.Flush() // the next reply tells
	return c
}

// within returns the next reply as words, without their lengths. An error reply is an error.
func (c *respClient) within(timeout time.Duration) (string, error) {
	c.nc.SetReadDeadline(time.Now().Add(timeout))
	reply, err := c.Receive()
	if err != nil {
		return "", err
	}
	if reply.IsError() {
		return "", errors.New(strings.TrimSpace(string(reply[1:])))
	}
	value, _ := parse(string(reply))
	return strings.Trim(fmt.Sprint(value), "[]"), nil
}

func (c *respClient) do(words ...string) (string, error) {
	return c.send(words...).within(3 * deadline)
}

// dialAdmin connects to a node that runs.
func (s *street) dialAdmin() *respClient {
	c := s.dial(s.leader().setupNow().ip)
	c.do("AUTH", adminPassword)
	return c
}

// admin runs a command at a node. It has to succeed.
func (s *street) admin(words ...string) string {
	c := s.dialAdmin()
	defer c.close()
	reply, err := c.do(words...)
	if err != nil {
		s.find("%.60q at a node: %v", words, err)
	}
	return reply
}

// crowd is clients that run until they are stopped.
type crowd struct {
	running sync.WaitGroup
	stopped atomic.Bool
	conns   []*respClient // to close afterwards
}

func (c *crowd) repeat(pause time.Duration, do func()) {
	c.running.Go(func() {
		for !c.stopped.Load() {
			do()
			time.Sleep(pause)
		}
	})
}

func (c *crowd) stop() {
	c.stopped.Store(true)
	c.running.Wait()
	for _, conn := range c.conns {
		conn.close()
	}
}

var (
	bubble   = regexp.MustCompile(`synctest bubble \d+\b`)
	ourFrame = regexp.MustCompile(`(?m)^holdfast/(cluster/agent|cluster/outbox|resp)\.\S+\(`)
)

// lastingGoroutines counts those of agents and client ports in this simulation, by the function that they wait in. It takes the
// fewest of some moments, because periodic work comes and goes.
func lastingGoroutines() (fewest map[string]int) {
	buf := make([]byte, 32<<20)
	own := string(bubble.Find(buf[:runtime.Stack(buf, false)]))
	for range 3 {
		synctest.Wait()
		counts := map[string]int{}
		for stack := range bytes.SplitSeq(buf[:runtime.Stack(buf, true)], []byte("\n\n")) {
			if frame := ourFrame.Find(stack); frame != nil && string(bubble.Find(stack)) == own {
				counts[string(frame)]++
			}
		}
		if fewest == nil || total(counts) < total(fewest) {
			fewest = counts
		}
		time.Sleep(370 * time.Millisecond)
	}
	return fewest
}

func total(counts map[string]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}
