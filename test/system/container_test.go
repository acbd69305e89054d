//go:build long

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/internal/host"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// Each node has a container's limit of memory, and nobody has set maxmemory. Clients store keys until the
// cluster refuses more. The kernel must not end a node: neither then, nor when all nodes restart or take
// snapshots.
func TestMemoryOfContainer(t *testing.T) {
	const limit = 256 << 20
	for _, test := range []struct {
		name string
		suite.Flood
		part   int // keys that each client stores before somebody asks whether memory is full
		policy string
	}{
		{"sessions", suite.Flood{Value: suite.FloodValue, Pipeline: 250}, 20_000, "noeviction"},
		{"sessions that replace others", suite.Flood{Value: suite.FloodValue, Pipeline: 250}, 20_000, "allkeys-lru"},
		{"values of 1 MB", suite.Flood{Value: strings.Repeat("v", 1<<20), Pipeline: 4}, 8, "noeviction"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, groups := startInGroups(t, limit)
			defer wantAlive(t, c, groups)
			f := test.Flood
			f.Cluster = c
			suite.MustDo(t, c.Nodes[0], "CONFIG", "SET", "maxmemory-policy", test.policy)
			for refused := 0; refused == 0; {
				taken := f.Next * len(f.Value) * len(c.Nodes)
				if test.policy != "noeviction" && taken > limit/2 { // that is more than fits
					break
				}
				if taken > limit {
					t.Fatalf("the cluster has taken %d MB without a refusal", limit>>20)
				}
				refused, _ = f.Store(t, test.part)
			}
			f.Store(t, test.part) // clients that do not give up
			info, err := c.Nodes[0].Info("memory")
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("full with %v keys: %s of %s bytes", suite.MustDo(t, c.Nodes[0], "DBSIZE"), info["used_memory_dataset"], info["maxmemory"])
			suite.RestartFull(t, c)
			for _, n := range c.Nodes {
				suite.WaitSaved(t, n)
				suite.MustDo(t, n, "SAVE")
			}
			suite.RestartFull(t, c)
		})
	}
}

// startInGroups starts a cluster with a memory cgroup for each node.
func startInGroups(t *testing.T, bytes int64) (*harness.Cluster, []*host.MemoryGroup) {
	t.Helper()
	dir := t.TempDir()
	// The first flag of a node is --id. The shell joins the group of that node and becomes the node.
	script := fmt.Sprintf("#!/bin/sh\necho $$ > %s/$2/cgroup.procs && exec %s \"$@\"\n", dir, suite.Binary)
	inGroup := filepath.Join(dir, "holdfast")
	if err := os.WriteFile(inGroup, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	var groups []*host.MemoryGroup
	for _, node := range []string{"n1", "n2", "n3"} {
		group, err := host.NewMemoryGroup(bytes)
		need.Met(t, "root and cgroups", err)
		t.Cleanup(func() { // after the cluster has ended
			if err := group.Close(); err != nil {
				t.Error(err)
			}
		})
		if err := os.Symlink(group.Dir, filepath.Join(dir, node)); err != nil {
			t.Fatal(err)
		}
		groups = append(groups, group)
	}
	c, err := harness.New(harness.Config{Binary: inGroup, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c, groups
}

// wantAlive checks that no process has ended by itself.
func wantAlive(t *testing.T, c *harness.Cluster, groups []*host.MemoryGroup) {
	t.Helper()
	for i, n := range c.Nodes {
		if killed, err := groups[i].Killed(); err != nil || killed > 0 || !n.Running() {
			t.Errorf("the kernel has ended %d processes of %s (%v); it runs: %v", killed, n, err, n.Running())
		}
	}
}
