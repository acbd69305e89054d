package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/peertls"
	"holdfast/test/kit/harness"
)

// credentials returns those of some secrets, as Config wants them.
func credentials(t testing.TB, secrets string) func() *peertls.Credentials {
	t.Helper()
	c, err := peertls.FromSecrets(secrets)
	if err != nil {
		t.Fatal(err)
	}
	return func() *peertls.Credentials { return c }
}

const (
	oneSecret     = "a-secret-for-tests-with-enough-characters"
	anotherSecret = "another-secret-for-tests-with-enough-characters"
)

// A node that does not know the secret gets no answer, and learns why.
func TestStrangerIsRefused(t *testing.T) { synctest.Test(t, testStrangerIsRefused) }

func testStrangerIsRefused(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.Credentials = credentials(t, oneSecret) })
	c.write(0, "SET k v")
	for name, test := range map[string]struct {
		secret string
		want   string
	}{
		"another secret": {anotherSecret, "the same secret"},
		"none":           {"", "TLS"},
	} {
		config := c.newcomer("stranger")
		if test.secret != "" {
			config.Credentials = credentials(t, test.secret)
		}
		n, err := Open(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		c.eventually(func() error {
			if err := n.Ready(); err == nil || !strings.Contains(err.Error(), test.want) {
				return fmt.Errorf("%s: its state is %v, want %q", name, err, test.want)
			}
			return nil
		})
		n.Close()
	}
	if members := len(c.nodes[0].group.Members()); members != 3 {
		t.Errorf("the cluster has %d members", members)
	}
	c.same()
}

// A cluster that has no secret yet refuses a node that has one, and both can say why.
func TestSecretOfOneNode(t *testing.T) { synctest.Test(t, testSecretOfOneNode) }

func testSecretOfOneNode(t *testing.T) {
	var log logged
	c := newCluster(t, 1, func(config *Config) { config.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	config := c.newcomer("n2")
	config.Credentials = credentials(t, oneSecret)
	n := c.open(config)
	c.eventually(func() error {
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), "lacks the cluster secret") {
			return fmt.Errorf("the new node says %v", err)
		}
		if !strings.Contains(log.String(), "give it the cluster secret") {
			return fmt.Errorf("the old node has logged %s", log.String())
		}
		return nil
	})
}

// Connections that say nothing do not keep a node out, however many there are.
func TestStrangersLeaveRoom(t *testing.T) { synctest.Test(t, testStrangersLeaveRoom) }

func testStrangersLeaveRoom(t *testing.T) {
	c := newCluster(t, 3, func(config *Config) { config.Credentials = credentials(t, oneSecret) })
	for range 2 * bus.MaxUnauthenticated {
		c.connect(0)
	}
	began := time.Now()
	l, err := c.nodes[1].bus.DialLink(c.bus[0], "n1", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("a node waited %v behind silent connections", took)
	}
	l.Close()
	c.write(2, "SET k v")
}

// replaceable returns credentials that a test replaces while the nodes run.
func replaceable(c *peertls.Credentials) (*atomic.Pointer[peertls.Credentials], func() *peertls.Credentials) {
	var present atomic.Pointer[peertls.Credentials]
	present.Store(c)
	return &present, present.Load
}

// credentialsTaken waits until all nodes use their present credentials, which they load twice a second.
func (c *testCluster) credentialsTaken() { time.Sleep(time.Second) }

// A secret is removed from all nodes but one. The connections that this node has opened end as well, and
// it learns why.
func TestRemovedSecret(t *testing.T) { synctest.Test(t, testRemovedSecret) }

