package cluster

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// names is a DNS server like those of container engines: a name disappears when its process ends,
// and lookups take longer than a failover may. Test addresses (RFC 5737) stand for names. Nothing
// is sent to them.
type names struct {
	mu    sync.Mutex
	where map[string]string
	slow  bool
}

func newNamedCluster(t *testing.T, alter func(*Config)) (*testCluster, *names) {
	s := &names{where: map[string]string{}}
	join := []string{"192.0.2.1:16379", "192.0.2.2:16379", "192.0.2.3:16379"}
	return newCluster(t, 3, func(config *Config) {
		s.alter(config)
		config.Join = join
		alter(config)
	}), s
}

func nameOf(id string) string { return "192.0.2." + strings.TrimPrefix(id, "n") + ":16379" }

func (s *names) set(name, where string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.where[name] = where
}

func (s *names) setSlow(slow bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = slow
}

// alter gives a node its name, makes it listen on every address, and makes it look up names here.
func (s *names) alter(config *Config) {
	s.set(nameOf(config.ID), config.Bus)
	_, port, _ := net.SplitHostPort(config.Bus)
	config.Bus, config.Client = ":"+port, ":6379"
	dial := config.Dial
	config.Dial = func(address string, timeout time.Duration) (net.Conn, error) {
		where, err := s.lookUp(address, timeout)
		if err != nil {
			return nil, err
		}
		return dial(where, timeout)
	}
}

func (s *names) lookUp(address string, timeout time.Duration) (string, error) {
	s.mu.Lock()
	where, slow := s.where[address], s.slow
	s.mu.Unlock()
	if !strings.HasPrefix(address, "192.0.2.") {
		where, slow = address, false
	}
	if slow || where == "" {
		time.Sleep(timeout)
		return "", fmt.Errorf("lookup %s: i/o timeout", address)
	}
	return where, nil
}

// When the leader's process ends, the others elect another leader without looking up names, and
// before an election timeout has passed.
func TestElectionWithoutNames(t *testing.T) { synctest.Test(t, testElectionWithoutNames) }

func testElectionWithoutNames(t *testing.T) {
	c, s := newNamedCluster(t, func(config *Config) { config.ElectionTimeout = longElectionTimeout })
	c.write(0, "SET k v")
	dead := c.leader()
	n := c.nodes[dead]
	s.set(nameOf(n.config.ID), "")
	s.setSlow(true)
	n.fail(errors.New("crash"))
	<-n.Done()
	c.nodes[dead] = nil
	c.replaced((dead + 1) % 3)
}

// A node that listens on every address tells the others the name by which they know it, for its
// clients too.
func TestNameIsTold(t *testing.T) { synctest.Test(t, testNameIsTold) }

func testNameIsTold(t *testing.T) {
	c, _ := newNamedCluster(t, func(*Config) {})
	for _, n := range c.nodes {
		c.eventually(func() error { return named(n) })
	}
}

// A node finds its name later if lookups fail at first.
func TestNameFoundLaterNoRace(t *testing.T) { synctest.Test(t, testNameFoundLaterNoRace) }

func testNameFoundLaterNoRace(t *testing.T) {
	s := &names{where: map[string]string{}, slow: true}
	c := newCluster(t, 1, func(config *Config) {
		s.alter(config)
		config.Join, config.BootstrapExpect, config.BootstrapForce = []string{nameOf("n1")}, 1, true
	})
	s.setSlow(false)
	c.eventually(func() error { return named(c.nodes[0]) })
}

// named returns an error unless a node reports the names of all nodes.
func named(n *Node) error {
	for _, m := range n.Status().Members {
		host, _, _ := net.SplitHostPort(nameOf(m.ID))
		if m.Bus != nameOf(m.ID) || m.Client != host+":6379" {
			return fmt.Errorf("%s shows %s at %s, and %s for its clients", n.env.NodeID, m.ID, m.Bus, m.Client)
		}
	}
	return nil
}

// A node with no other nodes in its settings, which listens on every address, learns its own
// address from the first node that joins it.
func TestJoinLoneNode(t *testing.T) { synctest.Test(t, testJoinLoneNode) }

func testJoinLoneNode(t *testing.T) {
	c := newCluster(t, 1, func(config *Config) {
		_, port, _ := net.SplitHostPort(config.Bus)
		config.Bus = ":" + port
	})
	where := c.bus[0]
	n := c.open(c.newcomer("n2"))
	c.eventually(n.Ready)
	c.eventually(func() error {
		for _, m := range n.Status().Members {
			if m.ID == "n1" && m.Bus != where {
				return fmt.Errorf("n1 says that it is at %s", m.Bus)
			}
		}
		return nil
	})
}
