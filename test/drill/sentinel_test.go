//go:build long

package main

import (
	"fmt"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// A replaced primary comes back only when no sentinel sends clients to it any more.
func TestRepairWaitsForSentinels(t *testing.T) {
	t.Parallel()
	need.Programs(t, "redis-server")
	store, _, err := startSentinel(t.TempDir())
	if store != nil {
		defer store.close()
	}
	if err != nil {
		t.Fatal(err)
	}
	s := store.(*sentinelStore)
	// Left to themselves, sentinels take a server that waits for a processor for dead, and fail over once more.
	for _, n := range s.sentinels {
		if err := n.WaitServing(wait.Timeout); err != nil {
			t.Fatal(err)
		}
		suite.MustDo(t, n, "SENTINEL", "SET", masterName, "down-after-milliseconds", "3600000")
	}
	old, err := s.leader()
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Kill(); err != nil {
		t.Fatal(err)
	}
	// The sentinel that makes the failover knows the new primary before the others.
	knows := func(n *harness.Node) bool {
		addr, err := s.primary(n)
		return err == nil && addr != old.Addr
	}
	first := s.sentinels[0]
	suite.MustDo(t, first, "SENTINEL", "SET", masterName, "failover-timeout", "3600000")
	wait.For(t, func() error { // refused while it has no recent news of a replica
		_, err := first.Do("SENTINEL", "FAILOVER", masterName)
		return err
	})
	wait.Until(t, "another primary", func() bool { return knows(first) })
	err = s.repair(old, func() error {
		for _, n := range s.sentinels {
			if !knows(n) {
				return fmt.Errorf("%s sends clients to %s", n.Name, old.Name)
			}
		}
		return old.Start()
	})
	if err != nil {
		t.Fatal(err)
	}
	if lead, err := s.leader(); err != nil || lead == old {
		t.Fatalf("the primary is %+v, %v", lead, err)
	}
}
