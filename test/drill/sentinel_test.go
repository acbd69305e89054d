//go:build long

package main

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// A replaced primary comes back only when no sentinel sends clients to it any more.
func TestMendWaitsForSentinels(t *testing.T) {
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
	// A sentinel that had no processor for 2 s does nothing for 30 s (TILT), and a split vote costs 20 s.
	for deadline := time.Now().Add(healTimeout); !slices.ContainsFunc(s.sentinels, knows); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("no sentinel knows of another primary")
		}
	}
	err = s.mend(old, func() error {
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
