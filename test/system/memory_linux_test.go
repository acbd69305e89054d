//go:build long

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/internal/host"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// maxmemory waits until all nodes show a limit that is right.
func maxmemory(t *testing.T, c *harness.Cluster, right func(bytes int) bool) {
	t.Helper()
	var shown [3]int
	for range 500 {
		all := true
		for i, n := range c.Nodes {
			info, err := n.Info("memory")
			if err != nil {
				t.Fatal(err)
			}
			fmt.Sscan(info["maxmemory"], &shown[i])
			all = all && right(shown[i])
		}
		if all {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatalf("the limits are %v", shown)
}

// A node in a small container limits what the keys may take on all nodes. When it starts again with more
// memory, the limit rises.
func TestSmallContainerLimitsMemory(t *testing.T) {
	group, err := host.NewMemoryGroup(512 << 20)
	need.Met(t, "root and cgroups", err)
	t.Cleanup(func() { // after the cluster has ended
		if err := group.Close(); err != nil {
			t.Error(err)
		}
	})
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\n[ $2 != n2 ] || [ -e %s/large ] || echo $$ > %s/cgroup.procs\nexec %s \"$@\"\n", dir, group.Dir, suite.Binary)
	start := filepath.Join(dir, "start")
	if err := os.WriteFile(start, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	c, err := harness.New(harness.Config{Binary: start, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	suite.EndsWith(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	maxmemory(t, c, func(bytes int) bool { return bytes > 200<<20 && bytes < 400<<20 })

	if err := os.WriteFile(filepath.Join(dir, "large"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.Nodes[1].Stop(); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	maxmemory(t, c, func(bytes int) bool { return bytes > 512<<20 })
	suite.Agree(t, c)
}
