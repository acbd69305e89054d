package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
)

// The leader of an idle cluster withholds answers from raft. A write still reaches every follower, and so does its commit.
func TestIdleClusterWakesUp(t *testing.T) { synctest.Test(t, testIdleClusterWakesUp) }

func testIdleClusterWakesUp(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.write(0, "SET a 1")
	c.eventually(func() error {
		if c.nodes[c.leader()].transport.idling.changed.Load() == nil {
			return errors.New("the leader repeats its commit index")
		}
		return nil
	})
	c.write(0, "SET a 2")
	c.same()
}
