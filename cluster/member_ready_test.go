package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/rpc"
)

// A node that has lost its data is ready only once it is a voter again. The snapshot that it gets
// lists it as a voter too early. Scripts stop the next node when this one is ready.
func TestReadyWhenEmptied(t *testing.T) { synctest.Test(t, testReadyWhenEmptied) }

func testReadyWhenEmptied(t *testing.T) {
	c, network := newNetworkedCluster(t, longElectionTimeout, forgetful)
	c.lead(2)
	c.fillSegments(2)
	if err := c.nodes[2].Save(context.Background()); err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	if err := c.disk.RemoveAll(c.config(0).Dir); err != nil {
		t.Fatal(err)
	}
	network.slow(func(from, to string, kind byte) time.Duration {
		if from == "n3" && to == c.bus[0] && kind == rpc.RaftConn {
			return time.Second // between the snapshot and the entries after it
		}
		return 0
	})
	c.start(0)
	c.eventually(c.nodes[0].Ready)
	server, known := c.nodes[2].group.Member("n1")
	if !known || server.Suffrage != raft.Voter {
		t.Errorf("n1 is ready and no voter: %+v", server)
	}
}