func testRemovedSecret(t *testing.T) {
	both := credentials(t, anotherSecret+" "+oneSecret)()
	rest, present := replaceable(both)
	c := newCluster(t, 3, func(config *Config) {
		config.Credentials = present
		if config.ID == "n3" {
			config.Credentials = credentials(t, oneSecret+" "+anotherSecret)
		}
	})
	c.write(0, "SET k v")
	// The others still accept the secret that n3 shows, so nothing ends.
	links := c.nodes[2].peers.Links([]string{"n1", "n2"})
	rest.Store(credentials(t, anotherSecret+" "+oneSecret)())
	c.credentialsTaken()
	for _, l := range links {
		if _, err := l.Call(rpc.Clock, nil, 5*time.Second); err != nil {
			t.Errorf("a connection has ended although its secret is accepted: %v", err)
		}
	}

	rest.Store(credentials(t, anotherSecret)())
	c.eventually(func() error {
		for _, l := range links {
			if _, err := l.Call(rpc.Clock, nil, 5*time.Second); err == nil {
				return errors.New("the node with the old secret still gets answers")
			}
		}
		return nil
	})
	c.eventually(func() error {
		if err := c.nodes[2].Ready(); err == nil || !strings.Contains(err.Error(), "the same secret") {
			return fmt.Errorf("the state of the node with the old secret is %v", err)
		}
		return nil
	})
	applied := c.nodes[2].machine.Index()
	c.eventually(func() error { return c.nodes[0].Ready() }) // n3 may have led
	c.write(0, "SET k w")
	if c.write(1, "SET k x"); c.nodes[2].machine.Index() != applied {
		t.Error("the node with the old secret still gets entries")
	}
}

// logged is a log for tests.
type logged struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logged) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logged) count(s string) int { return strings.Count(l.String(), s) }

// An operator reads beforehand that the certificates expire. When they have, the nodes go on over the
// connections that are open, also after one of the certificates was replaced. New connections fail.
func TestExpiredCertificate(t *testing.T) { synctest.Test(t, testExpiredCertificate) }

func testExpiredCertificate(t *testing.T) {
	ca, err := harness.NewCA(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	issue := func(valid time.Duration) *peertls.Credentials {
		certificate, key, err := ca.Issue(filepath.Join(t.TempDir(), "node"), "node", valid)
		if err != nil {
			t.Fatal(err)
		}
		made, err := peertls.FromFiles(peertls.Files{Certificate: certificate, Key: key, CA: ca.File})
		if err != nil {
			t.Fatal(err)
		}
		return made
	}
	var log logged
	all, present := replaceable(issue(time.Hour))
	c := newCluster(t, 3, func(config *Config) {
		undisturbed(config) // an election needs new connections
		config.Credentials = present
		config.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	short := issue(6 * time.Second)
	all.Store(short)
	c.eventually(func() error {
		if told := log.count("expires soon"); told != 6 { // each node for each of its two certificates
			return fmt.Errorf("told %d times that a certificate expires soon", told)
		}
		return nil
	})
	for _, n := range c.nodes { // so that the connections are from before the end, but with these certificates
		for _, l := range n.peers.AllLinks() {
			l.Close()
		}
	}
	c.ready()
	if left := c.nodes[0].Status().CertificateExpires; !left.Equal(short.Expires) || time.Now().After(left) {
		t.Fatalf("the certificate expires at %v, want %v, and it is %v", left, short.Expires, time.Now())
	}
	c.eventually(func() error {
		if told := log.count("has expired: open connections continue"); told != 3 {
			return fmt.Errorf("%d of 3 nodes say that their certificate has expired", told)
		}
		return nil
	})
	if _, err := c.nodes[0].bus.DialLink(c.bus[1], "n2", time.Minute); err == nil || !strings.Contains(err.Error(), "expired or not yet valid") {
		t.Errorf("a new connection: %v", err)
	}
	for i := range c.nodes {
		c.write(i, "SET k v")
		if err := c.nodes[i].Ready(); err != nil {
			t.Errorf("n%d: %v", i+1, err)
		}
	}

	all.Store(issue(time.Hour)) // checks the open connections again
	c.credentialsTaken()
	for i, n := range c.nodes {
		if links := n.peers.Links([]string{"n1", "n2", "n3"}); len(links) != 2 {
			t.Errorf("n%d has %d links", i+1, len(links))
		}
		c.write(i, "SET k v")
	}
	if log.count("no longer trusted") > 0 {
		t.Error("a connection was ended because its certificate has expired since")
	}
}
