//go:build long

package attack

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/test/internal/loadgen"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// start starts a cluster with a treasure, and returns an attacker who knows all but its credentials.
func start(t *testing.T, dir string, flags func(name string) []string) (*harness.Cluster, *Attacker) {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir, Plain: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if t.Failed() {
			for _, n := range c.Nodes {
				log := n.Log()
				t.Logf("log of %s:\n%s", n.Name, log[max(0, len(log)-5000):])
			}
		}
	})
	a := &Attacker{Nodes: map[string]string{}}
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, flags(n.Name)...)
		a.Nodes[n.Name] = n.Bus
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Nodes[0].Do("SET", "treasure", "gold"); err != nil {
		t.Fatal(err)
	}
	var id struct {
		ClusterID string `json:"cluster_id"`
	}
	data, err := os.ReadFile(filepath.Join(c.Nodes[0].Dir, "node.json"))
	if err == nil {
		err = json.Unmarshal(data, &id)
	}
	if a.Cluster = id.ClusterID; err != nil || a.Cluster == "" {
		t.Fatalf("the cluster's id is %q, %v", a.Cluster, err)
	}
	return c, a
}

// try makes attempts at all nodes, and checks whether they succeed. One node is enough, because some
// are only possible at the leader.
func (a Attacker) try(t *testing.T, who string, secure func(net.Conn) (net.Conn, error), attempts []Attempt, want bool) {
	t.Helper()
	a.Secure = secure
	for _, attempt := range attempts {
		succeeded, failures := false, []error{}
		for target := range a.Nodes {
			err := attempt.Try(&a, target)
			succeeded = succeeded || err == nil
			failures = append(failures, err)
		}
		if succeeded != want {
			t.Errorf("%s, %s: %v, want success: %v", who, attempt.Name, failures, want)
		}
	}
}

func fromSecret(t *testing.T, secret string) tls.Certificate {
	t.Helper()
	certificate, err := FromSecret(secret)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// Without the secret nothing succeeds, also not with a thousand connections. Clients see no error, and
// their waits stay within the bounds of crowded.
// With the secret everything does: so each attempt could have succeeded.
func TestWithoutSecret(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "secret")
	c, a := start(t, dir, func(string) []string { return []string{"--secret-file", file} })
	for name, secure := range map[string]func(net.Conn) (net.Conn, error){
		"no TLS":         Plain,
		"no certificate": TLS(),
		"another secret": TLS(fromSecret(t, "another-secret-of-enough-characters")),
	} {
		a.try(t, name, secure, Attempts, false)
	}
	crowded(t, c)

	secret, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	a.try(t, "the secret", TLS(fromSecret(t, strings.TrimSpace(string(secret)))), Attempts, true)
}

// load issues a certificate to an attacker.
func load(ca *harness.CA, path string) (tls.Certificate, error) {
	certificate, key, err := ca.Issue(path, "stranger", time.Hour)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.LoadX509KeyPair(certificate, key)
}

// A certificate has to be from the right CA, and valid.
func TestWithoutCertificate(t *testing.T) {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	other, err := harness.NewCA(dir, "other")
	if err != nil {
		t.Fatal(err)
	}
	issue := func(ca *harness.CA, name string, valid time.Duration) (certificate, key string) {
		certificate, key, err := ca.Issue(filepath.Join(dir, name), name, valid)
		if err != nil {
			t.Fatal(err)
		}
		return certificate, key
	}
	_, a := start(t, dir, func(name string) []string {
		certificate, key := issue(ca, name, time.Hour)
		return []string{"--peer-cert", certificate, "--peer-key", key, "--peer-ca", ca.File}
	})
	for name, test := range map[string]struct {
		ca    *harness.CA
		valid time.Duration
	}{"another CA": {other, time.Hour}, "expired": {ca, -time.Minute}, "valid": {ca, time.Hour}} {
		shown, err := tls.LoadX509KeyPair(issue(test.ca, "stranger", test.valid))
		if err != nil {
			t.Fatal(err)
		}
		a.try(t, name, TLS(shown), Attempts[:harmless], name == "valid")
	}
	for name, secure := range map[string]func(net.Conn) (net.Conn, error){
		"no TLS": Plain, "no certificate": TLS(), "a secret": TLS(fromSecret(t, "another-secret-of-enough-characters")),
	} {
		a.try(t, name, secure, Attempts, false)
	}
}

