package cluster

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/rpc"
)

// The leader of an idle cluster withholds answers from raft. A write still reaches every follower, and so does its commit.
func TestIdleClusterWakesUp(t *testing.T) { synctest.Test(t, testIdleClusterWakesUp) }

func testIdleClusterWakesUp(t *testing.T) {
	var requests atomic.Int32
	c := newCluster(t, 3, func(config *Config) {
		tapFrames(config, rpc.EntriesConn, 1, func() bool { return requests.Add(1) > 0 })
	})
	c.write(0, "SET a 1")
	c.eventually(func() error {
		before := requests.Load()
		time.Sleep(time.Second)
		if before == 0 || requests.Load() > before {
			return errors.New("the leader repeats its commit index")
		}
		return nil
	})
	c.write(0, "SET a 2")
	c.same()
}
