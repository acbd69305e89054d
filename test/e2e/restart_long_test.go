//go:build long

package e2e

import (
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// A node hangs, and is replaced by an empty one with the same id on another machine. The process that
// hangs still accepts packets, so its connections stay open.
func TestReplaceHungNode(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	hung := c.Others(leader)[0]
	if _, err := leader.Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	if err := hung.Pause(); err != nil {
		t.Fatal(err)
	}
	place := c.Add("place", 4)
	c.Nodes = c.Nodes[:3]
	fresh := hung.With("--dir", place.Dir, "--listen", place.Addr, "--bus", place.Bus, "--http", place.HTTP)
	fresh.Dir, fresh.Addr, fresh.Bus, fresh.HTTP = place.Dir, place.Addr, place.Bus, place.HTTP
	if err := fresh.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { fresh.Kill() })
	if err := fresh.WaitReady(wait.Timeout); err != nil {
		t.Fatalf("%v; its log:\n%s", err, fresh.Log())
	}
	if got, err := fresh.Do("GET", "k"); err != nil || got != "v" {
		t.Errorf("GET k: %v, %v", got, err)
	}

	// The other one goes on. It must not be a member any more, although its data says so.
	if err := hung.Resume(); err != nil {
		t.Fatal(err)
	}
	if status, err := hung.Wait(wait.Timeout); err != nil || status != 1 {
		t.Errorf("the node that was replaced: status %d, %v", status, err)
	}
	suite.WaitLog(t, hung, "holdfast: duplicate id", "keep that one off")
	if lines := strings.Count(hung.Log(), "refused by another node"); lines != 1 {
		t.Errorf("it has logged %d times that it was refused", lines)
	}
	c.Nodes = append(c.Others(hung), fresh)
	suite.Agree(t, c)
}
