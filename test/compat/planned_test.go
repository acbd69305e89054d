//go:build long

package compat

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Clients that ask for notifications about maintenance see nothing of a restart of all nodes, one after the
// other: no error, and no connection that breaks.
func TestPlannedRestart(t *testing.T) {
	t.Parallel()
	const password = "secret"
	c := startAnnounced(t, password)

	var clients []*suite.Counter
	for _, n := range c.Nodes {
		env := []string{"NODES=" + n.Addr, "PASSWORD=" + password}
		clients = append(clients, suite.StartCounter(t, "node-redis at "+n.Name, env, "node", filepath.Join(suite.ClientsDir(), "counters", "node-redis.js")))
		client := redis.NewClient(&redis.Options{Addr: n.Addr, Password: password, MaxRetries: -1, ReadTimeout: clientTimeout, PoolSize: 4,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeEnabled}})
		defer client.Close()
		for i := range 2 {
			clients = append(clients, suite.Count(t, fmt.Sprintf("go-redis %d at %s", i, n.Name),
				func(ctx context.Context, key string) (int64, error) { return client.Incr(ctx, key).Result() }))
		}
	}
	for _, client := range clients {
		client.WaitOK(t, 20)
		client.Reset()
	}
	for _, n := range c.Nodes {
		begun := time.Now()
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s has stopped after %v", n.Name, time.Since(begun).Round(time.Millisecond))
		for _, client := range clients {
			client.WaitOK(t, 20)
		}
		if err := c.Start(); err != nil { // it waits for /readyz, as an operator does
			t.Fatal(err)
		}
	}
	for _, client := range clients {
		client.WaitOK(t, 20)
		ok, pause, failure := client.State()
		t.Logf("%s: %d commands, waited %v at most", client.Name, ok, pause.Round(time.Millisecond))
		if len(failure) > 0 {
			t.Errorf("%s saw %d errors: %q", client.Name, len(failure), failure)
		}
	}
	for _, client := range clients {
		if surplus := client.Surplus(); surplus != 0 {
			t.Errorf("%s: the counter is off by %d", client.Name, surplus)
		}
	}
}

// startAnnounced starts a cluster whose nodes say where clients reach them.
func startAnnounced(t *testing.T, password string) *harness.Cluster {
	t.Helper()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--requirepass", password}})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	for _, n := range c.Nodes {
		n.Password = password
		n.Flags = append(n.Flags, "--announce", n.Addr)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.AgreeOnPlace(t, c)
	return c
}

// Behind a load balancer, clients cannot be sent to another address. Those that ask for no address connect
// again in time, and see nothing of the stop. The others have to connect again, as after a crash.
func TestPlannedStopBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	const password = "secret"
	c := suite.Start(t, "--requirepass", password)
	for _, n := range c.Nodes {
		n.Password = password
	}
	suite.AgreeOnPlace(t, c)
	balancer := balance(t, c)

	script := filepath.Join(suite.ClientsDir(), "counters", "node-redis.js")
	env := []string{"NODES=" + balancer, "PASSWORD=" + password}
	client := redis.NewClient(&redis.Options{Addr: balancer, Password: password, MaxRetries: -1, ReadTimeout: clientTimeout,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeEnabled, EndpointType: maintnotifications.EndpointTypeNone}})
	defer client.Close()
	clients := []*suite.Counter{
		suite.StartCounter(t, "node-redis without an address", append(env, "ENDPOINT=none"), "node", script),
		suite.Count(t, "go-redis without an address", func(ctx context.Context, key string) (int64, error) { return client.Incr(ctx, key).Result() }),
		suite.StartCounter(t, "node-redis", env, "node", script),
	}
	for _, client := range clients {
		client.WaitOK(t, 20)
		client.Reset()
	}
	if err := c.Nodes[0].Stop(); err != nil {
		t.Fatal(err)
	}
	for i, client := range clients {
		client.WaitOK(t, 100)
		_, pause, failure := client.State()
		t.Logf("%s waited %v, errors: %q", client.Name, pause.Round(time.Millisecond), failure)
		if need.IsQuiet() && pause > 2*time.Second || i < 2 && len(failure) > 0 {
			t.Errorf("%s waited %v, and saw %d errors", client.Name, pause, len(failure))
		}
	}
}

// balance forwards each connection to the first node that is ready.
func balance(t *testing.T, c *harness.Cluster) (address string) {
	t.Helper()
	l, err := harness.Listen(func(client net.Conn) {
		for _, n := range c.Nodes {
			if n.Ready() != nil {
				continue
			}
			node, err := net.Dial("tcp", n.Addr)
			if err != nil {
				continue
			}
			defer node.Close()
			go func() {
				io.Copy(node, client)
				node.Close()
			}()
			io.Copy(client, node)
			return
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}
