package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
	"holdfast/fsm"
)

// A leader whose cluster is incomplete must not say that there are no users: a login would be confirmed without a password.
func TestUsersAreUnknownUntilFormed(t *testing.T) { synctest.Test(t, testUsersAreUnknownUntilFormed) }

func testUsersAreUnknownUntilFormed(t *testing.T) {
	users, err := fsm.ParseUsers([]string{"user default off"})
	if err != nil {
		t.Fatal(err)
	}
	c := newSite(t)
	join := []string{c.newAddress(), c.newAddress()}
	var admits atomic.Bool
	open := func(i int, users *fsm.Users) *Node {
		config := c.lone("ab"[i:i+1], join[i])
		config.Join, config.BootstrapExpect, config.FirstUsers = join, 2, users
		tapFrames(&config, bus.LinkConn, rpc.Join, admits.Load)
		return c.open(config)
	}
	firstNode := open(0, nil)
	open(1, users)
	c.eventually(func() error {
		if !firstNode.leader.IsSelf() {
			return errors.New("the bootstrapper does not lead")
		}
		return firstNode.index.CatchUp(t.Context())
	})
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := firstNode.LearnUsers(short); err == nil {
		t.Error("the users are known before the cluster has formed")
	}
	admits.Store(true)
	c.eventually(func() error { _, err := firstNode.LearnUsers(t.Context()); return err })
	if user := firstNode.Users().Get("default"); user == nil || user.Enabled {
		t.Errorf("the default user is %v, want that of the other node's file", user)
	}
	if _, left := firstNode.machine.Registered("(first users)"); left {
		t.Error("the incarnation of the first users is still registered")
	}
}
