package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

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
	open := func(i int, users *fsm.Users) *Node {
		config := c.lone("ab"[i:i+1], join[i])
		config.Join, config.BootstrapExpect, config.FirstUsers = join, 2, users
		return c.open(config)
	}
	founder := open(0, nil)
	founder.admitting.lock()
	admit := sync.OnceFunc(founder.admitting.unlock)
	defer admit()
	open(1, users)
	c.eventually(func() error {
		if !founder.leader.isSelf() {
			return errors.New("the founder does not lead")
		}
		return founder.catchUp(t.Context())
	})
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := founder.LearnUsers(short); err == nil {
		t.Error("the users are known before the cluster has formed")
	}
	admit()
	c.eventually(func() error { _, err := founder.LearnUsers(t.Context()); return err })
	if user := founder.Users().Get("default"); user == nil || user.Enabled {
		t.Errorf("the default user is %v, want that of the other node's file", user)
	}
	if _, left := founder.machine.Registered(firstUsersOrigin); left {
		t.Error("the origin of the first users is still registered")
	}
}
