//go:build long

package compat

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// tlsCluster is a cluster whose nodes take clients with and without TLS. Clients need the password
// "secret", or a certificate that names a user.
type tlsCluster struct {
	*harness.Cluster
	ca  *harness.CA
	dir string // with the files of the certificates
	app string // certificate of the user "app": app.crt and app.key
}

func startTLS(t *testing.T, flags ...string) *tlsCluster {
	t.Helper()
	c := &tlsCluster{dir: t.TempDir()}
	var err error
	if c.ca, err = harness.NewCA(c.dir, "ca"); err != nil {
		t.Fatal(err)
	}
	c.app = filepath.Join(c.dir, "app")
	if _, _, err = c.ca.Issue(c.app, "app", time.Hour); err != nil {
		t.Fatal(err)
	}
	flags = append([]string{"--requirepass", "secret", "--tls-ca", c.ca.File, "--tls-auth-clients", "optional", "--tls-auth-clients-user", "CN"}, flags...)
	if c.Cluster, err = harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: flags}); err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c.Cluster)
	for _, n := range c.Nodes {
		c.certify(t, n, time.Hour)
		n.Password = "secret"
		n.Flags = append(n.Flags, "--tls-cert", c.path(n)+".crt", "--tls-key", c.path(n)+".key")
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Nodes[0].Do("ACL", "SETUSER", "app", "on", "~*", "&*", "+@all"); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *tlsCluster) path(n *harness.Node) string { return filepath.Join(c.dir, n.Name) }

// certify gives a node a new certificate. The node reads it within a second.
func (c *tlsCluster) certify(t *testing.T, n *harness.Node, valid time.Duration) {
	t.Helper()
	if _, _, err := c.ca.Issue(c.path(n), n.Name, valid); err != nil {
		t.Fatal(err)
	}
}

