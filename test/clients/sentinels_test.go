//go:build long

package clients

import (
	"errors"
	"slices"
	"testing"

	"holdfast/test/kit/wait"
)

// insistOnReplica are the libraries that do not fall back to the master.
var insistOnReplica = []string{"ioredis", "node-redis", "redis-rb"}

// A Sentinel client that asks for a replica gets one at nodes that emulate a cluster. Other nodes list none, so it uses the master.
func TestReadsFromReplicas(t *testing.T) {
	all := libraries(t, "replica")
	t.Run("emulating nodes", func(t *testing.T) { countOnce(t, atNodes(t, emulated...).atSentinelPorts(), "replica", all) })
	lenient := slices.DeleteFunc(all, func(l library) bool { return slices.Contains(insistOnReplica, l.name) })
	t.Run("nodes", func(t *testing.T) { countOnce(t, atNodes(t), "replica", lenient) })
}

// A node that knows no master, here because the rest of its cluster has never started, costs no error as the first sentinel.
func TestSentinelWithoutMaster(t *testing.T) {
	all := libraries(t, "sentinel")
	unformed := newSite(t)
	lonely := unformed.Nodes[0]
	if err := errors.Join(lonely.Start(), lonely.WaitServing(wait.Timeout)); err != nil {
		t.Fatal(err)
	}
	s := atNodes(t)
	s.addrs = slices.Concat(unformed.sentinels[:1], s.sentinels)
	countOnce(t, s, "sentinel", all)
}

func countOnce(t *testing.T, s site, mode string, all []library) {
	for _, l := range all {
		t.Run(l.name, func(t *testing.T) {
			if _, err := checkedIncrement(l.connect(t, mode, s.addrs...))(l.name); err != nil {
				t.Error(err)
			}
		})
	}
}
