//go:build long

package clients

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
)

// Clients in Cluster mode go on while each node is killed, and stopped. The agent emulates a cluster though its nodes do not.
func TestClusterMode(t *testing.T) {
	all := libraries(t, "cluster")
	t.Run("nodes", func(t *testing.T) { failOver(t, atNodes(t, emulated...), "cluster", all) })
	t.Run("agent", func(t *testing.T) { failOver(t, atAgent(t, emulated...), "cluster", all) })
}

// So do clients in Sentinel mode, with a master's name of their own. Their sentinels are all nodes, or the agent.
func TestSentinelMode(t *testing.T) {
	all := libraries(t, "sentinel")
	t.Run("nodes", func(t *testing.T) { failOver(t, atNodes(t), "sentinel", all) })
	t.Run("emulating nodes", func(t *testing.T) { failOver(t, atNodes(t, emulated...), "sentinel", all) })
	t.Run("agent", func(t *testing.T) { failOver(t, atAgent(t), "sentinel", all) })
	t.Run("Sentinel ports of nodes", func(t *testing.T) { failOver(t, atNodes(t).atSentinelPorts(), "sentinel", all) })
	t.Run("Sentinel port of agent", func(t *testing.T) { failOver(t, atAgent(t).atSentinelPorts(), "sentinel", all) })
}

// Redisson's replicated mode asks each node for its role, so it needs nodes of which only one calls itself the master, or an agent.
func TestReplicatedMode(t *testing.T) {
	all := libraries(t, "replicated")
	t.Run("nodes", func(t *testing.T) { failOver(t, atNodes(t, emulated...), "replicated", all) })
	t.Run("agent", func(t *testing.T) { failOver(t, atAgent(t), "replicated", all) })
}

// prompt are the libraries whose configurations for Sentinel mode have time limits of 1 to 2 s. They also leave a node that hangs.
var prompt = []string{"ioredis", "node-redis", "redis-py", "go-redis", "redis-rb"}

func failOver(t *testing.T, s site, mode string, all []library) {
	var workers []worker
	for _, l := range all {
		w := worker{Counter: count(t, l.name, l.connect(t, mode, s.addrs...))}
		w.prompt = mode == "sentinel" && slices.Contains(prompt, l.name)
		if l.name == "redis-cli" && s.agent == nil {
			w.only = s.Nodes[0]
		}
		workers = append(workers, w)
	}
	goOn(t, workers)
	s.killInTurn(t, workers)
	s.inflict(t, stop, workers, s.Nodes, 1)
	s.checkCounts(t, workers)
	if mode == "sentinel" && s.agent == nil {
		s.inflict(t, pause, slices.DeleteFunc(workers, func(w worker) bool { return !w.prompt }), nil, 1)
	}
}

// count has a client increment a key and read it, again and again.
func count(t *testing.T, name string, c client) *suite.Counter {
	step := checkedIncrement(c)
	return suite.Count(t, name, func(_ context.Context, key string) (int64, error) { return step(key) })
}

// checkedIncrement returns a function that increments a key and reads it. Each reply must include all increments that the client
// knows of. It may include more: those that got an error, or were sent twice.
func checkedIncrement(c client) func(key string) (int64, error) {
	var known int64
	send := func(command string, least int64) error {
		reply, err := c(command)
		if err != nil {
			return err
		}
		known, err = strconv.ParseInt(reply, 10, 64)
		if err != nil || known < least {
			return fmt.Errorf("%s: %s %d to %q", command, suite.WentBack, least, reply)
		}
		return nil
	}
	return func(key string) (int64, error) {
		if err := send("incr "+key, known+1); err != nil {
			return 0, err
		}
		err := send("get "+key, known)
		return known, err
	}
}
