//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/holders"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// lockedSite is a cluster with every kind of credential. Its nodes trust the CAs "old" and "new" for clients.
type lockedSite struct {
	*harness.Cluster
	dir      string
	old, new *harness.CA
}

const operatorLine = "user operator on >operator ~* &* +@all"

// newLockedSite prepares the files and the nodes, and starts no process. The nodes' certificates are from the CA "new".
func newLockedSite(t *testing.T) *lockedSite {
	s := &lockedSite{dir: t.TempDir()}
	var err error
	s.old, err = harness.NewCA(s.dir, "old")
	mustSucceed(t, err)
	s.new, err = harness.NewCA(s.dir, "new")
	mustSucceed(t, err)
	s.Cluster, err = harness.New(harness.Config{Binary: suite.Binary, Dir: s.dir, Plain: true, Flags: []string{"--requirepass", "first",
		"--acl-file", s.write(t, "users.acl", operatorLine), "--tls-ca", s.bundle(t, "clients.crt", s.new, s.old), "--tls-auth-clients-user", "CN"}})
	mustSucceed(t, err)
	suite.EndsWith(t, s.Cluster)
	for _, n := range s.Nodes {
		n.Flags = append(n.Flags, s.issue(t, s.new, n.Name)...)
	}
	return s
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write replaces a file at once, and returns its path.
func (s *lockedSite) write(t *testing.T, name string, lines ...string) string {
	path := filepath.Join(s.dir, name)
	mustSucceed(t, os.WriteFile(path+".next", []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	mustSucceed(t, os.Rename(path+".next", path))
	return path
}

func (s *lockedSite) bundle(t *testing.T, name string, cas ...*harness.CA) string {
	var all []string
	for _, ca := range cas {
		pem, err := os.ReadFile(ca.File)
		mustSucceed(t, err)
		all = append(all, string(pem))
	}
	return s.write(t, name, all...)
}

// issue makes or replaces a certificate, and returns the flags that name its files.
func (s *lockedSite) issue(t *testing.T, ca *harness.CA, name string) []string {
	cert, key, err := ca.Issue(filepath.Join(s.dir, name), name, time.Hour)
	mustSucceed(t, err)
	return []string{"--tls-cert", cert, "--tls-key", key}
}

// clientTLS returns the settings of a client with a new certificate. Its later connections resume the TLS session.
func (s *lockedSite) clientTLS(t *testing.T, ca *harness.CA, name string) *tls.Config {
	flags := s.issue(t, ca, name)
	pair, err := tls.LoadX509KeyPair(flags[1], flags[3])
	mustSucceed(t, err)
	pem, err := os.ReadFile(s.new.File)
	mustSucceed(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ServerName: "127.0.0.1", ClientSessionCache: tls.NewLRUClientSessionCache(0)}
}

// dialer returns a function that connects to an address, with TLS unless config is nil.
func dialer(address string, config *tls.Config) func() (net.Conn, error) {
	return func() (net.Conn, error) {
		nc, err := net.Dial("tcp", address)
		if err != nil || config == nil {
			return nc, err
		}
		return tls.Client(nc, config), nil
	}
}

// operator returns the operator's connection to a node or an agent.
func (s *lockedSite) operator(t *testing.T, n *harness.Node) holders.Do {
	c := suite.DialNode(t, n)
	suite.Do(t, c, "AUTH", "operator", "operator")
	return c.Do
}

// run runs commands as the operator at the first node.
func (s *lockedSite) run(t *testing.T, lines ...string) {
	t.Helper()
	do := s.operator(t, s.Nodes[0])
	for _, line := range lines {
		_, err := do(strings.Fields(line)...)
		mustSucceed(t, err)
	}
}

// startAgent starts an agent whose files are named agent1.password, agent1.crt and so on. It trusts both CAs.
func (s *lockedSite) startAgent(t *testing.T, i int, user, password string, ca *harness.CA, more ...string) *harness.Node {
	name := "agent" + strconv.Itoa(i)
	flags := append(s.issue(t, ca, name), "--tls", "--tls-ca", s.bundle(t, name+".ca", s.new, s.old), "--commit-timeout", "2m",
		"--user", user, "--password-file", s.write(t, name+".password", password))
	return suite.StartAgent(t, s.Cluster, i, append(flags, more...)...)
}

// startApplication counts through an agent on one connection. The returned function checks that it still does, and has seen
// no error.
func startApplication(t *testing.T, agent *harness.Node) (check func()) {
	c := suite.DialNode(t, agent)
	application := suite.Count(t, "counter:"+rand.Text(), func(_ context.Context, key string) (int64, error) {
		c.SetDeadline(time.Now().Add(wait.Timeout))
		reply, err := c.Do("INCR", key)
		count, _ := reply.(int64)
		return count, err
	})
	application.WaitOK(t, 10)
	return func() {
		t.Helper()
		application.WaitOK(t, 50)
		if _, _, failures := application.State(); len(failures) > 0 {
			t.Errorf("the application has seen errors: %.500q", failures)
		}
	}
}

// awaitNoClient waits until a node's CLIENT LIST lacks a text.
func (s *lockedSite) awaitNoClient(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	do := s.operator(t, n)
	wait.Until(t, "the end of the connections with "+text, func() bool {
		clients, err := do("CLIENT", "LIST")
		return err == nil && !strings.Contains(clients.(string), text)
	})
}
