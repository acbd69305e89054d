//go:build long

package compat

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// redis-py and Lettuce follow MOVING, so a rolling restart costs them no error. Each knows one address and must go on
// while that node is down.
func TestRollingRestartWithMoving(t *testing.T) {
	const password = "secret"
	python := "PYTHONPATH=" + suite.Installed(t, "redis-py")
	lettuce := suite.Java(t, "lettuce", filepath.Join(suite.ClientsDir(), "lettuce"))
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: t.TempDir(), Flags: []string{"--requirepass", password}})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	for i, n := range c.Nodes { // one port on three hosts: redis-py ignores the port in MOVING
		address := fmt.Sprintf("127.0.0.%d:%d", i+1, c.Base+1)
		n.Flags[slices.Index(n.Flags, n.Addr)] = address
		n.Addr, n.Password, n.Flags = address, password, append(n.Flags, "--announce", address)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	suite.AgreeOnPlace(t, c)

	var clients []*suite.Counter
	for _, n := range c.Nodes {
		env := []string{"NODES=" + n.Addr, "PASSWORD=" + password, python}
		clients = append(clients,
			suite.StartCounter(t, "redis-py at "+n.Name, env, "python3", filepath.Join(suite.ClientsDir(), "counters", "redis-py.py")),
			suite.StartCounter(t, "Lettuce at "+n.Name, env, lettuce...))
		suite.WaitAll(t, clients, 20)
	}
	for _, client := range clients {
		client.Reset()
	}
	for _, n := range c.Nodes {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		suite.WaitAll(t, clients, 20)
		if err := c.Start(); err != nil { // it waits for /readyz, as an operator does
			t.Fatal(err)
		}
	}
	suite.WaitAll(t, clients, 20)
	for _, client := range clients {
		ok, pause, failures := client.State()
		t.Logf("%s: %d commands, waited %v at most", client.Name, ok, pause.Round(time.Millisecond))
		if surplus := client.Surplus(); len(failures) > 0 || surplus != 0 {
			t.Errorf("%s: the counter is off by %d; %d errors: %.1000q", client.Name, surplus, len(failures), failures[:min(3, len(failures))])
		}
	}
}