// config returns the configuration of a client, with the certificate of a user if one is given.
func (c *tlsCluster) config(t *testing.T, user string) *tls.Config {
	t.Helper()
	text, err := os.ReadFile(c.ca.File)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(text)
	if user != "" {
		pair, err := tls.LoadX509KeyPair(user+".crt", user+".key")
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// Real clients use every node with TLS.
func TestTLSClients(t *testing.T) {
	t.Parallel()
	c := startTLS(t)
	t.Run("redis-cli", func(t *testing.T) {
		for _, n := range c.Nodes {
			secure := []string{"--tls", "--cacert", c.ca.File}
			if out := redisCLI(t, n, "", cliLimit, append(secure, "-a", "secret", "--no-auth-warning", "PING")...); out != "PONG\n" {
				t.Errorf("%s with a password: %q", n.Name, out)
			}
			if out := redisCLI(t, n, "", cliLimit, append(secure, "--cert", c.app+".crt", "--key", c.app+".key", "ACL", "WHOAMI")...); out != "app\n" {
				t.Errorf("%s with a certificate: %q", n.Name, out)
			}
			if out := redisCLI(t, n, "", cliLimit, append(secure, "PING")...); !strings.HasPrefix(out, "NOAUTH") {
				t.Errorf("%s with neither: %q", n.Name, out)
			}
		}
	})
	t.Run("go-redis", func(t *testing.T) {
		clients := map[*harness.Node]goClient{}
		for _, n := range c.Nodes {
			client := goRedis{redis.NewClient(&redis.Options{Addr: n.Addr, TLSConfig: c.config(t, c.app), MaxRetries: -1, ReadTimeout: clientTimeout})}
			defer client.close()
			if user, err := client.Do(t.Context(), "ACL", "WHOAMI").Text(); user != "app" || err != nil {
				t.Errorf("%s: user %q, %v", n.Name, user, err)
			}
			if err := client.commands(t.Context()); err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
			clients[n] = client
		}
		countThroughKill(t, c.Cluster, clients)
	})
	t.Run("Node.js", func(t *testing.T) {
		runScript(t, c.Cluster, filepath.Join(suite.ClientsDir(), tlsScript), "TLS_CA="+c.ca.File, "TLS_APP="+c.app)
	})
	t.Run("subcommands", func(t *testing.T) { tlsSubcommands(t, c) })
}

// tlsSubcommands makes a backup, imports it into another database, and asks for a node's health.
func tlsSubcommands(t *testing.T, c *tlsCluster) {
	if _, err := c.Nodes[0].Do("SET", "kept", "v"); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "backup.rdb")
	_, port, _ := net.SplitHostPort(c.Nodes[1].Addr)
	byPassword, byCertificate := "rediss://default:secret@localhost:"+port, "rediss://localhost:"+port
	pair := []string{"--tls-cert", c.app + ".crt", "--tls-key", c.app + ".key"}
	for _, test := range []struct {
		args []string
		want string // in the error, or nothing
	}{
		{[]string{"backup", file, "--from", byPassword}, ""},
		{slices.Concat([]string{"backup", file, "--from", byCertificate}, pair), ""},
		{[]string{"backup", file, "--from", byCertificate}, "NOAUTH"},
		{slices.Concat([]string{"import", "rdb", file, "--db", "5", "--to", byCertificate}, pair), ""},
		{[]string{"health", "https://" + c.Nodes[2].HTTP, "--timeout", "30s"}, ""},
		{[]string{"health", c.Nodes[2].HTTP, "--timeout", "30s"}, ""},
	} {
		out, err := exec.Command(suite.Binary, append(test.args, "--tls-ca", c.ca.File)...).CombinedOutput()
		if (err == nil) != (test.want == "") || !strings.Contains(string(out), test.want) {
			t.Errorf("holdfast %v: %v\n%s", test.args, err, out)
		}
	}
	if out, err := exec.Command(suite.Binary, "backup", file, "--from", byPassword).CombinedOutput(); err == nil || !strings.Contains(string(out), "unknown authority") {
		t.Errorf("without the authority: %v\n%s", err, out)
	}
	conn := suite.DialNode(t, c.Nodes[0])
	suite.Do(t, conn, "SELECT", "5")
	if got := suite.Do(t, conn, "GET", "kept"); got != "v" {
		t.Errorf("the import has brought %v", got)
	}
}

// Certificates of all nodes are replaced while clients work. Their connections stay, and new ones get
// the new certificate.
func TestCertificatesReplaced(t *testing.T) {
	t.Parallel()
	c := startTLS(t)
	var done atomic.Bool
	var commands atomic.Int64
	work, ctx := errgroup.WithContext(t.Context())
	for _, n := range c.Nodes {
		client := redis.NewClient(&redis.Options{Addr: n.Addr, TLSConfig: c.config(t, c.app), MaxRetries: -1, ReadTimeout: clientTimeout, PoolSize: 4})
		defer client.Close()
		for range 4 {
			work.Go(func() error { // a connection that stays
				for !done.Load() {
					if err := client.Incr(ctx, "counter").Err(); err != nil {
						return fmt.Errorf("%s: %w", n.Name, err)
					}
					commands.Add(1)
				}
				return nil
			})
		}
		config := c.config(t, "")
		work.Go(func() error { // and one after the other
			for !done.Load() {
				if _, err := secureDo(n.Addr, config, "secret", "INCR", "counter"); err != nil {
					return fmt.Errorf("%s, new connection: %w", n.Name, err)
				}
				commands.Add(1)
			}
			return nil
		})
	}
	for range 3 {
		for _, n := range c.Nodes {
			c.certify(t, n, time.Hour)
			want, err := tls.LoadX509KeyPair(c.path(n)+".crt", c.path(n)+".key")
			if err != nil {
				t.Fatal(err)
			}
			for deadline := time.Now().Add(20 * time.Second); !bytes.Equal(shown(t, c, n), want.Certificate[0]); time.Sleep(50 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("%s still shows the old certificate", n.Name)
				}
			}
		}
	}
	done.Store(true)
	if err := work.Wait(); err != nil {
		t.Error(err)
	}
	if counted, err := c.Nodes[0].Do("GET", "counter"); fmt.Sprint(counted) != fmt.Sprint(commands.Load()) {
		t.Errorf("counted %v (%v), want %d", counted, err, commands.Load())
	}
	suite.Agree(t, c.Cluster)
}