const (
	crowd     = 1000
	crowdTime = 4 * time.Second

	// mostGrowth bounds a node's memory: 256 connections in a handshake, and garbage.
	mostGrowth = 100 << 20

	// mostLogged bounds what a node logs meanwhile: one line in ten seconds for all refusals.
	mostLogged = 4 << 10
)

// crowded compares the clients of a cluster under attack with the same clients while the same attackers
// attack another port, which closes their connections as the nodes do. So both share the processors with
// as many attackers, however busy the machine is. What is left are the handshakes. Other programs may
// keep the machine busy during one of the two alone. So only three bad results count.
func crowded(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for tries := 1; !waitsAreBounded(t, c); tries++ {
		if tries == 3 {
			t.Error("clients waited for the attackers")
			break
		}
	}
}

// waitsAreBounded makes the comparison once.
func waitsAreBounded(t *testing.T, c *harness.Cluster) bool {
	t.Helper()
	decoys := make([]string, len(c.Nodes))
	for i := range decoys {
		decoys[i] = decoy(t)
	}
	var nodes []string
	memory, logged := map[string]int64{}, map[string]int{}
	for _, n := range c.Nodes {
		nodes = append(nodes, n.Bus)
	}
	elsewhere, _ := watch(t, c, decoys)
	for _, n := range c.Nodes {
		memory[n.Name], _ = n.RSS()
		logged[n.Name] = len(n.Log())
	}
	here, opened := watch(t, c, nodes)
	t.Logf("clients waited %v (%d times), and %v (%d times) while %d connections attacked the nodes", elsewhere, len(elsewhere), here, len(here), opened)
	if opened < crowd {
		t.Errorf("only %d connections", opened)
	}
	for _, n := range c.Nodes {
		now, err := n.RSS()
		if grown := now - memory[n.Name]; err != nil || grown > mostGrowth {
			t.Errorf("%s has grown by %d MB, %v", n.Name, grown>>20, err)
		}
		if grown := len(n.Log()) - logged[n.Name]; grown > mostLogged {
			t.Errorf("%s has logged %d bytes", n.Name, grown)
		}
	}
	return here.Percentile(90) <= 5*elsewhere.Percentile(90)+50*time.Millisecond && here.Percentile(100) <= 2*elsewhere.Percentile(100)+time.Second
}

// decoy returns the address of a server that keeps only the last 256 connections.
func decoy(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		conns := make([]net.Conn, 256)
		for i := 0; ; i++ {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if oldest := conns[i%len(conns)]; oldest != nil {
				oldest.Close()
			}
			conns[i%len(conns)] = conn
		}
	}()
	return listener.Addr().String()
}

// watch has a client write and read at each node while a crowd attacks addresses.
func watch(t *testing.T, c *harness.Cluster, attacked []string) (waits loadgen.Pauses, opened int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), crowdTime)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	wg.Go(func() { opened = Crowd(ctx, attacked, crowd) })
	for _, n := range c.Nodes {
		wg.Go(func() {
			conn, err := n.Dial()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			for i := 0; ctx.Err() == nil; i++ {
				began, value := time.Now(), fmt.Sprint(i)
				_, err := conn.Do("SET", n.Name, value)
				got, err2 := conn.Do("GET", n.Name)
				if err != nil || err2 != nil || got != value {
					t.Errorf("%s: %v, %v, %v, want %s", n.Name, err, err2, got, value)
					return
				}
				mu.Lock()
				waits = append(waits, time.Since(began))
				mu.Unlock()
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	wg.Wait()
	return waits, opened
}