// shown returns the certificate that a node shows to a new client.
func shown(t *testing.T, c *tlsCluster, n *harness.Node) []byte {
	t.Helper()
	conn, err := tls.Dial("tcp", n.Addr, c.config(t, ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].Raw
}

// secureDo runs a command on a new connection.
func secureDo(addr string, config *tls.Config, password string, args ...string) (any, error) {
	nc, err := tls.Dial("tcp", addr, config)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	conn := harness.NewConn(nc)
	if password != "" {
		if _, err := conn.Do("AUTH", password); err != nil {
			return nil, err
		}
	}
	return conn.Do(args...)
}

// When the certificate of a node has expired, its log says so, and new clients refuse it. Connected
// ones go on. A certificate that does not fit its key is not used.
func TestExpiredCertificate(t *testing.T) {
	t.Parallel()
	c := startTLS(t)
	n := c.Nodes[0]
	client := redis.NewClient(&redis.Options{Addr: n.Addr, TLSConfig: c.config(t, c.app), MaxRetries: -1, ReadTimeout: clientTimeout, PoolSize: 1})
	defer client.Close()
	if err := client.Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, n, "certificate expires soon") // that of the test is for an hour
	if err := os.WriteFile(c.path(n)+".key", []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(20 * time.Second); !strings.Contains(n.Log(), "changed files are not used"); time.Sleep(50 * time.Millisecond) {
		shown(t, c, n)
		if time.Now().After(deadline) {
			t.Fatal("the log has no word about a key that cannot be read")
		}
	}
	c.certify(t, n, -time.Minute)
	var invalid x509.CertificateInvalidError
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		_, err := secureDo(n.Addr, c.config(t, ""), "secret", "PING")
		if errors.As(err, &invalid) && invalid.Reason == x509.Expired {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("a client gets %v", err)
		}
	}
	if err := client.Ping(t.Context()).Err(); err != nil {
		t.Errorf("a connected client: %v", err)
	}
	if err := n.Stop(); err != nil { // it starts all the same: clients without TLS need it
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.WaitLog(t, n, "certificate has expired")
}

// If --tls-listen is the address of --listen, clients need TLS and a certificate. That holds without
// any password.
func TestTLSOnly(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := harness.NewCA(dir, "stranger")
	if err != nil {
		t.Fatal(err)
	}
	c := &tlsCluster{ca: ca, dir: dir, app: filepath.Join(dir, "app")}
	if c.Cluster, err = harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Nodes: 1, Flags: []string{"--tls-ca", ca.File}}); err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c.Cluster)
	n := c.Nodes[0]
	c.certify(t, n, time.Hour)
	n.Flags = append(n.Flags, "--tls-cert", c.path(n)+".crt", "--tls-key", c.path(n)+".key", "--tls-listen", n.Addr)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	for name, issuer := range map[string]*harness.CA{c.app: ca, filepath.Join(dir, "other"): stranger} {
		if _, _, err := issuer.Issue(name, "app", time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	if reply, err := secureDo(n.Addr, c.config(t, c.app), "", "PING"); reply != "PONG" {
		t.Errorf("with a certificate: %v, %v", reply, err)
	}
	for _, user := range []string{"", filepath.Join(dir, "other")} {
		if reply, err := secureDo(n.Addr, c.config(t, user), "", "PING"); err == nil {
			t.Errorf("with the certificate %q: %v", user, reply)
		}
	}
	plain, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	io.WriteString(plain, "PING\r\nPING\r\n")
	plain.SetDeadline(time.Now().Add(20 * time.Second))
	if got, _ := io.ReadAll(plain); bytes.Contains(got, []byte("PONG")) {
		t.Errorf("without TLS: %q", got)
	}
}
